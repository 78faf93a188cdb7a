// Gives each attempt a checkout that no step has touched. Writing thousands of files takes longer than a
// short step, so an idle runner writes a spare checkout of the last commit, and the next attempt applies only
// the difference.
//
// Thread safety: full.
#pragma once

#include "layers/ci/folder.hpp"
#include "layers/ci/run.hpp"

namespace ci {

class Checkouts {
 public:
  Checkouts(aspen::Node node, string directory) : node_(std::move(node)), directory_(std::move(directory)) {}

  // A folder whose `work` holds the run's commit.
  std::unique_ptr<Folder> take(const Run& run, const std::stop_token& stop);
  // The same with a .git of its own, which has the commit's history and the tags in that history.
  std::unique_ptr<Folder> take_with_history(const Run& run, const std::stop_token& stop) const;
  bool lacks_a_spare() const;
  void make_spare(const std::stop_token& stop);

 private:
  struct Spare {
    Run run;
    std::unique_ptr<Folder> folder;  // null until it is made
  };

  std::unique_ptr<Folder> written(std::unique_ptr<Folder> folder, const Run& run,
                                  const std::stop_token& stop) const;

  const aspen::Node node_;
  const string directory_;
  mutable std::mutex mutex_;
  std::deque<Spare> spares_;  // one for each of the latest repositories, newest first
};

}  // namespace ci
