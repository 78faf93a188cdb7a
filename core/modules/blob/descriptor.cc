#include "core/kv_service/data_member.h"
#include "core/kv_service/replica.h"
#include "core/module/wiring.h"
#include "core/modules/blob/archive.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/blob/catalog.h"
#include "core/modules/blob/pin_step.h"
#include "core/modules/blob/verify.h"
#include "core/modules/channel/channels.h"
#include "core/modules/fitness/fitness.h"
#include "core/modules/rpc/rpc.h"

namespace aspen::blob {
namespace {

constexpr module::AreaRule kAreas[] = {
    // Other clients ask a member (server.h).
    {module::Area::blob,
     module::kOnlyAdmin,
     module::kOnlyAdmin,
     module::every_put<module::OnFullDisk::rewritten>,
     nullptr,
     &kPinStep,
     {charge_entry, false},
     blob_op_version},
    {module::Area::blob_index, module::kOnlyAdmin, module::kOnlyAdmin},
    // Moving blobs out must work on a full disk.
    {.area = module::Area::blob_object,
     .read = module::kOnlyAdmin,
     .write = module::kOnlyAdmin,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .version_of = [](const kv::Op&) { return kv::kClusterVersionRestores; }},
};

constexpr module::Metric kMetrics[] = {
    {"blobs_puts_total", "Blobs that this node put."},
    {"blobs_written_bytes_total", "Bytes of blobs that this node sent to their holders, counted once."},
    {"blobs_read_bytes_total", "Bytes of blobs that this node's programs read."},
    {"blobs_cache_bytes", "Memory of this node's chunk cache."},
    {"blobs_cache_hits_total", "Chunks that this node read from its cache."},
    {"blobs_damaged_chunks_total", "Chunks that this node received and rejected."},
    {"blobs_files", "Copies and shards of blobs on this member, including unfinished ones."},
    {"blobs_used_bytes", "Size of the copies and shards on this member."},
    {"blobs_capacity_bytes", "What the copies on this member may take."},
    {"blobs_served_bytes_total", "Bytes of blobs that this member read from its disk for any node."},
    {"blobs_repaired_chunks_total", "Damaged chunks that this member replaced."},
    {"blobs_fetched_chunks_total", "Chunks that this member fetched for new copies."},
    {"blobs_dropped_copies_total", "Copies that this member deleted because others have enough."},
    {"blobs_collected_total", "Blobs without a pin that this member erased from the catalog."},
    {"blobs_maintenance_failing",
     "Blobs that this member failed to repair, copy or move at its last attempt."},
};

constexpr module::Limit kLimits[] = {
    {"blob_files",
     "blobs on a member",
     "unpin blobs, add members, or raise blobs in ASPEN_LIMITS",
     0,
     "files",
     {},
     files_max},
    {"blob_space", "bytes of blobs on a member", "unpin blobs, add members, or raise `--blob-capacity`"},
    {"blob_pins", "pins of one blob", "remove some; `aspen blob info` lists them"},
};

module::Made make_module(const module::Wiring& wiring) {
  return Blobs::make(wiring.context, wiring.get<mesh::Mesh>(), wiring.get<channel::Channels>(),
                     wiring.get<rpc::Rpc>(), wiring.get<fitness::Fitness>(),
                     wiring.node.options().blob_chunk_bytes, [&node = wiring.node](BytesView name) {
                       return node.replica() != nullptr ? node.replica()->quotas_over(name)
                                                        : node.data_member()->quotas_over(name);
                     });
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "blobs",
                                            .needs = "fitness mesh channels rpc",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .limits = kLimits,
                                            .references = make_blob_references,
                                            .verifier = make_blob_verifier};

}  // namespace aspen::blob
