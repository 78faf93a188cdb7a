#include "core/modules/channel/outbox.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"

namespace aspen::channel {
namespace {

// Upper bounds of what the encoding adds.
constexpr size_t kBatchFramingBytes = 8;
constexpr size_t kDeliveryFramingBytes = 52;

std::pair<uint64_t, uint64_t> unsent_key(const Feed& feed) {
  return {feed.queue[feed.sent].payload->sequence, feed.terms.subscription};
}

bool is_direct(const Payload& payload) {
  return payload.producer && payload.producer->to;
}

// The subscriber has to learn what it says about a daemon's earlier hosts.
bool is_inherited(const Feed::Entry& entry) {
  const Claim* claim = entry.payload->claim;
  return claim != nullptr && claim->kind != MessageKind::live && entry.kind == MessageKind::live;
}

// Collects queued entries and encodes them as a Batch, without an allocation for each. The feeds keep their
// entries meanwhile.
class BatchBuilder {
 public:
  bool empty() const { return picks_.empty(); }
  size_t targets() const { return picks_.size(); }
  bool ends_with(const Payload& payload) const { return payload.sequence == last_sequence_; }

  void add_next_unsent(Feed& feed) {
    const Feed::Entry& entry = feed.queue[feed.sent++];
    feed.exposed = std::max(feed.exposed, entry.position);
    if (!ends_with(*entry.payload)) {
      ++messages_;
      bytes_ += entry.payload->channel.size() + entry.payload->data.size() + kDeliveryFramingBytes;
    }
    last_sequence_ = entry.payload->sequence;
    picks_.push_back(
        {entry.payload.get(),
         {feed.terms.subscription, entry.position, feed.acknowledged, entry.overrun, entry.kind}});
    if (!is_inherited(entry) || feed.outbox.version() < kDebtsVersion) return;
    picks_.back().target.kind = entry.payload->claim->kind;
    picks_.back().target.missed = entry.payload->claim->missed;
  }

  Bytes encode() const {
    codec::Encoder encoder;
    encoder.out.reserve(bytes_);
    encoder.out.begin(Batch::kKind);
    encoder.out.u64(messages_);
    Delivery message;
    for (auto pick = picks_.begin(); pick != picks_.end();) {
      const Payload& payload = *pick->payload;
      message.channel = payload.channel;
      message.sequence = payload.sequence;
      message.data = payload.data;
      message.targets.clear();
      for (; pick != picks_.end() && pick->payload->sequence == payload.sequence; ++pick)
        message.targets.push_back(pick->target);
      message.report = payload.tally != nullptr;
      message.direct = is_direct(payload);
      message.extras.reset();
      if (payload.extras) message.extras = *payload.extras;
      Delivery::fields(message, encoder);
    }
    encoder.out.end();
    return encoder.out.take();
  }

 private:
  struct Pick {
    const Payload* payload;
    Target target;
  };

