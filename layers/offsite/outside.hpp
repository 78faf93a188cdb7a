// The objects of the blobs that were moved to outside storage. A backup only names those.
#pragma once

#include "layers/offsite/formats.hpp"

namespace offsite {

// Gives the pinned ones to `take`, page by page. A page may be empty.
void list_moved_blobs(const aspen::Node& node, const Stop& stop,
                      const std::function<void(const MovedBlobs&)>& take);

// Asks the cluster's outside stores for the size of each object. It warns of the first lost ones.
class OutsideCheck {
 public:
  // `patience` is for one object. `on_object` is called before each, from any thread.
  OutsideCheck(
      aspen::Node node, Stop stop, aspen::Duration patience, std::function<void()> on_object = [] {})
      : node_(std::move(node)),
        stop_(std::move(stop)),
        patience_(patience),
        on_object_(std::move(on_object)) {}

  void add(const MovedBlobs& blobs);

  uint64_t blobs() const { return blobs_; }
  // Blobs with an object that is missing or has the wrong size.
  uint64_t lost() const { return lost_; }
  // Why some were not checked, with the remedy; empty if all were.
  const string& obstacle() const { return obstacle_; }

 private:
  Json size_of(const string& object) const;
  // Empty if there is none.
  string fault_of(const string& location, uint64_t bytes) const;

  const aspen::Node node_;
  const Stop stop_;
  const aspen::Duration patience_;
  const std::function<void()> on_object_;
  uint64_t blobs_ = 0;
  std::atomic<uint64_t> lost_ = 0;
  string obstacle_;
};

}  // namespace offsite
