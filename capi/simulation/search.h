// Decides which runs a test gets, and reports on them.
//
// The seeds run in order, the first one twice to see whether the program replays. After a failure, chunks of
// its random faults are left out for as long as it still fails alike (after Zeller and Hildebrandt,
// "Simplifying and isolating failure-inducing input", 2002). The smallest failing run is then repeated.
//
// Thread safety: none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "capi/simulation/timeline.h"
#include "core/base/error.h"

namespace aspen::simulation {

struct Trial {
  uint64_t seed = 1;
  std::optional<std::vector<uint32_t>> faults = {};  // only these random faults, sorted
};

struct Outcome {
  std::string failure;  // empty: it passed
  std::string trace;
  std::vector<uint32_t> faults;
  DurationNs busy = 0;
  Timeline timeline;
};

// As in aspen_sim_options_t, with the defaults filled in.
struct SearchOptions {
  std::string name;
  std::string seeds;
  std::string command;
  std::string timelines;
  bool unordered = false;
};

class Search {
 public:
  // Errors: INVALID_ARGUMENT.
  static Result<Search> make(SearchOptions options);

  // Nothing after the last run.
  const std::optional<Trial>& trial() const { return trial_; }
  void record(Outcome outcome);
  const std::string& report() const { return report_; }

 private:
  enum class Phase : uint8_t { seeds, repeat, shrink, confirm };

  void after_seed(Outcome outcome);
  void shrink();
  void finish(const std::string& remark);
  std::string write_timeline(const std::string& command) const;

  SearchOptions options_;
  uint64_t first_seed_ = 0;
  uint64_t last_seed_ = 0;
  Phase phase_ = Phase::seeds;
  std::optional<Trial> trial_;
  Trial kept_trial_;  // the first run, or the smallest that failed
  Outcome kept_;
  size_t faults_at_first_ = 0;
  size_t chunk_ = 0;  // how many faults the trial leaves out, and from where
  size_t from_ = 0;
  size_t shrink_runs_ = 0;
  DurationNs shrink_busy_ = 0;
  std::string report_;
};

}  // namespace aspen::simulation
