#include "core/modules/channel/vacancies.h"

#include <algorithm>

#include "core/base/loss.h"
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

void Vacancies::on_left(const std::string& group, const std::string& pattern) {
  if (places_.size() >= kPlacesMax && !places_.contains({group, pattern})) {
    return report_loss("members of over {} queue groups closed within a minute; no messages wait for {:?}",
                       kPlacesMax, group);
  }
  const auto [place, created] = places_.insert_or_assign({group, pattern}, kNever);
  if (created) routes_.insert(pattern, &*place);
}

void Vacancies::on_joined(const std::string& group) {
  if (const auto backlog = backlogs_.find(group); backlog != backlogs_.end()) backlog->second.joined = true;
}

Vacancies::Groups Vacancies::match(std::string_view channel) const {
  Groups groups;
  if (places_.empty()) return groups;
  std::vector<const Places::value_type*> places;
  routes_.match(channel, places);
  for (const auto* place : places) {
    TimeNs& until = groups[place->first.first];
    until = std::max(until, place->second);
  }
  return groups;
}

std::vector<std::string> Vacancies::patterns(const std::string& group) const {
  std::vector<std::string> found;
  for (auto it = places_.lower_bound({group, ""}); it != places_.end() && it->first.first == group; ++it)
    found.push_back(it->first.second);
  return found;
}

void Vacancies::drop_recalled() {
  for (auto& [group, backlog] : backlogs_)
    std::erase_if(backlog.messages, [](const auto& kept) { return is_recalled(*kept.first); });
}

void Vacancies::keep(const Groups& groups, std::span<const SharedPayload> payloads) {
  for (const auto& [group, until] : groups) {
    Backlog& backlog = backlogs_[std::string(group)];
    for (const SharedPayload& payload : payloads) {
      if (bytes_ + orphan_cost(*payload) > kOrphanBytesMax) {
        ++backlog.dropped;
        group_with_loss_ = group;
        continue;
      }
      bytes_ += orphan_cost(*payload);
      backlog.messages.emplace_back(payload, until);
    }
  }
}

void Vacancies::hand_out(const std::function<bool(const std::string&, const SharedPayload&)>& take) {
  for (auto& [group, backlog] : backlogs_) {
    if (!std::exchange(backlog.joined, false)) continue;
    for (auto& [payload, until] : std::exchange(backlog.messages, {})) {
      if (take(group, payload)) {
        bytes_ -= orphan_cost(*payload);
      } else {
        backlog.messages.emplace_back(std::move(payload), until);
      }
    }
  }
}

size_t Vacancies::expire(TimeNs now) {
  for (auto& place : places_) {
    place.second = std::min(place.second, now + kFailedWindowTime);
    if (place.second <= now) routes_.erase(place.first.second, &place);
  }
  std::erase_if(places_, [now](const auto& place) { return place.second <= now; });
  size_t dropped = 0;
  for (auto& [group, backlog] : backlogs_) {
    for (auto& kept = backlog.messages; !kept.empty() && kept.front().second <= now; kept.pop_front()) {
      bytes_ -= orphan_cost(*kept.front().first);
      ++backlog.dropped;
      group_with_loss_ = group;
    }
    report_unclaimed(group, backlog.dropped);
    dropped += std::exchange(backlog.dropped, 0);
  }
  std::erase_if(backlogs_, [](const auto& one) { return one.second.messages.empty(); });
  return dropped;
}

Result<bool> Vacancies::flushed(uint64_t sequence) {
  if (!group_with_loss_.empty()) {
    return fail(Code::UNAVAILABLE,
                "queue group {:?} lost messages that were published after its last member closed; if it has "
                "left for good, flush with empty_groups set to \"skip\"",
                std::exchange(group_with_loss_, {}));
  }
  return std::ranges::all_of(backlogs_, [sequence](const auto& one) {
    const auto& kept = one.second.messages;
    return kept.empty() || kept.front().first->sequence > sequence;
  });
}

void Vacancies::report_undelivered() const {
  for (const auto& [group, backlog] : backlogs_)
    report_unclaimed(group, backlog.messages.size() + backlog.dropped);
}

}  // namespace aspen::channel
