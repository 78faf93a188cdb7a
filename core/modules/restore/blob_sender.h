// Puts the blobs of a backup into the running cluster, each in the form that it had.
//
// Memory: kSmallPutsMax chunks. Thread safety: none; the engine thread.
#pragma once

#include "core/module/wiring.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/restore/source.h"

namespace aspen::restore {

struct WantedPin {
  std::string name;
  DurationNs ttl = 0;
};
// By digest. Each has a pin.
using WantedBlobs = std::map<std::string, std::vector<WantedPin>>;

class BlobSender {
 public:
  BlobSender(const module::Context& context, module::Host& node, Source& source, WantedBlobs wanted)
      : context_(context), node_(node), source_(source), left_(std::move(wanted)) {}
  ~BlobSender() { blobs_.close_writer(writer_); }
  BlobSender(const BlobSender&) = delete;

  // Only pins those that the members still hold.
  rt::Task<Result<>> pin_present(rt::Cx& cx);
  // Those whose bytes are in the backup.
  rt::Task<Result<>> put_saved(rt::Cx& cx);
  // Those that the backup only links to.
  rt::Task<Result<>> put_linked(rt::Cx& cx);
  const WantedBlobs& left() const { return left_; }

 private:
  blob::PutOptions options_of(const std::string& digest) const;
  // Of a blob with several chunks.
  rt::Task<Result<>> write(rt::Cx& cx, const blob::Entry& entry, uint64_t offset, Bytes chunk);
  rt::Task<Result<>> put_small(rt::Cx& cx);
  rt::Task<Result<>> finish(rt::Cx& cx, std::string digest, Result<blob::Info> stored);

  const module::Context& context_;
  module::Host& node_;
  blob::Blobs& blobs_ = node_.modules().get<blob::Blobs>();
  Source& source_;
  WantedBlobs left_;
  std::map<std::string, Bytes> small_;  // that are put together
  uint64_t writer_ = 0;
};

}  // namespace aspen::restore
