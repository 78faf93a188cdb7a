// The last messages of each channel whose policy retains some. Sans-I/O.
//
// Invariants: the channels of one policy hold at most kRetainedBytesMax together; the ticket that holds
// most loses its oldest.
// Thread safety: none.
#pragma once

#include <functional>
#include <list>

#include "core/base/share.h"
#include "core/modules/channel/policy.h"

namespace aspen::channel {

class Retained {
 public:
  explicit Retained(const PolicyTable& policies) : policies_(policies) {}

  void add(Message message, Share share = kMembersShare);
  void on_policies_changed();
  // The newest kRetainedBytesMax of the allowed channels that match, oldest first.
  std::vector<Message> find(std::string_view pattern,
                            const std::function<bool(const std::string&)>& allowed) const;
  size_t size() const { return messages_.size(); }

 private:
  struct Pool {
    std::set<std::pair<Share, uint64_t>> arrivals;
    ShareCounts bytes;
  };
  struct Kept {
    Message message;
    Share share;
  };

  void evict(Pool& pool, uint64_t arrival);

  const PolicyTable& policies_;
  std::map<uint64_t, Kept> messages_;  // by arrival
  std::map<std::string, std::list<uint64_t>, std::less<>> channels_;
  std::map<std::string, Pool> pools_;  // by policy
  uint64_t arrivals_ = 0;
};

}  // namespace aspen::channel
