#include "core/modules/fitness/commit_hints.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/group/kept_file.h"

namespace aspen::fitness {
namespace {

constexpr const char* kHintsFolder = "hints";
constexpr const char* kHintsFile = "commits";
constexpr DurationNs kSyncsPerSave = 3;  // see write_kept_file

}  // namespace

CommitHints::CommitHints(rt::Executor& executor, module::Disk& disk, raft::LogWriter& journal)
    : executor_(executor), journal_(journal), lane_(disk.open_lane()) {
  const auto load = [&]() -> Result<> {
    ASPEN_TRY(directory_, disk.open_files(kHintsFolder));
    ASPEN_TRY(const Bytes bytes, node::read_kept_file(*directory_, kHintsFile));
    if (bytes.empty() || ASPEN_MUTANT("fitness-forgets-commits")) return {};
    ASPEN_TRY(const Hints saved, codec::decode<Hints>(bytes, "commit hints"));
    for (const Hint& hint : saved.stores) {
      hints_[hint.group] = hint;
      unused_.insert(hint.group);
    }
    return {};
  };
  if (const Result<> loaded = load(); !loaded)
    log(LogLevel::info, "stale reads may wait for a leader: {}", loaded.error().to_string());
}

void CommitHints::recall(std::span<node::Group* const> stores) {
  for (node::Group* store : stores) {
    if (unused_.erase(store->id()) == 0) continue;
    const Hint& hint = hints_.at(store->id());
    if (hint.peer == store->peer()) store->driver().recall_commit(hint.index, hint.term);
  }
}

void CommitHints::save(std::span<node::Group* const> stores,
                       const std::function<bool(raft::GroupId)>& has_log, bool as_probe) {
  if (directory_ == nullptr) return;
  if (saving()) {
    if (as_probe) journal_.note_sync((executor_.now() - began_) / kSyncsPerSave, 0);
    return;
  }
  std::erase_if(hints_, [&](const auto& one) { return !has_log(one.first); });
  std::erase_if(unused_, std::not_fn(has_log));
  for (node::Group* store : stores) {
    const raft::Driver& driver = store->driver();
    if (driver.rewound() || driver.core().config().members.size() < 2) continue;
    const raft::Index index = store->machine().applied();
    const Hint hint{store->id(), store->peer(), index, driver.core().term_at(index).value_or(0)};
    dirty_ |= std::exchange(hints_[hint.group], hint) != hint;
  }
  if (!std::exchange(dirty_, false) && !as_probe) return;
  Hints all;
  for (const auto& [group, hint] : hints_) all.stores.push_back(hint);
  const auto written = std::make_shared<bool>();
  auto write = [directory = directory_.get(), bytes = codec::encode(all), written] {
    *written = node::write_kept_file(*directory, kHintsFile, bytes).has_value();
    if (!*written) std::ignore = directory->remove(kHintsFile);  // an old hint would vouch for an old state
  };
  auto done = [this, as_probe, written, alive = std::weak_ptr(alive_)] {
    if (alive.expired()) return;
    if (as_probe) journal_.note_sync((executor_.now() - began_) / kSyncsPerSave, 0);
    began_ = kNever;
    dirty_ |= !*written;
  };
  if (lane_->submit(std::move(write), std::move(done))) began_ = executor_.now();
}

}  // namespace aspen::fitness
