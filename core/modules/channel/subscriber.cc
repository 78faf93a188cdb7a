#include "core/modules/channel/subscriber.h"

#include "core/base/codes.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/module/tasks.h"
#include "core/modules/channel/history_fetch.h"
#include "core/modules/channel/query.h"
#include "core/modules/channel/value.h"
#include "core/rt/timeout.h"

namespace aspen::channel {
namespace {

MessageView as_json(const MessageView& view) {
  Message message = view.copy();
  convert_to_json(message);
  return MessageView::of(std::move(message));
}

// UINT64_MAX until the publisher has answered.
uint64_t tail_position(Query& query, TimeNs now) {
  const std::optional<Bytes>& answer = query.poll(now);
  return answer ? codec::decode<Tail>(*answer, "channel tail").value_or(Tail()).position : UINT64_MAX;
}

}  // namespace

Subscriber::Subscriber(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies)
    : context_(context),
      mesh_(mesh),
      policies_(policies),
      report_(context.executor, [this] { report_reads(); }) {}

Subscriber::Subscription* Subscriber::find(uint64_t id) {
  const auto found = subscriptions_.find(id);
  return found == subscriptions_.end() ? nullptr : &found->second;
}

Result<uint64_t> Subscriber::open(std::string pattern, Terms terms) {
  terms.subscription = ++last_id_;
  mesh::Offer offer{mesh::OfferKind::subscription, std::move(pattern), codec::encode(terms)};
  ASPEN_CHECK(mesh_.offer(offer));
  subscriptions_.try_emplace(last_id_, std::move(offer), std::move(terms));
  return last_id_;
}

rt::Task<Result<uint64_t>> Subscriber::subscribe(rt::Cx& cx, std::string pattern, SubscribeOptions options) {
  ASPEN_CO_CHECK(check_pattern(pattern));
  ASPEN_CO_CHECK(module::authorize(context_.identity.membership, module::Action::subscribe, pattern));
  ASPEN_CO_CHECK(make_terms({}, options));
  ASPEN_CO_CHECK(co_await mesh_.enter(cx));
  ASPEN_CO_CHECK(co_await policies_.wait_until_current(cx));
  const Policy& policy = policies_.table().find(pattern);
  ASPEN_CO_CHECK(
      authorize(policy, context_.identity.membership, own_record(), module::Action::subscribe, pattern));
  ASPEN_CO_TRY(Terms terms, make_terms(policy, options));
  const bool joins_late =
      !options.skip_retained && options.group.empty() && policies_.table().retains(pattern);
  ASPEN_CO_TRY(const uint64_t id, open(std::move(pattern), std::move(terms)));
  subscriptions_.at(id).as_json = options.as_json;
  if (options.attempts_max > 0) subscriptions_.at(id).attempts_max = options.attempts_max;
  Result<> announced = co_await announce(cx);
  if (announced && joins_late) announced = co_await fetch_retained(cx, id);
  if (announced) co_return id;
  close(id);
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

rt::Task<Result<>> Subscriber::fetch_retained(rt::Cx& cx, uint64_t id) {
  if (find(id) == nullptr) co_return Result<>();
  const PagesRequest request{{find(id)->offer.name}};
  const Terms terms = find(id)->inbox.terms();
  ASPEN_CO_TRY(auto history, co_await fetch_history(cx, context_, mesh_, request, Keepers::all));
  if (!history) {
    report_loss("the subscription to {:?} gets no retained messages, because no member is reachable",
                request.pattern);
    co_return Result<>();
  }
  // The tags of a publisher that has left are in a record that only peers() fetches.
  const auto unknown = [this](const KeptMessage& kept) {
    return mesh_.peer(kept.message.publisher) == nullptr;
  };
  if (!terms.publisher_tags.empty() && std::ranges::any_of(history->all.messages, unknown))
    ASPEN_CO_CHECK(co_await mesh_.peers(cx));
  Subscription* subscription = find(id);
  if (subscription == nullptr) co_return Result<>();
  std::vector<Message> messages;
  for (auto& [message, share, stored_at] : history->all.messages) {
    if (terms.publisher && terms.publisher != message.publisher) continue;
    const mesh::Peer* peer = mesh_.peer(message.publisher);
    if (peer == nullptr ? terms.publisher_tags.empty() : satisfies(peer->record.tags, terms.publisher_tags))
      messages.push_back(std::move(message));
  }
  uint64_t cut = 0;
  for (const Cut& one : history->all.cuts) cut += one.count;
  if (cut > 0) {
    report_loss(
        "the subscription to {:?} missed up to {} retained messages that the members could not keep; raise "
        "retained_mib in their ASPEN_LIMITS, and publish them again",
        request.pattern, cut);
  }
  missed_ += cut;
  subscription->missed_reported += cut;
  subscription->inbox.prepend(std::move(messages), cut);
  co_return Result<>();
}

void Subscriber::report_missed(Subscription& subscription) {
  const uint64_t total = subscription.inbox.missed();
  const uint64_t count = total - std::exchange(subscription.missed_reported, total);
  if (count == 0) return;
  if (subscription.inbox.terms().keeper)
    return report_loss("this member missed {} messages on channels that retain some; publish more slowly",
                       count);
  report_loss("the subscription to {:?} missed {} messages; read faster, or use reliable delivery",
              subscription.offer.name, count);
}

void Subscriber::report_all_missed() {
  missed_report_after_ = context_.executor.now() + kLossPeriodSeconds * kSecond;
  for (auto& [id, subscription] : subscriptions_) report_missed(subscription);
}

Result<> Subscriber::nack(uint64_t id, bool give_up) {
  Subscription* subscription = find(id);
  if (subscription == nullptr) return fail(Code::CANCELLED, "the subscription is closed");
  Inbox& inbox = subscription->inbox;
  if (!inbox.terms().redelivers())
    return fail(Code::INVALID_ARGUMENT, "nack needs a subscription with a queue group and reliable delivery");
  if (inbox.held().empty())
    return fail(Code::INVALID_ARGUMENT,
                "no message is unacknowledged; call nack before ack and before the next read");
  if (ASPEN_MUTANT("channel-nack-acknowledges")) return acknowledge(id);
  if (!give_up && inbox.attempts() < subscription->attempts_max) {
    inbox.retry(context_.executor.now());
    subscription->changed.notify_all();
    return {};
  }
  for (const MessageView& message : inbox.held()) {
    report_loss(
        "queue group {:?} dropped message {} of node {} on {:?} after attempt {}; raise attempts_max, or use "
        "a "
        "queue, which keeps failed items",
        inbox.terms().group, message.sequence, message.publisher.short_string(), message.channel,
        inbox.attempts());
  }
  given_up_ += inbox.held().size();
  inbox.give_up();
  return acknowledge(id);
}

Result<> Subscriber::acknowledge(uint64_t id) {
  Subscription* subscription = find(id);
  if (subscription == nullptr) return fail(Code::CANCELLED, "the subscription is closed");
  for (const Origin& origin : subscription->inbox.acknowledge()) owe_ack(origin).insert(id);
  subscription->inbox.note_progress(context_.executor.now());
  note_read(id, subscription->inbox);
  return {};
}

void Subscriber::note_read(uint64_t id, const Inbox& inbox) {
  read_.insert(id);
  if (inbox.report_is_urgent()) {
    report_reads();
  } else if (!report_.armed()) {
    report_.arm(context_.executor.now() + kProgressInterval);
  }
}

Result<Statistics> Subscriber::statistics(uint64_t id) {
  if (const Subscription* subscription = find(id)) return subscription->inbox.statistics();
  return fail(Code::CANCELLED, "the subscription is closed");
}

rt::Task<Result<std::vector<Message>>> Subscriber::next(rt::Cx& cx, uint64_t id, uint32_t count_max) {
  ASPEN_CO_TRY(const std::vector<MessageView> views, co_await read(cx, id, count_max));
  std::vector<Message> batch;
  batch.reserve(views.size());
  for (const MessageView& view : views) batch.push_back(view.copy());
  co_return batch;
}

rt::Task<Result<std::vector<MessageView>>> Subscriber::read(rt::Cx& cx, uint64_t id, uint32_t count_max) {
  Subscription* subscription = find(id);
  if (subscription != nullptr) {
    for (const Origin& origin : subscription->inbox.acknowledge()) owe_ack(origin).insert(id);
    subscription->inbox.begin_read(cx.now());
  }
  while (subscription != nullptr && (!subscription->drained || has_work_left(*subscription))) {
    if (subscription->drained) put_stranded_first(subscription->inbox);
    if (const TimeNs due = subscription->inbox.retry_at().value_or(cx.now()); cx.now() < due) {
      ASPEN_CO_CHECK(co_await module::wait_until(cx, subscription->changed, due));
      subscription = find(id);
      continue;
    }
    if (subscription->drained || !subscription->inbox.empty()) break;
    if (subscription->inbox.disconnected()) {
      co_return fail(code::BACKPRESSURE,
                     "the subscription to {} was disconnected because its queue overflowed; subscribe again, "
                     "and read faster or raise the queue limit",
                     quoted(subscription->offer.name, module::kNameBytesMax));
    }
    ASPEN_CO_CHECK(co_await subscription->changed.wait(cx));
    subscription = find(id);
  }
  if (subscription != nullptr && subscription->drained && !has_work_left(*subscription)) {
    close(id);
    subscription = nullptr;
  }
  if (subscription == nullptr) co_return std::vector<MessageView>();
  // An expired deadline still gets what has arrived, so that a program can poll.
  if (cx.now() < cx.deadline()) {
    ASPEN_CO_CHECK(cx.checkpoint());
  }

  std::vector<MessageView> batch = subscription->inbox.read(count_max, cx.now());
  if (!subscription->inbox.terms().keeper) {
    delivered_ += batch.size();
    uint64_t* received = nullptr;
    for (size_t i = 0; i < batch.size(); ++i) {
      if (i == 0 || batch[i].channel != batch[i - 1].channel) received = &received_[batch[i].channel];
      ++*received;
    }
  }
  if (subscription->as_json) std::ranges::transform(batch, batch.begin(), as_json);
  note_read(id, subscription->inbox);
  co_return batch;
}

rt::Task<Result<>> Subscriber::await_tails(rt::Cx& cx, uint64_t id) {
  std::map<Origin, Query> probes;
  for (const mesh::Peer* peer : mesh_.providers(mesh::OfferKind::publication, "")) {
    probes.try_emplace(Origin{peer->id(), peer->record.session}, context_.peers, peer->id(),
                       codec::encode(TailRequest{id}));
  }
  const TimeNs began = cx.now();
  TimeNs request_dials_at = cx.after(kProgressInterval);
  while (const Subscription* subscription = find(id)) {
    const Inbox& inbox = subscription->inbox;
    for (auto it = probes.begin(); it != probes.end();) {
      auto& [origin, probe] = *it;
      const mesh::Peer* peer = mesh_.peer(origin.node);
      const bool gone = peer == nullptr || !peer->live() || peer->record.session != origin.session;
      const bool arrived = gone || inbox.position(origin) >= tail_position(probe, cx.now());
      it = arrived ? probes.erase(it) : std::next(it);
    }
    if (cx.now() >= request_dials_at) {
      request_dials_at = cx.after(kRedialDelayMax);
      for (const auto& [origin, probe] : probes) mesh_.request_dial(origin.node);
    }
    if (probes.empty()) break;
    ASPEN_CO_CHECK(co_await cx.sleep(poll_delay(cx.now() - began)));
  }
  co_return Result<>();
}

rt::Task<Result<>> Subscriber::barrier(rt::Cx& cx, uint64_t id) {
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  const TimeNs began = cx.now();
  ASPEN_CO_CHECK(co_await await_tails(cx, id));
  std::optional<uint64_t> last_arrival;
  while (const Subscription* subscription = find(id)) {
    if (!last_arrival) last_arrival = subscription->inbox.arrivals();
    if (subscription->inbox.has_read(*last_arrival)) co_return Result<>();
    ASPEN_CO_CHECK(co_await cx.sleep(poll_delay(cx.now() - began)));
  }
  co_return fail(Code::NOT_FOUND, "subscription {} is closed", id);
}

// A member of a reliable group keeps its offer until it closes. Otherwise its publishers would redeliver,
// after kCloseTime, the message that it is still handling.
rt::Task<Result<>> Subscriber::drain(rt::Cx& cx, uint64_t id) {
  Subscription* subscription = find(id);
  Result<> arrived;
  if (subscription != nullptr && !subscription->inbox.terms().redelivers()) {
    mesh_.withdraw(subscription->offer);
    const auto settle = [this, id](rt::Cx& task) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await announce(task));
      co_return co_await await_tails(task, id);
    };
    if (!ASPEN_MUTANT("channel-drain-skips-transit"))
      std::ignore = co_await rt::timeout(cx, kDrainTime, settle);
    arrived = cx.checkpoint();
    subscription = find(id);
  }
  if (subscription != nullptr) {
    subscription->drained = true;
    subscription->changed.notify_all();
  }
  co_return arrived;
}

