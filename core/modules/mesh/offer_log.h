// Which offers of a large record changed in which version, so that a peer gets only what it lacks.
//
// Thread safety: none.
#pragma once

#include <list>

#include "core/modules/mesh/record.h"

namespace aspen::mesh {

class OfferLog {
 public:
  // Covers the changes after `version`.
  explicit OfferLog(uint64_t version = 0) : start_(version) {}

  // Forgets the oldest changes beyond `bytes_max`. Requires: versions do not fall.
  void note(uint64_t version, const Offer& offer, size_t bytes_max) {
    changes_.emplace_back(version, offer);
    for (bytes_ += encoded_size_max(offer); bytes_ > bytes_max; changes_.pop_front()) {
      start_ = changes_.front().first;
      bytes_ -= encoded_size_max(changes_.front().second);
    }
  }

  // The offers that were added or removed after `version`; empty if that is too long ago.
  std::optional<std::set<Offer>> since(uint64_t version) const {
    if (version < start_) return std::nullopt;
    std::set<Offer> changed;
    for (auto it = changes_.rbegin(); it != changes_.rend() && it->first > version; ++it)
      changed.insert(it->second);
    if (changed.size() > kOffersMax) return std::nullopt;
    return changed;
  }

 private:
  uint64_t start_;
  std::list<std::pair<uint64_t, Offer>> changes_;
  size_t bytes_ = 0;
};

}  // namespace aspen::mesh
