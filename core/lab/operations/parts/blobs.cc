// An item is a pinned blob, and every third one has an erasure code. Every pin in the catalog, whoever made
// it, must have its bytes.
#include "core/modules/blob/blobs.h"

#include "core/lab/operations/part.h"
#include "core/modules/blob/digest.h"

namespace aspen::lab::operations {
namespace {

constexpr BytesView kItemPins = "item/";

constexpr const char* kItemCode = "2+1";
constexpr size_t kItemShards = 3;
constexpr size_t kCodedCopies = 2;  // while there are too few members for the shards

bool is_coded(Item item) {
  return item % 3 == 0;
}

std::string item_pin(Item item) {
  return fmt::format("{}{}", kItemPins, item);
}

Bytes item_blob(Item item) {
  return blob_content(item_pin(item), item % 8 == 0 ? 5000 : 100);
}

rt::Task<Result<>> add_blob(rt::Cx& cx, Visit at, Item item) {
  Applied applied = Applied::NO;
  if (is_coded(item)) {
    const blob::PutOptions coded{.pin = item_pin(item), .code = kItemCode};
    Result<blob::Info> put = co_await module_at<blob::Blobs>(at).put(cx, item_blob(item), coded);
    if (put) co_return Result<>();
    // A cluster with too few members refuses the code.
    if (at.dead() || put.error().code != Code::INVALID_ARGUMENT) co_return forward_error(std::move(put));
    applied = put.error().applied;  // a member may have gone after the copies were stored
  }
  const blob::PutOptions options{.replicas = blob_replicas_of(*at.world), .pin = item_pin(item)};
  Result<blob::Info> put = co_await module_at<blob::Blobs>(at).put(cx, item_blob(item), options);
  if (put) co_return Result<>();
  put.error().applied = std::max(put.error().applied, applied);
  co_return forward_error(std::move(put));
}

rt::Task<Result<>> remove_blob(rt::Cx& cx, Visit at, Item item) {
  auto& blobs = module_at<blob::Blobs>(at);
  ASPEN_CO_CHECK(co_await blobs.unpin(cx, blob_digest(item_blob(item)), item_pin(item)));
  if (at.random.chance(0.3)) std::ignore = co_await blobs.collect(cx, 0);
  co_return Result<>();
}

rt::Task<Result<Items>> audit_blobs(rt::Cx& cx, Visit at) {
  auto& blobs = module_at<blob::Blobs>(at);
  Items items;
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<blob::Info> page, co_await blobs.list(cx, after));
    if (page.empty()) co_return items;
    after = page.back().digest;
    for (const blob::Info& info : page) {
      if (info.pins.empty()) continue;
      ASPEN_CO_TRY(const Bytes bytes, co_await blobs.get(cx, info.digest, 0, 0));
      // Without the marks of a store and of a hold.
      if (bytes != blob_content(info.pins[0].substr(0, info.pins[0].find('@')), info.size))
        co_return fail(Code::INTERNAL, "the blob with pin {} has other bytes", info.pins[0]);
      if (info.pins[0].starts_with(kItemPins))
        items.push_back(std::stoull(info.pins[0].substr(kItemPins.size())));
    }
  }
}

rt::Task<Result<>> check_blob_copies(rt::Cx&, Visit at, Cluster& cluster, Items items) {
  std::map<std::string, size_t> copies;
  for (size_t i = 0; i < cluster.size(); ++i) {
    for (const auto& [name, bytes] : cluster.member(i).disk().files_in("node/blobs")) ++copies[name];
  }
  for (const Item item : items) {
    const std::string digest = blob_digest(item_blob(item));
    size_t shards = 0;
    for (size_t i = 0; i < kItemShards; ++i)
      shards += copies.contains(fmt::format("{}.{}.{}", digest, kItemCode, i));
    if (shards == kItemShards) continue;
    const size_t wanted = std::min<size_t>(replicas_of(*at.world), is_coded(item) ? kCodedCopies : SIZE_MAX);
    if (copies[digest] < std::min(wanted, cluster.size()))
      co_return fail(Code::INTERNAL, "blob {} has {} copies and {} shards on {} members", digest,
                     copies[digest], shards, cluster.size());
  }
  co_return Result<>();
}

}  // namespace

const Part kBlobsPart{.name = "blobs",
                      .add = add_blob,
                      .remove = remove_blob,
                      .audit = audit_blobs,
                      .check_copies = check_blob_copies,
                      .needs_three_members = is_coded};

Bytes blob_content(const std::string& name, size_t size) {
  Bytes bytes(size, '\0');
  Random(0).fork(name).fill(bytes.data(), size);
  return bytes;
}

std::string blob_digest(BytesView content) {
  blob::Hasher hasher;
  hasher.add(content);
  return hasher.digest();
}

}  // namespace aspen::lab::operations