bool Subscriber::is_gone(const Origin& publisher) const {
  const auto link = links_.find(publisher.node);
  const mesh::Peer* peer = mesh_.peer(publisher.node);
  return link == links_.end() || link->second.origin != publisher || (peer != nullptr && !peer->live());
}

size_t Subscriber::stranded(const Inbox& inbox) const {
  if (!inbox.terms().redelivers()) return 0;
  return inbox.unacknowledged([this](const Origin& origin) { return is_gone(origin); });
}

// A draining member has little time, so retries get only what its unread messages leave of it.
void Subscriber::put_stranded_first(Inbox& inbox) const {
  inbox.postpone();
  if (inbox.unread([this](const Origin& origin) { return is_gone(origin); }) == 0) inbox.resume();
}

bool Subscriber::has_work_left(const Subscription& subscription) const {
  const Inbox& inbox = subscription.inbox;
  return inbox.terms().redelivers() ? stranded(inbox) > 0 : !inbox.empty();
}

void Subscriber::close(uint64_t id) {
  Subscription* subscription = find(id);
  if (subscription == nullptr) return;
  report_missed(*subscription);
  if (const size_t count = stranded(subscription->inbox); count > subscription->inbox.copies()) {
    report_loss(
        "the subscription to {:?} closed with {} unacknowledged messages whose publisher is gone, "
        "so no other member of its queue group gets them; {}",
        subscription->offer.name, count - subscription->inbox.copies(),
        subscription->drained ? "give it longer to drain, or use a queue" : "drain it first");
  }
  for (const Origin& origin : subscription->inbox.close()) owe_ack(origin).insert(id);
  send_acks();
  subscription->changed.notify_all();
  mesh_.withdraw(subscription->offer);
  read_.erase(id);
  subscriptions_.erase(id);
}

void Subscriber::stop() {
  while (!subscriptions_.empty()) close(subscriptions_.begin()->first);
  report_.disarm();
  missed_report_.disarm();
  send_acks();
}

void Subscriber::add_status(module::Counters& counters) const {
  counters["disconnected_total"] = disconnected_;
  counters["datagrams_total"] = datagrams_;
  received_.report(counters, "received_total", "channel");
  counters["delivered"] = delivered_;
  counters["missed"] = missed_;
  counters["given_up_total"] = given_up_;
  counters["refused"] = refused_;
  uint64_t& unread = counters["unread_bytes"];
  uint64_t& count = counters["subscriptions"];
  for (const auto& [id, subscription] : subscriptions_) {
    unread += subscription.inbox.bytes();
    if (!subscription.inbox.terms().keeper) ++count;
  }
}

}  // namespace aspen::channel
