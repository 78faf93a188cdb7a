#include "core/channel/subscriber.h"

#include "core/channel/pattern.h"
#include "core/channel/tail_probe.h"

namespace aspen::channel {

Subscriber::Subscriber(const module::Context& context, mesh::Mesh& mesh)
    : context_(context), mesh_(mesh), report_(context.executor, [this] { report_reads(); }) {}

Subscriber::Subscription* Subscriber::find(uint64_t id) {
  const auto found = subscriptions_.find(id);
  return found == subscriptions_.end() ? nullptr : &found->second;
}

rt::Task<Result<uint64_t>> Subscriber::subscribe(rt::Cx& cx, std::string pattern, size_t window_bytes) {
  ASPEN_CO_CHECK(check_pattern(pattern));
  ASPEN_CO_CHECK(module::authorize(context_.identity.membership, module::Action::subscribe, pattern));
  if (window_bytes == 0 || window_bytes > kWindowBytes) {
    co_return fail(Code::INVALID_ARGUMENT, "window is {} bytes; use 1 to {}", window_bytes, kWindowBytes);
  }
  const Terms terms{++last_id_, window_bytes};
  mesh::Offer offer{mesh::OfferKind::subscription, std::move(pattern), codec::encode(terms)};
  ASPEN_CO_CHECK(mesh_.offer(offer));
  subscriptions_.try_emplace(terms.subscription, std::move(offer), terms);
  Result<> announced = co_await announce(cx);
  if (announced) co_return terms.subscription;
  close(terms.subscription);
  announced.error().applied = Applied::NO;
  co_return forward_error(std::move(announced));
}

// A publisher that synced before this node is found here; one that syncs later finds the subscription.
rt::Task<Result<>> Subscriber::announce(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  std::vector<NodeId> publishers;
  for (const mesh::Peer* peer : mesh_.providers(mesh::OfferKind::publication, "")) {
    if (peer->id() != context_.identity.id()) publishers.push_back(peer->id());
  }
  co_return co_await mesh_.push(cx, std::move(publishers));
}

rt::Task<Result<std::vector<Message>>> Subscriber::next(rt::Cx& cx, uint64_t id, uint32_t count_max) {
  Subscription* subscription = find(id);
  if (subscription != nullptr) subscription->inbox.begin_read(cx.now());
  while (subscription != nullptr && subscription->inbox.empty()) {
    ASPEN_CO_CHECK(co_await subscription->changed.wait(cx));
    subscription = find(id);
  }
  if (subscription == nullptr) co_return std::vector<Message>();
  // An expired deadline still gets what has arrived, so that a program can poll.
  if (cx.now() < cx.deadline()) {
    ASPEN_CO_CHECK(cx.checkpoint());
  }

  std::vector<Message> batch = subscription->inbox.read(count_max, cx.now());
  delivered_ += batch.size();
  for (const Message& message : batch) missed_ += message.missed;
  read_.insert(id);
  if (subscription->inbox.report_is_urgent()) {
    report_reads();
  } else if (!report_.armed()) {
    report_.arm(cx.after(kProgressInterval));
  }
  co_return batch;
}

rt::Task<Result<>> Subscriber::barrier(rt::Cx& cx, uint64_t id) {
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  std::map<Origin, TailProbe> probes;
  for (const mesh::Peer* peer : mesh_.providers(mesh::OfferKind::publication, "")) {
    probes.try_emplace(Origin{peer->id(), peer->record.session}, context_.peers, peer->id(), id);
  }
  std::optional<uint64_t> last_arrival;
  const TimeNs began = cx.now();
  while (const Subscription* subscription = find(id)) {
    const Inbox& inbox = subscription->inbox;
    for (auto it = probes.begin(); it != probes.end();) {
      auto& [origin, probe] = *it;
      const mesh::Peer* peer = mesh_.peer(origin.node);
      const bool gone = peer == nullptr || !peer->live() || peer->record.session != origin.session;
      const bool arrived = gone || inbox.position(origin) >= probe.poll(cx.now()).value_or(UINT64_MAX);
      it = arrived ? probes.erase(it) : std::next(it);
    }
    if (probes.empty() && !last_arrival) last_arrival = inbox.arrivals();
    if (last_arrival && inbox.has_read(*last_arrival)) co_return Result<>();
    ASPEN_CO_CHECK(co_await cx.sleep(std::clamp((cx.now() - began) / 8, kMillisecond, kProgressInterval)));
  }
  co_return fail(Code::NOT_FOUND, "subscription {} is closed", id);
}

void Subscriber::close(uint64_t id) {
  Subscription* subscription = find(id);
  if (subscription == nullptr) return;
  for (const Origin& origin : subscription->inbox.take_short_of_credit()) owe_ack(origin).insert(id);
  subscription->changed.notify_all();
  mesh_.withdraw(subscription->offer);
  read_.erase(id);
  subscriptions_.erase(id);
}

void Subscriber::stop() {
  while (!subscriptions_.empty()) close(subscriptions_.begin()->first);
  report_.disarm();
  send_acks();
}

const Subscriber::Link* Subscriber::link_of(net::Stream& stream) const {
  const auto found = links_.find(stream.connection().peer());
  return found != links_.end() && found->second.stream == &stream ? &found->second : nullptr;
}

Result<> Subscriber::accept(net::Stream& stream, const Open& opening) {
  if (opening.subscriber_session != context_.identity.session) {
    return fail(Code::SESSION_EXPIRED, "the subscriber has restarted");
  }
  const Origin origin{stream.connection().peer(), opening.publisher_session};
  if (const auto old = links_.find(origin.node); old != links_.end()) {
    reject(*old->second.stream, Error(Code::CANCELLED, "the publisher opened another stream"));
  }
  const Link link{&stream, origin};
  links_[origin.node] = link;
  stream.on_frame([this, link](const Bytes& frame) {
    if (const Result<> delivered = deliver(link, frame); !delivered) reject(*link.stream, delivered.error());
  });
  stream.on_close([this, &stream](const Error&) { detach(stream); });
  absent_.erase(origin);
  std::set<uint64_t>& owed = owe_ack(origin);
  for (const auto& [id, subscription] : subscriptions_) {
    if (subscription.inbox.knows(origin)) owed.insert(id);
  }
  return {};
}

Result<> Subscriber::deliver(const Link& link, const Bytes& frame) {
  ASPEN_TRY(const Batch batch, codec::decode<Batch>(frame, "channel batch"));
  const crypto::Membership& publisher = link.stream->connection().membership();
  std::set<uint64_t>& owed = owe_ack(link.origin);
  std::string_view checked;
  bool allowed = false;
  for (const Delivery& message : batch.messages) {
    if (message.channel != checked) {
      checked = message.channel;
      allowed = check_channel(checked) && module::authorize(publisher, module::Action::publish, checked) &&
                module::authorize(context_.identity.membership, module::Action::subscribe, checked);
    }
    const auto payload =
        std::make_shared<Payload>(std::string(message.channel), Bytes(message.data), message.sequence);
    for (const Target& target : message.targets) {
      if (target.subscription > last_id_)
        return fail(Code::PROTOCOL, "subscription {} was never offered", target.subscription);
      owed.insert(target.subscription);
      Subscription* subscription = find(target.subscription);
      if (subscription == nullptr) continue;
      const bool wanted = allowed && matches(subscription->offer.name, message.channel);
      if (!wanted) ++refused_;
      subscription->inbox.receive(link.origin, target, wanted ? payload : nullptr, context_.executor.now());
      subscription->changed.notify_all();
    }
  }
  return {};
}

void Subscriber::reject(net::Stream& stream, const Error& why) {
  stream.on_frame(nullptr);
  stream.reset(why.code, why.message);
  detach(stream);
}

void Subscriber::detach(net::Stream& stream) {
  const Link* link = link_of(stream);
  if (link == nullptr) return;
  const Origin origin = link->origin;
  links_.erase(origin.node);
  absent_[origin] = context_.executor.now();
  forget_if_left(origin);
  if (absent_.size() > kAbsentPublishersMax) {
    forget(std::ranges::min_element(absent_, {}, [](const auto& one) { return one.second; })->first);
  }
}

void Subscriber::forget_if_left(const Origin& origin) {
  const mesh::Peer* peer = absent_.contains(origin) ? mesh_.peer(origin.node) : nullptr;
  if (peer != nullptr && peer->state == mesh::State::left && peer->record.session == origin.session)
    forget(origin);
}

void Subscriber::forget(Origin origin) {
  absent_.erase(origin);
  for (auto& [id, subscription] : subscriptions_) subscription.inbox.forget(origin);
}

std::set<uint64_t>& Subscriber::owe_ack(const Origin& origin) {
  context_.executor.at_turn_end(ack_);
  return owed_[origin];
}

void Subscriber::report_reads() {
  for (const uint64_t id : std::exchange(read_, {})) {
    for (const Origin& origin : subscriptions_.at(id).inbox.take_short_of_credit())
      owe_ack(origin).insert(id);
  }
}

void Subscriber::send_acks() {
  for (const auto& [origin, ids] : std::exchange(owed_, {})) {
    const auto link = links_.find(origin.node);
    if (link == links_.end() || link->second.origin != origin) continue;
    if (const Result<> sent = send_ack(link->second, ids); !sent) reject(*link->second.stream, sent.error());
  }
}

Result<> Subscriber::send_ack(const Link& link, const std::set<uint64_t>& ids) {
  Ack ack;
  for (const uint64_t id : ids) {
    if (ack.receipts.size() == kFrameItemsMax) {
      ASPEN_CHECK(link.stream->send(codec::encode(std::exchange(ack, {}))));
    }
    Subscription* subscription = find(id);
    if (subscription == nullptr) {
      ack.receipts.push_back({.subscription = id, .state = ReaderState::closed});
    } else if (subscription->inbox.knows(link.origin)) {
      ack.receipts.push_back(subscription->inbox.receipt(link.origin, context_.executor.now()));
    }
  }
  return link.stream->send(codec::encode(ack));
}

void Subscriber::add_status(module::Counters& counters) const {
  counters["subscriptions"] = subscriptions_.size();
  counters["delivered"] = delivered_;
  counters["missed"] = missed_;
  counters["refused"] = refused_;
  uint64_t& unread = counters["unread_bytes"];
  for (const auto& [id, subscription] : subscriptions_) unread += subscription.inbox.bytes();
}

}  // namespace aspen::channel
