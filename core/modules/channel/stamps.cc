#include "core/modules/channel/stamps.h"

#include "core/base/loss.h"
#include "core/base/mutant.h"

namespace aspen::channel {

Stamps::Seen& Stamps::find(const Payload& output) {
  const std::pair key(output.extras->stamp->daemon, output.extras->stamp->life);
  if (const auto found = table_.find(key); found != table_.end()) return found->second;
  const auto older = older_table_.extract(key);
  if (table_.size() >= kStampsMax) {
    if (!older_table_.empty() && std::exchange(warns_, false)) {
      report_loss(
          "a subscription gets the outputs of over {} daemons, as on {:?}; one that restarts after a quiet "
          "time can repeat its last outputs",
          kStampsMax, output.channel);
    }
    older_table_ = std::exchange(table_, {});
  }
  return table_[key] = older ? older.mapped() : Seen{++last_serial_};
}

Stamps::Verdict Stamps::judge(const Payload& output, uint64_t host, const Target& target, uint64_t arrival) {
  const uint64_t sequence = output.extras->stamp->sequence;
  Seen& seen = find(output);
  const bool is_late = sequence <= seen.last;
  Verdict verdict;
  if (in_group_) {
    const auto [first, is_new] = recent_.try_emplace({seen.serial, sequence}, arrival);
    if (is_new) recent_order_.push_back(first->first);
    verdict = {.dropped = !is_new, .original = first->second};
    if (ASPEN_MUTANT("output-group-drops-earlier")) verdict.dropped |= is_late;
  } else if (is_late) {
    Overtaken& gap = seen.overtaken;
    const bool is_lost = host == gap.host && sequence > gap.after && sequence < gap.before;
    if (is_lost) gap.after = sequence;
    return {.dropped = true, .missed = is_lost ? 1U : 0U};
  }
  seen.is_current |= target.kind != MessageKind::repeated;
  const bool may_repeat = target.kind == MessageKind::repeated && (in_group_ || !seen.is_current);
  if (is_late || may_repeat || target.kind == MessageKind::redelivered)
    verdict.kind = MessageKind::redelivered;
  if (is_late || target.kind == MessageKind::redelivered) return verdict;

  verdict.missed = std::min(target.missed.count, std::max(target.missed.through, seen.last) - seen.last);
  if (host != seen.host && target.kind == MessageKind::live)
    seen.overtaken = {seen.host, seen.last, sequence};
  seen.last = sequence;
  seen.host = host;
  return verdict;
}

void Stamps::trim(uint64_t arrival) {
  for (; recent_.size() > kRecentOutputsMax; recent_order_.pop_front()) {
    const auto oldest = recent_.find(recent_order_.front());
    if (oldest->second >= arrival) return;
    recent_.erase(oldest);
  }
}

}  // namespace aspen::channel
