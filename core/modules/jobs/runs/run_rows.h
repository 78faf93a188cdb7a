// Reads what an ordered run has in the store.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/system_store.h"
#include "core/modules/jobs/runs/run_log.h"

namespace aspen::jobs {

struct Letter {
  std::string mailbox;
  uint64_t number = 0;
  board::Mail mail = {};
  bool is_request = false;
};

struct StoredRun {
  board::FlowRow flow = {};
  std::optional<board::RunRow> run = {};
  std::vector<board::EntriesRow> log = {};
  std::vector<Letter> letters = {};
  std::set<uint64_t> requests = {};     // the numbers of those that have no answer
  std::set<std::string> children = {};  // unfinished
  std::map<std::string, Value> values = {};
};

// The pages may be of different revisions. It has all unreceived mail up to FlowRow::last_mail, and perhaps
// more.
rt::Task<Result<StoredRun>> read_run(rt::Cx& cx, module::SystemStore& store, board::JobRef job);
// The mail after the number `seen`, in order. Requires: none of it was received.
rt::Task<Result<std::vector<Letter>>> read_mail(rt::Cx& cx, module::SystemStore& store, board::JobRef job,
                                                uint64_t seen, uint64_t last);

}  // namespace aspen::jobs
