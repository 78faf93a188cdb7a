// How many more failures the cluster's jobs and queue items can take. Random faults leave them their last
// retry, because any program fails if every attempt is crashed.
#pragma once

namespace aspen::simulation {

class Run;

struct Retries {
  bool scarce = false;  // one has only a few attempts left, or has failed often
  bool last = false;    // one has failed before, and must not fail again
};

// Reads the first page of rows in each store. Queues are taken to allow the default number of attempts.
// Requires: Run::mutex.
Retries survey_retries(Run& run);

}  // namespace aspen::simulation
