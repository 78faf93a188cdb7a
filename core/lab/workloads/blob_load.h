// Nodes put, read, unpin and collect blobs while members fail, fill up and lose power all at once. One member
// also has its files damaged or deleted.
//
// Oracles:
//   "right bytes"      a digest is that of the bytes, and every read returns exactly the bytes of its range
//   "no blob lost"     a blob with an acknowledged pin always exists, and every member can read it in the end
//   "blobs replicate"  after the faults end, each such blob gets all of its copies
#pragma once

#include "core/lab/workloads/load.h"
#include "core/lab/workloads/visit.h"
#include "core/modules/blob/blobs.h"

namespace aspen::lab {

inline constexpr size_t kLabBlobChunkBytes = 512;

void damage_blobs(World& world, Cluster& cluster, Random& random);

class BlobLoad final : public Load {
 public:
  BlobLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}
  void visit(Random& random) override;
  void stop() override { stopped_ = true; }
  void finish() override;

 private:
  // Its pin is named by its index.
  struct Put {
    Bytes data;
    std::string digest;
    bool kept = false;  // acknowledged, and no unpin has begun
  };

  rt::Task<Result<>> put(rt::Cx& cx, Visit at);
  rt::Task<Result<>> read(rt::Cx& cx, Visit at);
  rt::Task<Result<>> release(rt::Cx& cx, Visit at);
  rt::Task<Result<>> configure(rt::Cx& cx, Visit at);
  rt::Task<Result<>> audit(rt::Cx& cx, Visit at);

  World& world_;
  Cluster& cluster_;
  std::deque<Put> puts_;
  bool stopped_ = false;
  size_t audited_ = 0;
};

}  // namespace aspen::lab
