// A member's end of the blob subprotocol. It checks every request against the caller's ticket.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/admission.h"
#include "core/modules/blob/collector.h"
#include "core/modules/blob/keeper.h"

namespace aspen::blob {

class Server {
 public:
  Server(Parts& parts, Keeper& keeper, Collector& collector, QuotasOver quotas_over)
      : parts_(parts), keeper_(keeper), collector_(collector), admission_(parts, std::move(quotas_over)) {}
  void accept(net::Stream& stream);
  void set_upload_idle(DurationNs time) { upload_idle_ = time; }

 private:
  struct Call {
    std::shared_ptr<Pipe> pipe;
    crypto::Membership who;
    uint32_t version;  // of the subprotocol
  };
  rt::Task<Result<>> serve(rt::Cx& cx, Call call);
  rt::Task<Result<>> dispatch(rt::Cx& cx, const Call& call);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const Lookup& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const Read& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const Upload& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const ListBlobs& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const SetPin& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const Collect& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const LinkOutside& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const Tend& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const ReadShard& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const CheckCode& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const Convert& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const MoveOutside& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const HoldShard& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const DropCopy& request);
  rt::Task<Result<>> answer(rt::Cx& cx, const Call& call, const ListDomains& request);
  // Sends a range of `file`, which is the blob's copy or a shard.
  rt::Task<Result<>> send_range(rt::Cx& cx, const Call& call, Read range, std::string file);
  // For a caller of a release without erasure codes. Errors: NOT_FOUND unless the blob has a code.
  rt::Task<Result<Bytes>> read_coded(rt::Cx& cx, Read range);
  rt::Task<Result<>> receive(rt::Cx& cx, const Call& call, Upload request, Admission::Upload& upload);
  // Errors: QUOTA_EXCEEDED, unless collecting the caller's unpinned blobs makes room.
  rt::Task<Result<>> make_room(rt::Cx& cx, const Call& call, const std::string& pin);
  rt::Task<Result<Freed>> collect(rt::Cx& cx, const Call& call, DurationNs grace, bool only_own);
  rt::Task<Result<Entry>> readable(rt::Cx& cx, const Call& call, std::string digest);
  // As the caller may see it, and without holders that have been removed from the cluster.
  Entry shown(const Call& call, Entry entry);

  Parts& parts_;
  Keeper& keeper_;
  Collector& collector_;
  Admission admission_;
  rt::Window reading_{parts_.context.executor, "reads of blob files", {.count = kAsksMax}};
  DurationNs upload_idle_ = kUploadIdleTime;
};

}  // namespace aspen::blob