  std::vector<Pick> picks_;
  size_t messages_ = 0;
  size_t bytes_ = kBatchFramingBytes;  // enough, unless messages have extras or several targets
  uint64_t last_sequence_ = 0;
};

size_t datagram_size(const Feed::Entry& entry) {
  return entry.payload->cost() - kMessageOverheadBytes + kDeliveryFramingBytes;
}

bool fits_datagram(const Feed::Entry& entry, size_t datagram_bytes) {
  return entry.kind == MessageKind::live && !entry.payload->tally && !is_inherited(entry) &&
         datagram_size(entry) + kBatchFramingBytes <= datagram_bytes;
}

// The next unsent messages that travel the same way.
Outbox::LossyFrame next_lossy_frame(Feed& feed, size_t datagram_bytes) {
  const bool datagram = fits_datagram(feed.queue[feed.sent], datagram_bytes);
  BatchBuilder batch;
  for (size_t bytes = kBatchFramingBytes;
       feed.sent < feed.queue.size() && batch.targets() < kFrameItemsMax;) {
    const Feed::Entry& entry = feed.queue[feed.sent];
    bytes += datagram_size(entry);
    if (fits_datagram(entry, datagram_bytes) != datagram) break;
    if (!batch.empty() && bytes > (datagram ? datagram_bytes : kFrameBytes)) break;
    if (!datagram) feed.streamed = entry.position;
    batch.add_next_unsent(feed);
  }
  return {batch.encode(), datagram};
}

}  // namespace

void Outbox::add(const std::string& pattern, const Terms& terms, uint64_t start) {
  if (terms.redelivers()) all_.backlog.on_joined(terms.group);
  if (feeds_.contains(terms.subscription) || !check_pattern(pattern) || !allows(pattern)) return;
  Feed feed{.outbox = *this,
            .pattern = pattern,
            .terms = terms,
            .serial = ++all_.last_serial,
            .position = start,
            .acknowledged = start,
            .credit = terms.window,
            .slots = terms.messages_max,
            .reliable = terms.delivery == DeliveryClass::reliable,
            .given_up = start};
  all_.routes.insert(pattern, &feeds_.emplace(terms.subscription, std::move(feed)).first->second);
}

void Outbox::unroute(Feed& feed) {
  all_.routes.erase(feed.pattern, &feed);
  if (feed.terms.redelivers() && !expired() && all_.keeps_vacant_groups &&
      !ASPEN_MUTANT("channel-closed-group-is-forgotten"))
    all_.vacant_groups.on_left(feed.terms.group, feed.pattern);
}

void Outbox::withdraw(uint64_t subscription, TimeNs now) {
  const auto found = feeds_.find(subscription);
  if (found == feeds_.end()) return;
  Feed& feed = found->second;
  if (feed.queue.empty() && feed.unhandled.empty()) return remove(subscription);
  unroute(feed);
  withdrawn_.try_emplace(subscription, now);
}

void Outbox::leave(TimeNs now) {
  if (live()) presence_ = Presence::left;
  for (auto it = feeds_.begin(); it != feeds_.end();) withdraw((it++)->first, now);
}

void Outbox::remove(uint64_t subscription) {
  Feed& feed = feeds_.at(subscription);
  if (feed.terms.redelivers()) release(subscription);
  all_.dropped += feed.queue.size();
  while (!feed.queue.empty()) erase(feed, 0, Outcome::closed);
  unroute(feed);
  all_.changed = true;
  ASPEN_TEST_ASSERT(feed.bytes == 0 && feed.sent == 0 && feed.unhandled.empty());
  ASPEN_TEST_ASSERT(std::ranges::none_of(unsent_, [&](const auto& one) { return one.second == &feed; }));
  withdrawn_.erase(subscription);
  feeds_.erase(subscription);
}

void Outbox::release(uint64_t subscription) {
  Feed& feed = feeds_.at(subscription);
  const auto orphan = [&](SharedPayload payload, bool flushed) {
    if (payload->claim != nullptr) payload->claim->feed = nullptr;
    if (!is_recalled(*payload)) all_.backlog.add_orphan(feed.terms.group, std::move(payload), flushed);
  };
  for (Feed::Entry& entry : std::exchange(feed.unhandled, {})) {
    if (!ASPEN_MUTANT("channel-group-forgets-unhandled")) orphan(std::move(entry.payload), true);
  }
  while (!feed.queue.empty()) orphan(erase(feed, 0, Outcome::unconfirmed).payload, false);
  feed.unhandled_bytes = 0;
  feed.acknowledged = feed.position;
}

std::deque<SharedPayload> Outbox::take_unsent(uint64_t subscription,
                                              const std::function<bool(const Payload&)>& wanted) {
  Feed& feed = feeds_.at(subscription);
  std::deque<SharedPayload> taken;
  // A snapshot is for this member alone.
  while (!feed.queue.empty() && feed.queue.back().position > feed.exposed &&
         feed.queue.back().kind != MessageKind::snapshot && wanted(*feed.queue.back().payload)) {
    ASPEN_TEST_ASSERT(feed.sent < feed.queue.size());  // or two members would get the message
    taken.push_front(erase(feed, feed.queue.size() - 1, Outcome::pending).payload);
    --feed.position;
    if (is_recalled(*taken.front())) taken.pop_front();
  }
  return taken;
}

uint64_t Outbox::expose_tail(uint64_t subscription) {
  const auto found = feeds_.find(subscription);
  if (found == feeds_.end() || found->second.queue.empty()) return 0;
  return found->second.exposed = found->second.queue.back().position;
}

void Outbox::note_group_losses(uint64_t sequence) {
  for (auto& [subscription, feed] : feeds_) {
    if (!feed.has_rivals || feed.reliable || feed.lossy() || presence_ == Presence::left || all_.skips_silent)
      continue;
    const auto lost = std::ranges::count_if(feed.queue, [&](const Feed::Entry& entry) {
      return entry.position > feed.reported && entry.payload->sequence <= sequence;
    });
    if (lost == 0) continue;
    feed.reported = feed.position;
    warn_of_conflict(all_.release, defaults::kSilentSubscribers,
                     "a flush fails for a silent subscriber of an ordered queue group");
    Feeds::lose(all_.loss,
                fmt::format("node {} of queue group {} stopped answering, and may lack {} message{}; a "
                            "reliable group would get them again",
                            node_.short_string(), quoted(feed.terms.group, module::kNameBytesMax), lost,
                            lost == 1 ? "" : "s"));
  }
}

void Outbox::set_liveness(net::Liveness liveness) {
  // A group's messages may move away from here, or to here.
  all_.changed |= std::exchange(liveness_, liveness) != liveness;
}

bool Outbox::has_rivals() const {
  return std::ranges::any_of(unsent_, [](const auto& one) { return one.second->has_rivals; });
}

Outbox::Shortfall Outbox::shortfall(uint64_t sequence, TimeNs now) const {
  const auto due = [sequence](const Feed::Entry& entry) { return entry.payload->sequence <= sequence; };
  const auto lacks = [&](const auto& one) {
    return (!one.second.terms.keeper || cut_off()) && std::ranges::any_of(one.second.queue, due);
  };
  if (bytes_ == 0 || !seems_alive() || std::ranges::none_of(feeds_, lacks)) return Shortfall::none;
  const bool is_silent = liveness_ != net::Liveness::answering && unresponsive(now - kUnreachedTime);
  return is_silent ? Shortfall::unreachable : Shortfall::in_transit;
}

void Outbox::report_undelivered() const {
  for (const auto& [subscription, feed] : feeds_) {
    const bool awaited = cut_off() || (presence_ <= Presence::suspect && !feed.terms.keeper);
    const auto count =
        std::ranges::count_if(feed.queue, [](const Feed::Entry& one) { return !is_recalled(*one.payload); });
    if (count == 0 || !awaited) continue;
    report_loss(
        "closing with {} messages unacknowledged by the subscription to {:?} on node {}; they may be lost",
        count, feed.pattern, node_.short_string());
  }
}

bool Outbox::is_awaited(const Feed& feed, TimeNs now) const {
  return !expired() && (feed.reliable || !feed.terms.group.empty() || (live() && !unresponsive(now)));
}

void Outbox::keep_only(const std::set<uint64_t>& subscriptions) {
  for (auto it = feeds_.begin(); it != feeds_.end();) {
    const uint64_t subscription = (it++)->first;
    if (!subscriptions.contains(subscription)) remove(subscription);
  }
}

void Outbox::follow(const mesh::Peer& peer, TimeNs since) {
  if (presence_ == Presence::left || (!live() && !peer.live())) return;
  if (!live()) note_progress(since);
  failed_at_ = peer.live() ? kNever : since;
  const bool is_suspect = peer.state == mesh::State::suspect;
  presence_ = !peer.live() ? Presence::failed : is_suspect ? Presence::suspect : Presence::alive;
}

void Outbox::note_loss(const Feed& feed, const char* why) {
  if (!feed.reliable || expired()) return;
  Feeds::lose(all_.loss, fmt::format("the reliable subscription to {} on node {} lost messages: {}",
                                     quoted(feed.pattern, module::kNameBytesMax), node_.short_string(), why));
}

void Outbox::abandon(const char* why) {
  note_group_losses(UINT64_MAX);
  for (const auto& [subscription, feed] : feeds_) {
    if (!feed.queue.empty() && !feed.terms.redelivers()) note_loss(feed, why);
  }
}

bool Outbox::allows(std::string_view name) const {
  return module::authorize(membership_, module::Action::subscribe, name).has_value();
}

bool Outbox::blocks(Feed& feed, Overflow overflow, TimeNs now) {
  if (!feed.full() || sheds(overflow)) return false;
  if (overflow == Overflow::block && !ASPEN_MUTANT("channel-reliable-freezes"))
    return live() || (feed.reliable && !expired());
  if (feed.frozen) return false;
  feed.blocked_since = std::min(feed.blocked_since, now);
  // While messages are in transit, the delay is the network's and not the reader's.
  feed.frozen = unresponsive(now) || (feed.queue.empty() && now - feed.blocked_since >= kFreezeTime);
  return !feed.frozen;
}

void Outbox::append(Feed& feed, Feed::Entry entry, TimeNs now) {
  if (bytes_ == 0 && live()) note_progress(now);
  const size_t cost = entry.payload->cost();
  feed.bytes += cost;
  bytes_ += cost;
  ++feed.messages_total;
  feed.bytes_total += entry.payload->data.size();
  feed.reliable |= is_direct(*entry.payload) && !feed.lossy();
  entry.position = ++feed.position;
  if (Claim* claim = entry.payload->claim) claim->on_queued(feed, entry.kind, now);
  feed.queue.push_back(std::move(entry));
  if (feed.sent + 1 == feed.queue.size()) list_unsent(feed);
}

// A subscription that sheds applies its own limits on arrival, so here only what is in transit is bounded.
void Outbox::push(Feed& feed, std::span<const SharedPayload> payloads, Overflow overflow, TimeNs now) {
  const bool overrun = feed.full() && !blocks(feed, overflow, now);
  for (const SharedPayload& payload : payloads) append(feed, {.payload = payload, .overrun = overrun}, now);
  if (!overrun && !expired()) return;
  const uint64_t dropped = feed.dropped_total;
  trim(feed, sheds(overflow) ? kWindowBytes : feed.terms.window, overflow >= Overflow::drop_newest);
  if (feed.dropped_total == dropped || sheds(overflow) || feed.terms.keeper) return;
  if (liveness_ != net::Liveness::unreachable || !seems_alive()) return;
  Feeds::lose(
      all_.loss,
      fmt::format("the subscription to {} on node {} lost messages while this node could not reach it",
                  quoted(feed.pattern, module::kNameBytesMax), node_.short_string()));
}

bool Outbox::expire(TimeNs now) {
  for (auto it = withdrawn_.begin(); it != withdrawn_.end();) {
    const auto [subscription, since] = *it++;
    if (now - since >= kCloseTime) remove(subscription);
  }
  if (presence_ == Presence::failed && now - failed_at_ >= kFailedWindowTime) {
    for (auto& [subscription, feed] : feeds_) {
      if (!feed.queue.empty() || !feed.unhandled.empty()) note_loss(feed, "the node failed a minute ago");
      all_.dropped += std::exchange(feed.unhandled, {}).size();
      feed.unhandled_bytes = 0;
      trim(feed, 0, false);
    }
    presence_ = Presence::expired;
  }
  return !live() || !withdrawn_.empty();
}

void Outbox::trim(Feed& feed, size_t bytes_kept, bool newest) {
  const uint64_t dropped = feed.dropped_total;
  while (feed.queue.size() > 1) {
    const size_t index = newest ? feed.queue.size() - 2 : 0;
    if (!expired() && feed.bytes - feed.queue[index].payload->cost() < bytes_kept) break;
    if (Claim* claim = feed.queue[index].payload->claim) claim->write_off();
    erase(feed, index, index < feed.sent ? Outcome::unconfirmed : Outcome::queue_full);
    ++feed.dropped_total;
    ++all_.dropped;
  }
  if (feed.dropped_total == dropped) return;
  note_loss(feed, "its queue overflowed");
  if (cut_off()) {
    report_loss(
        "this node reaches no member, and has dropped {} messages for the subscription to {:?} on node {}",
        feed.dropped_total, feed.pattern, node_.short_string());
  }
}

Feed::Entry Outbox::erase(Feed& feed, size_t index, Outcome outcome) {
  const bool first_unsent = index == feed.sent;
  if (first_unsent) unlist_unsent(feed);
  Feed::Entry entry = std::move(feed.queue[index]);
  index == 0 ? feed.queue.pop_front()
             : void(feed.queue.erase(feed.queue.begin() + static_cast<ptrdiff_t>(index)));
  const size_t cost = entry.payload->cost();
  feed.bytes -= cost;
  bytes_ -= cost;
  if (index < feed.sent) --feed.sent;
  if (first_unsent) list_unsent(feed);
  if (feed.queue.empty()) lossy_.erase(feed.terms.subscription);
  tally(feed, entry, outcome);
  return entry;
}

// The first outcome counts.
void Outbox::tally(const Feed& feed, const Feed::Entry& entry, Outcome outcome) const {
  if (!entry.payload->tally) return;
  const auto found = entry.payload->tally->find({node_, feed.terms.subscription});
  if (found != entry.payload->tally->end() && found->second == Outcome::pending) found->second = outcome;
}

void Outbox::list_unsent(Feed& feed) {
  if (feed.sent == feed.queue.size()) return;
  if (feed.lossy()) {
    lossy_.insert(feed.terms.subscription);
  } else {
    unsent_.try_emplace(unsent_key(feed), &feed);
  }
}

void Outbox::unlist_unsent(const Feed& feed) {
  if (feed.sent < feed.queue.size()) unsent_.erase(unsent_key(feed));
}

void Outbox::attach(const crypto::Membership& membership, uint32_t version) {
  version_ = version;
  was_attached_ = attached_ = true;
  membership_ = membership;
  for (auto& [subscription, feed] : feeds_) {
    for (size_t i = feed.queue.size(); i-- > 0;) {
      // A refusal may have been lost with the old stream.
      if (i < feed.sent) tally(feed, feed.queue[i], Outcome::unconfirmed);
      if (!allows(feed.queue[i].payload->channel)) erase(feed, i, Outcome::denied);
    }
    unlist_unsent(feed);
    if (!feed.lossy() || std::ranges::any_of(feed.queue, is_inherited)) feed.sent = 0;
    feed.streamed = 0;
    list_unsent(feed);
  }
}

void Outbox::detach() {
  attached_ = false;
  all_.changed |= presence_ == Presence::left;
}

Bytes Outbox::take_frame() {
  BatchBuilder batch;
  size_t bytes = 0;
  const size_t targets_max = lab_limit("channel-frame-items", kFrameItemsMax, 3);
  for (bool full = false; !full && has_unsent();) {
    auto place = unsent_.extract(unsent_.begin());
    Feed& feed = *place.mapped();
    // The feed goes on until another one has an older message.
    while (feed.sent < feed.queue.size() && (unsent_.empty() || unsent_key(feed) < unsent_.begin()->first)) {
      const Payload& payload = *feed.queue[feed.sent].payload;
      full = batch.targets() == targets_max || (bytes >= kFrameBytes && !batch.ends_with(payload));
      if (full) break;
      if (!batch.ends_with(payload)) bytes += payload.cost();
      batch.add_next_unsent(feed);
    }
    if (feed.sent == feed.queue.size()) continue;
    place.key() = unsent_key(feed);
    unsent_.insert(std::move(place));
  }
  return batch.encode();
}

std::vector<Outbox::LossyFrame> Outbox::take_lossy(size_t datagram_bytes, size_t stream_bytes, TimeNs now) {
  std::vector<LossyFrame> frames;
  size_t streamed_bytes = 0;
  for (const uint64_t subscription : lossy_) {
    Feed& feed = feeds_.at(subscription);
    // No later datagram would reveal the loss of the last ones, so the newest message goes on the stream.
    const bool repair = feed.sent == feed.queue.size() && feed.streamed < feed.queue.back().position &&
                        now - feed.sent_at >= kTailRepairTime;
    if (repair) --feed.sent;
    const size_t limit = repair ? 0 : datagram_bytes;
    while (feed.sent < feed.queue.size()) {
      // A datagram would overtake what is on the stream, which the subscriber would then discard.
      const bool datagram = fits_datagram(feed.queue[feed.sent], limit);
      if (datagram ? feed.streamed > feed.acknowledged : streamed_bytes >= stream_bytes) break;
      frames.push_back(next_lossy_frame(feed, limit));
      if (!datagram) streamed_bytes += frames.back().batch.size();
      feed.sent_at = now;
    }
  }
  return frames;
}

void Outbox::acknowledge(const Ack& ack, TimeNs now) {
  refused_ = false;
  note_progress(now);
  for (const Refusal& refusal : ack.refusals) {
    const auto found = feeds_.find(refusal.subscription);
    if (found == feeds_.end()) continue;
    const Feed& feed = found->second;
    const auto entry = std::ranges::lower_bound(feed.queue, refusal.position, {}, &Feed::Entry::position);
    if (entry != feed.queue.end() && entry->position == refusal.position)
      tally(feed, *entry, refusal.outcome);
  }
  for (const GivenUp& failed : ack.given_up.value_or(std::vector<GivenUp>())) {
    const auto found = feeds_.find(failed.subscription);
    if (found == feeds_.end() || !found->second.terms.redelivers() ||
        failed.position <= found->second.given_up)
      continue;
    Feed& feed = found->second;
    feed.given_up = failed.position;
    const auto write_off = [&](const Feed::Entry& entry) {
      if (entry.position == failed.position && entry.payload->claim != nullptr)
        entry.payload->claim->write_off();
    };
    std::ranges::for_each(feed.unhandled, write_off);
    std::ranges::for_each(feed.queue, write_off);
    Feeds::lose(all_.unhandled_loss, fmt::format("queue group {:?} lost unacknowledged messages on {:?} "
                                                 "after their last attempt; see the log of node {}",
                                                 feed.terms.group, feed.pattern, node_.short_string()));
  }
  for (const Receipt& receipt : ack.receipts) {
    if (const auto found = feeds_.find(receipt.subscription); found != feeds_.end())
      apply(found->second, receipt);
  }
}

void Outbox::apply(Feed& feed, const Receipt& receipt) {
  feed.acknowledged = std::clamp(receipt.position, feed.acknowledged, feed.position);
  while (!feed.queue.empty() && feed.queue.front().position <= feed.acknowledged) {
    Feed::Entry entry = erase(feed, 0, Outcome::delivered);
    if (Claim* claim = entry.payload->claim) claim->on_received();
    if (!feed.terms.redelivers()) continue;
    feed.unhandled_bytes += entry.payload->cost();
    feed.unhandled.push_back(std::move(entry));
  }
  // Only a node that ignores its own queue limit reaches the bound.
  while (!feed.unhandled.empty() &&
         (feed.unhandled.front().position <= receipt.handled || feed.unhandled_bytes > kUnhandledBytesMax)) {
    feed.unhandled_bytes -= feed.unhandled.front().payload->cost();
    feed.unhandled.pop_front();
  }
  ASPEN_TEST_ASSERT(feed.queue.empty() == (feed.bytes == 0) &&
                    feed.unhandled.empty() == (feed.unhandled_bytes == 0));
  feed.credit = std::min(receipt.credit, feed.terms.window);
  feed.slots = receipt.slots;
  feed.frozen = receipt.state == ReaderState::frozen;
  feed.blocked_since = kNever;
  if (receipt.state == ReaderState::disconnected) {
    ++all_.disconnected;
    if (!feed.terms.redelivers()) note_loss(feed, "it was disconnected for reading too slowly");
  }
  if (receipt.state >= ReaderState::closed) remove(receipt.subscription);
}

// Redelivered and replayed messages are older than those before them, so the whole queue counts.
bool Outbox::holds(uint64_t sequence, bool handled, TimeNs now) const {
  if (expired() || (bytes_ == 0 && !handled)) return false;
  const bool silent = !live() || unresponsive(now);
  auto due = [=](const Feed::Entry& entry) {
    return entry.payload->sequence <= sequence && !(silent && is_recalled(*entry.payload));
  };
  return std::ranges::any_of(feeds_, [&](const auto& one) {
    const Feed& feed = one.second;
    if (silent && !feed.reliable) return false;
    return std::ranges::any_of(feed.queue, due) || (handled && std::ranges::any_of(feed.unhandled, due));
  });
}

}  // namespace aspen::channel
