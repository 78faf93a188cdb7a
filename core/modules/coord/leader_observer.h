// Follows the leader of an election through a watch of its header row.
//
// It reports the current leader, then each new one. A reader that falls kLeadersBuffered changes behind, or
// behind the store's compaction, skips to newer leaders.
//
// Thread safety: none; the engine thread.
#pragma once

#include <deque>

#include "core/module/mirror.h"
#include "core/modules/coord/locks.h"
#include "core/rt/event.h"

namespace aspen::coord {

Result<Leader> leader_of(const Header& header);

class LeaderObserver {
 public:
  static constexpr size_t kLeadersBuffered = 256;

  LeaderObserver(module::SystemStore& store, std::string name);

  // Reads the current leader. Errors: WRONG_KIND.
  rt::Task<Result<>> read(rt::Cx& cx);
  // After read(); runs until cancelled.
  rt::Task<Result<>> run(rt::Cx& cx);
  // Empty once run() was cancelled.
  rt::Task<Result<std::vector<Leader>>> next(rt::Cx& cx);

 private:
  Result<> report(const kv::Record* row);

  std::string name_;
  module::Mirror header_;
  uint64_t token_ = 0;  // reported last
  std::deque<Leader> unread_;
  std::optional<Result<>> ended_;
  rt::Event ready_;
};

}  // namespace aspen::coord
