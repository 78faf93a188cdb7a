// What the cluster's health knows about a repository: its last good backup, its schedule, and how far back
// its backups reach. The cluster deletes no outside object that those backups may name. A second report,
// NAME/blobs, has only that hold, so that it outlasts the retirement of the first.
#pragma once

#include "layers/offsite/repository.hpp"

namespace offsite {

class Report {
 public:
  // Without a period, the repository's schedule stays as it is.
  Report(aspen::Node node, const Location& location, std::optional<aspen::Duration> period);

  // Records the schedule in a new recipe. Requires: an update.
  void stamp(Recipe& recipe, int64_t start_ms) const;
  // Reports what the repository holds now. False if the cluster has not stored the report.
  bool update(const Repository& repository);
  // Before the first update it uses another name, so that it does not erase the times of an earlier report.
  void failed(const string& reason);
  // Takes effect with the next update.
  void succeeded() { report_.problem.clear(); }

 private:
  // The lost repository's report keeps this problem, because later successes have the new repository's name.
  void report_loss(const string& place);
  bool send();

  const aspen::Node node_;
  const string first_name_;
  const bool sets_period_;
  aspen::Duration period_;
  std::vector<int64_t> starts_ms_;
  string name_ = first_name_;
  aspen::HealthReportOptions report_;
  bool warned_ = false;
};

}  // namespace offsite
