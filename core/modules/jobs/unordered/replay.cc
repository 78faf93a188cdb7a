#include "core/modules/jobs/unordered/replay.h"

#include "core/base/mutant.h"
#include "core/base/utf8.h"

namespace aspen::jobs {

std::string Replay::describe(std::string_view key) {
  constexpr size_t kShownBytes = 60;
  if (key.starts_with(board::kVersionMark))
    return "version " + aspen::quoted(key.substr(board::kVersionMark.size()), kShownBytes);
  if (key.starts_with(board::kOpenMark)) key.remove_prefix(board::kOpenMark.size());
  const std::string_view name = key.substr(key.find(' ') + 1);
  if (name == board::kSleepName) return "a sleep";
  if (name == board::kDeadlineName) return "a timeout";
  if (name == board::kContinueName) return "continue_as_new";
  for (const auto& [mark, noun] :
       {std::pair{board::kSignalName, "the wait for signal"},
        std::pair{board::kChildName, "the child of kind"}, std::pair{board::kJoinName, "the wait for child"},
        std::pair{board::kBlobName, "the wait for child"}, std::pair{board::kCallName, "the call"},
        std::pair{board::kSendName, "the sending of signal"},
        std::pair{board::kDeferName, "the deferred compensation"}}) {
    if (name.starts_with(mark))
      return fmt::format("{} {}", noun, aspen::quoted(name.substr(mark.size()), kShownBytes));
  }
  return "step " + aspen::quoted(name, kShownBytes);
}

void Replay::load(std::string key, Value value) {
  if (!key.starts_with(board::kUndoMark) && !key.starts_with(board::kVersionMark) &&
      key != board::kUpgradeKey)
    ahead_.insert(key);
  recorded_.insert_or_assign(std::move(key), std::move(value));
}

// A version is ahead only while no step follows it. So older code cannot take the other side, and the call
// can be removed later.
void Replay::end_loading() {
  const auto steps = std::ranges::count_if(ahead_, [this](const std::string& key) {
    return !key.starts_with(board::kOpenMark) || !ahead_.contains(key.substr(board::kOpenMark.size()));
  });
  for (const auto& [key, before] : recorded_) {
    if (key.starts_with(board::kVersionMark) && before.data >= coord::sortable(static_cast<uint64_t>(steps)))
      ahead_.insert(key);
  }
}

std::string Replay::begin(const std::string& name, board::StepRole role) {
  if (role == board::StepRole::compensation) return undo_key(name);
  ++begun_;
  return fmt::format("{} {}", ++occurrences_[name], name);
}

bool Replay::has_begun(const std::string& key) const {
  return recorded_.contains(key) || recorded_.contains(board::marked(board::kOpenMark, key));
}

std::string Replay::recorded_key(const std::string& key) const {
  if (former_names_.empty() || key.starts_with(board::kUndoMark) || has_begun(key)) return key;
  const size_t name = key.find(' ') + 1;
  const auto former = former_names_.find(key.substr(name));
  if (former == former_names_.end()) return key;
  const std::string old = key.substr(0, name) + former->second;
  return has_begun(old) ? old : key;
}

bool Replay::overtakes(const std::string& key) const {
  return !compensating_ && !ahead_.empty() && !has_begun(recorded_key(key)) &&
         !ASPEN_MUTANT("workflow-ignores-changed-code");
}

StepState Replay::decide(std::string key, board::StepRole role, bool revoked) {
  key = recorded_key(key);
  ahead_.erase(key);
  ahead_.erase(board::marked(board::kOpenMark, key));
  if (const auto found = recorded_.find(key); found != recorded_.end()) {
    Value value = std::exchange(found->second, {});
    if (compensating_ && role == board::StepRole::compensable)
      pending_.push_back({key, value.data, value.json});
    return {std::move(key), false, true, std::move(value.data), value.json};
  }
  if (revoked) return {.stop = true};
  if (compensating_ == (role == board::StepRole::compensation)) {
    running_[key] = role;
    return {std::move(key)};
  }
  // The bound ends a loop that waits for a value.
  if (!compensating_ || ahead_.empty() || ++skipped_ > board::kStepsMax) return {.stop = true};
  return {.key = std::move(key), .recorded = true, .data = "null", .json = true, .skipped = true};
}

std::optional<board::StepRole> Replay::end(const std::string& key) {
  const auto step = running_.extract(key);
  if (!step) return std::nullopt;
  if (step.mapped() == board::StepRole::compensation) recorded_.try_emplace(key);
  return step.mapped();
}

// The answer false needs no record: the steps that are ahead now are so in every replay.
bool Replay::version(const std::string& name, std::optional<Value>& record) {
  ahead_.erase(board::marked(board::kVersionMark, name));
  const bool recorded = recorded_.contains(board::marked(board::kVersionMark, name));
  const auto [known, is_new] = versions_.try_emplace(name, recorded || (ahead_.empty() && !compensating_));
  if (is_new && known->second && !recorded) record = Value{coord::sortable(begun_)};
  return known->second;
}

std::vector<std::string> Replay::leave_open() {
  std::vector<std::string> keys;
  for (const auto& [key, role] : running_) {
    std::string open = board::marked(board::kOpenMark, key);
    if (!compensating_ && recorded_.try_emplace(open).second) keys.push_back(std::move(open));
  }
  return keys;
}

}  // namespace aspen::jobs
