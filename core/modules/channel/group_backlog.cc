#include "core/modules/channel/group_backlog.h"

#include <algorithm>

#include "core/base/loss.h"
#include "core/base/utf8.h"
#include "core/modules/channel/ledger.h"

namespace aspen::channel {
namespace {

void report_unclaimed(const std::string& group, size_t count) {
  if (count == 0) return;
  report_loss(
      "queue group {:?} does not get {} messages that were published after its last member closed; "
      "if it needs them, run a second member or use a queue",
      group, count);
}

}  // namespace

void GroupBacklog::add(Message message) {
  Total& total = message.is_orphan ? orphans_ : others_;
  ++total.messages;
  total.bytes += message.cost;
  Group& group = group_of(message);
  ++(message.is_orphan ? group.orphans : group.others);
  messages_.push_back(std::move(message));
}

// Not std::erase_if: a daemon's outputs are settled in the order in which their payloads are freed.
void GroupBacklog::erase_if(const std::function<bool(Message&)>& goes) {
  for (auto it = messages_.begin(); it != messages_.end();) {
    if (!goes(*it)) {
      ++it;
      continue;
    }
    Total& total = it->is_orphan ? orphans_ : others_;
    --total.messages;
    total.bytes -= it->cost;
    Group& group = group_of(*it);
    --(it->is_orphan ? group.orphans : group.others);
    it = messages_.erase(it);
  }
}

void GroupBacklog::add_orphan(const std::string& group, SharedPayload payload, bool flushed) {
  const size_t cost = orphan_cost(*payload);
  add({groups_.try_emplace(group).first->first, std::move(payload), kNever, cost, true, flushed});
}

void GroupBacklog::add_for_vacant(const VacantGroups::Groups& groups,
                                  std::span<const SharedPayload> payloads) {
  for (const auto& [vacant, until] : groups) {
    auto& [name, group] = *groups_.try_emplace(std::string(vacant)).first;
    group.until = group.others > 0 ? std::max(group.until, until) : until;
    for (const SharedPayload& payload : payloads) {
      if (const size_t cost = orphan_cost(*payload); others_.bytes + cost <= kOrphanBytesMax) {
        add({name, payload, group.until, cost});
      } else {
        ++group.dropped;
        group_with_loss_ = name;
      }
    }
  }
}

void GroupBacklog::on_joined(const std::string& group) {
  if (const auto found = groups_.find(group); found != groups_.end()) found->second.joined = true;
}

void GroupBacklog::drop_recalled() {
  erase_if([](const Message& message) { return is_recalled(*message.payload); });
}

void GroupBacklog::hand_out(TimeNs now, const std::function<bool(const Message&)>& take) {
  const Message* stuck = nullptr;  // saves the search for a run of equal ones
  const auto is_taken = [&](Message& message) {
    const auto route = [](const Message& one) {
      return std::tie(one.group, one.payload->channel, one.payload->producer);
    };
    if ((stuck == nullptr || route(*stuck) != route(message)) && take(message)) return true;
    if (message.is_orphan) message.until = std::min(message.until, now + kFailedWindowTime);
    stuck = &message;
    return false;
  };
  if (orphans_.messages > 0) erase_if([&](Message& one) { return one.is_orphan && is_taken(one); });
  if (std::ranges::none_of(groups_, [](const auto& one) { return one.second.joined; })) return;
  erase_if([&](Message& one) { return !one.is_orphan && group_of(one).joined && is_taken(one); });
  for (auto& [name, group] : groups_) group.joined = false;
}

size_t GroupBacklog::expire(TimeNs now, const std::function<void(const Message&)>& on_orphan_lost) {
  size_t dropped = 0;
  erase_if([&](const Message& message) {
    if (now < message.until && (!message.is_orphan || orphans_.bytes <= kOrphanBytesMax)) return false;
    if (message.is_orphan) {
      ++dropped;
      on_orphan_lost(message);
    } else {
      ++group_of(message).dropped;
      group_with_loss_ = message.group;
    }
    return true;
  });
  for (auto& [name, group] : groups_) {
    report_unclaimed(name, group.dropped);
    dropped += std::exchange(group.dropped, 0);
  }
  std::erase_if(groups_, [](const auto& one) { return one.second.orphans + one.second.others == 0; });
  return dropped;
}

Result<bool> GroupBacklog::orphans_flushed(uint64_t sequence, bool handled) {
  if (orphans_.messages == 0) return true;
  const Message* unreported = nullptr;
  for (Message& message : messages_) {
    if (!message.is_orphan || message.payload->sequence > sequence) continue;
    if (handled) return false;
    if (!std::exchange(message.flushed, true)) unreported = &message;
  }
  if (unreported == nullptr) return true;
  return fail(Code::UNAVAILABLE, "queue group {} has no member; its messages wait one minute for a new one",
              quoted(unreported->group, module::kNameBytesMax));
}

Result<bool> GroupBacklog::vacant_flushed(uint64_t sequence) {
  if (!group_with_loss_.empty()) {
    return fail(Code::UNAVAILABLE,
                "queue group {:?} lost messages that were published after its last member closed; if it has "
                "left for good, flush with empty_groups set to \"skip\"",
                std::exchange(group_with_loss_, {}));
  }
  return std::ranges::none_of(messages_, [sequence](const Message& one) {
    return !one.is_orphan && one.payload->sequence <= sequence;
  });
}

void GroupBacklog::report_undelivered() const {
  for (const auto& [name, group] : groups_) report_unclaimed(name, group.others + group.dropped);
  if (orphans_.messages == 0) return;
  report_loss("closing drops {} unacknowledged messages of queue groups that have no member, such as {:?}",
              orphans_.messages, std::ranges::find_if(messages_, &Message::is_orphan)->group);
}

}  // namespace aspen::channel
