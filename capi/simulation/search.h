// Decides which runs a test gets, and reports on them.
//
// The seeds run in order, the first one twice to see whether the program replays. After a failure, chunks of
// its random faults are left out for as long as it still fails alike (after Zeller and Hildebrandt,
// "Simplifying and isolating failure-inducing input", 2002). The smallest failing run is then repeated.
// An exhaustive search has one seed, and gets its runs from an Explorer.
//
// Thread safety: none.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "capi/simulation/explorer.h"
#include "capi/simulation/timeline.h"
#include "core/base/error.h"

namespace aspen::simulation {

struct Trial {
  uint64_t seed = 1;
  std::optional<std::vector<uint32_t>> faults = {};  // only these random faults, sorted
  bool varies = true;                                // it has delays, thread switches and aimed faults
  std::optional<Plan> plan = {};                     // of the exhaustive search
};

struct Outcome {
  std::string failure;  // empty: it passed
  std::string trace;
  std::vector<uint32_t> faults;
  DurationNs busy = 0;
  Timeline timeline;
  std::vector<Step> steps;
  bool faults_refused = false;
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
  const std::string& summary() const { return summary_; }

 private:
  enum class Phase : uint8_t { seeds, orders, repeat, shrink, confirm };

  // These take what they understand from the front of the seeds.
  bool parse_seeds(std::string_view& text, Trial& trial);
  bool parse_search(std::string_view& text, bool reduces);
  void after_seed(Outcome outcome);
  void after_order(Outcome outcome);
  std::string replay_seeds() const;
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
  std::optional<Explorer> explorer_;  // none in the replay of one order
  std::string report_;
  std::string summary_;
};

}  // namespace aspen::simulation
