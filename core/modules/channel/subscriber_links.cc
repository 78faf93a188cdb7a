// The part of Subscriber that talks to publishers: checks what they send, and acknowledges it.
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/crypto/tag_rules.h"
#include "core/modules/channel/subscriber.h"

namespace aspen::channel {
namespace {

Result<SharedPayload> to_payload(Delivery& message, const crypto::Membership& publisher) {
  if (!message.extras)
    return make_payload(std::string(message.channel), Bytes(message.data), message.sequence);
  Extras& extras = *message.extras;
  ASPEN_CHECK(module::check_headers(extras.headers));
  // A forged stamp would suppress the daemon's own outputs.
  if (extras.stamp && !module::authorize(publisher, module::Action::daemon, extras.stamp->daemon))
    extras.stamp.reset();
  return make_payload(std::string(message.channel), Bytes(message.data), message.sequence,
                      std::make_shared<Extras>(std::move(extras)));
}

}  // namespace

const Subscriber::Link* Subscriber::link_of(net::Stream& stream) const {
  const auto found = links_.find(stream.connection().peer());
  return found != links_.end() && found->second.stream == &stream ? &found->second : nullptr;
}

Result<> Subscriber::accept(net::Stream& stream, const Open& opening) {
  if (opening.subscriber_session != context_.identity.session) {
    return fail(Code::SESSION_EXPIRED, "the subscriber has restarted");
  }
  ASPEN_CHECK(crypto::check_claim(stream.connection().membership().tags, opening.tags));
  const Origin origin{stream.connection().peer(), opening.publisher_session};
  if (const auto old = links_.find(origin.node); old != links_.end()) {
    reject(*old->second.stream, Error(Code::CANCELLED, "the publisher opened another stream"));
  }
  const Link link{&stream, origin, opening.tags};
  links_[origin.node] = link;
  stream.make_patient();
  stream.on_frame([this, link](const Bytes& frame) {
    if (const Result<> delivered = deliver(link, frame); !delivered) reject(*link.stream, delivered.error());
  });
  stream.on_close([this, &stream](const Error&) { detach(stream); });
  if (paused_) stream.pause();
  absent_.erase(origin);
  std::set<uint64_t>& owed = owe_ack(origin);
  for (const auto& [id, subscription] : subscriptions_) {
    if (absent_overflowed_ || subscription.inbox.knows(origin)) owed.insert(id);
  }
  return {};
}

void Subscriber::pause_for_policies() {
  if (std::exchange(paused_, policies_.reading()) == policies_.reading()) return;
  for (const auto& [node, link] : links_) paused_ ? link.stream->pause() : link.stream->resume();
}

void Subscriber::on_datagram(net::Connection& connection, BytesView datagram) {
  const auto found = links_.find(connection.peer());
  if (found == links_.end() || &found->second.stream->connection() != &connection) return;
  ++datagrams_;
  if (const Result<> delivered = deliver(found->second, datagram); !delivered)
    reject(*found->second.stream, delivered.error());
}

Subscriber::Access Subscriber::access(const Link& link, std::string_view channel) const {
  const Policy& policy = policies_.table().find(channel);
  const crypto::Membership& publisher = link.stream->connection().membership();
  return {&policy,
          check_channel(channel) &&
              authorize(policy, publisher, link.tags, module::Action::publish, channel) &&
              policies_.table().visible(policy, link.tags, own_record().tags),
          authorize(policy, context_.identity.membership, own_record(), module::Action::subscribe, channel)
              .has_value()};
}

// A batch is decoded one message at a time, into the same Delivery. Consecutive messages mostly have the same
// channel and subscription, which are then checked once.
Result<> Subscriber::deliver(const Link& link, BytesView frame) {
  codec::Decoder decoder{wire::Reader(frame)};
  if (decoder.in.begin() != Batch::kKind) decoder.in.refuse("it is another kind of message");
  std::set<uint64_t>& owed = owe_ack(link.origin);
  std::optional<std::string_view> checked;
  Access rules;
  std::optional<Recipient> recipient;
  Ack refused;
  Delivery message;
  for (size_t left = decoder.in.count(kFrameItemsMax, "messages"); left > 0; --left) {
    message.targets.clear();
    message.extras.reset();
    Delivery::fields(message, decoder);
    if (!decoder.in.ok()) break;
    if (std::exchange(checked, message.channel) != message.channel) {
      rules = access(link, message.channel);
      recipient.reset();
    }
    // A plain message for one subscription is only lent to its inbox, which copies it without an allocation.
    const Payload lent{message.channel, message.data, message.sequence};
    SharedPayload payload(SharedPayload(), &lent);
    if (message.extras || message.targets.size() > 1) {
      ASPEN_TRY(payload, to_payload(message, link.stream->connection().membership()));
    }
    for (const Target& target : message.targets) {
      if (target.subscription > last_id_)
        return fail(Code::PROTOCOL, "subscription {} was never offered", target.subscription);
      if (!recipient || recipient->id != target.subscription) {
        recipient = find_recipient(link, rules, message.channel, target.subscription);
        owed.insert(target.subscription);
      }
      const Outcome outcome = deliver(link, *rules.policy, *recipient, target, payload, message.direct);
      if (message.report && outcome != Outcome::delivered && refused.refusals.size() < kFrameItemsMax)
        refused.refusals.push_back({target.subscription, target.position, outcome});
    }
  }
  decoder.in.end();
  ASPEN_CHECK(decoder.in.finish("channel batch"));
  return refused.refusals.empty() ? Result<>() : link.stream->send(codec::encode(refused));
}

Subscriber::Recipient Subscriber::find_recipient(const Link& link, const Access& access,
                                                 std::string_view channel, uint64_t id) {
  Subscription* subscription = find(id);
  if (subscription == nullptr) return {id};
  const Terms& terms = subscription->inbox.terms();
  return {id, subscription,
          access.may_publish && (access.may_subscribe || terms.keeper) &&
              matches(subscription->offer.name, channel) && satisfies(link.tags, terms.publisher_tags) &&
              (!terms.publisher || terms.publisher == link.origin.node)};
}

Outcome Subscriber::deliver(const Link& link, const Policy& policy, const Recipient& to, const Target& target,
                            const SharedPayload& payload, bool direct) {
  if (to.subscription == nullptr) return Outcome::closed;
  Inbox& inbox = to.subscription->inbox;
  if (!to.wanted) ++refused_;
  const uint64_t missed_before = inbox.missed();
  const bool was_disconnected = inbox.disconnected();
  const Outcome outcome =
      inbox.receive(link.origin, target, to.wanted ? payload : nullptr, context_.executor.now(),
                    effective_overflow(policy, inbox.terms(), direct));
  missed_ += inbox.missed() - missed_before;
  if (inbox.missed() != missed_before && !missed_report_.armed())
    missed_report_.arm(std::max(context_.executor.now() + kProgressInterval, missed_report_after_));
  if (inbox.disconnected() && !was_disconnected) {
    ++disconnected_;
    mesh_.withdraw(to.subscription->offer);
  }
  to.subscription->changed.notify_all();
  return outcome;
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
  if (absent_.size() > absent_publishers_max()) {
    if (!std::exchange(absent_overflowed_, true)) {
      report_loss(
          "over {} publishers disconnected without closing; one of the oldest that returns can repeat its "
          "unacknowledged messages",
          absent_publishers_max());
    }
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
      const uint64_t failed = subscription->inbox.given_up(link.origin);
      if (failed > 0 && link.stream->connection().version(module::kChannel) >= kPagesVersion)
        (ack.given_up ? *ack.given_up : ack.given_up.emplace()).push_back({id, failed});
    } else if (!ASPEN_MUTANT("channel-forgotten-gets-no-credit")) {
      // A publisher that was forgotten while it had no credit would wait forever. It starts like a new one.
      const Terms& terms = subscription->inbox.terms();
      ack.receipts.push_back({.subscription = id, .credit = terms.window, .slots = terms.messages_max});
    }
  }
  return link.stream->send(codec::encode(ack));
}

}  // namespace aspen::channel
