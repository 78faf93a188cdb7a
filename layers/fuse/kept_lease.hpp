// A lease that is granted at its first use, replaced after it has lapsed, and revoked at the end.
//
// Thread safety: none.
#pragma once

#include "layers/fuse/store.hpp"

namespace layers::fuse {

class KeptLease {
 public:
  KeptLease(Store& store, aspen::Duration ttl) : store_(store), ttl_(ttl) {}
  KeptLease(const KeptLease&) = delete;
  ~KeptLease() {
    if (id_ != 0) static_cast<void>(store_.node.lease_revoke(id_, {.timeout = 1s}).result());
  }

  bool lapsed() const { return !renewal_ || renewal_->done(); }
  // The cluster has said that it does not exist.
  void drop() { renewal_.reset(); }
  uint64_t id() {
    if (lapsed()) {
      id_ = store_.wait(store_.node.lease_grant(ttl_, store_.options())).id;
      renewal_ = store_.node.lease_keep(id_);
    }
    return id_;
  }

 private:
  Store& store_;
  const aspen::Duration ttl_;
  uint64_t id_ = 0;
  std::optional<aspen::Op<>> renewal_;
};

}  // namespace layers::fuse
