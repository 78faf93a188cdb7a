#include "core/modules/daemon/history.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/crc32c.h"

namespace aspen::daemon {
namespace {

// At most, when encoded.
constexpr size_t kOutcomeBytes = 24;
constexpr size_t kOutputBytes = 10;

}  // namespace

Outcome outcome_of(const Result<Bytes>& result, const std::vector<Effect>& effects) {
  // The text of an error has line numbers, which may change.
  if (!result) return {.kind = Outcome::Kind::raised};
  Outcome outcome{.reply = crc32c(*result)};
  for (const Effect& effect : effects) {
    codec::Encoder head;
    head("kind", effect.kind);
    head("name", effect.name);
    if (is_output(effect))
      outcome.outputs.push_back((uint64_t{crc32c(head.out.view())} << 32U) | crc32c(effect.data));
    head("delay", effect.delay);
    head("period", effect.period);
    head("size", effect.data.size());
    outcome.effects = crc32c(effect.data, crc32c(head.out.view(), outcome.effects));
  }
  return outcome;
}

Difference compare(const Outcome& first, const Outcome& again) {
  using enum Outcome::Kind;
  if (first.kind == returned && again.kind == raised) return Difference::raises;
  if (first.kind == raised && again.kind == returned) return Difference::stopped_raising;
  if (first.kind != again.kind || first.effects != again.effects) return Difference::effects;
  return first.reply != again.reply ? Difference::reply : Difference::none;
}

const char* to_string(Difference difference) {
  constexpr std::array kTexts{"did the same", "gave another reply", "had other outputs or timers",
                              "no longer raised", "raised"};
  return kTexts.at(std::to_underlying(difference));
}

std::map<uint64_t, size_t> match_outputs(const Outcome& first, const Outcome& again) {
  std::map<uint64_t, size_t> pairs;
  std::vector<bool> paired(again.outputs.size());
  for (const unsigned ignored_bits : {0U, 32U}) {
    std::multimap<uint64_t, uint64_t> numbers;
    for (uint64_t sequence = first.sequence_before(); const uint64_t output : first.outputs) {
      if (!pairs.contains(++sequence)) numbers.emplace(output >> ignored_bits, sequence);
    }
    for (size_t index = 0; index < again.outputs.size(); ++index) {
      const uint64_t output = again.outputs[index] >> ignored_bits;
      const auto found = numbers.lower_bound(output);
      if (paired[index] || found == numbers.end() || found->first != output) continue;
      pairs.emplace(numbers.extract(found).mapped(), index);
      paired[index] = true;
    }
  }
  return pairs;
}

void History::expect(Outcomes stored, uint64_t processed) {
  for (uint64_t position = stored.first; Outcome & outcome : stored.outcomes) {
    known_ = std::max(known_, position);
    if (position > processed) expected_.insert_or_assign(position, std::move(outcome));
    ++position;
  }
}

std::optional<Outcome> History::take(uint64_t position) {
  auto found = expected_.extract(position);
  return found ? std::optional(std::move(found.mapped())) : std::nullopt;
}

void History::add(uint64_t position, Outcome outcome, TimeNs store_by) {
  ASPEN_TEST_ASSERT(unstored_.empty() || unstored_.back().first < position);
  unstored_.emplace_back(position, std::move(outcome));
  due_ = std::min(due_, store_by);
}

Outcomes History::seal() {
  ASPEN_TEST_ASSERT(sealed_ == 0);  // one write at a time
  Outcomes row{.first = unstored_.empty() ? 0 : unstored_.front().first};
  for (size_t bytes = 0; const auto& [position, outcome] : unstored_) {
    if (bytes >= lab_limit("daemon-outcome-row", kOutcomeRowBytes, 2 * kOutcomeBytes) ||
        position != row.first + sealed_)
      break;
    bytes += kOutcomeBytes + (kOutputBytes * outcome.outputs.size());
    row.outcomes.push_back(outcome);
    ++sealed_;
  }
  if (sealed_ == unstored_.size()) due_ = kNever;
  return row;
}

void History::commit() {
  for (; sealed_ > 0; --sealed_) unstored_.pop_front();
}

uint64_t History::stored_position() const {
  return unstored_.empty() ? UINT64_MAX : unstored_.front().first - 1;
}

uint64_t History::stored_sequence() const {
  return unstored_.empty() ? UINT64_MAX : unstored_.front().second.sequence_before();
}

}  // namespace aspen::daemon
