#include "core/lab/operations/disk_step.h"

#include "core/modules/blob/blobs.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/store/reserve.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kFullDisk = "a full disk";
constexpr const char* kFiller = "filler";  // the log's name, and the start of pins
constexpr size_t kFillerBlobBytes = 64u << 10;
// The engine's limit on a Raft log's bytes is not scaled with the disk. Larger records would let this log's
// entries alone outgrow the reserve.
constexpr size_t kFillerRecordBytes = 1u << 10;
constexpr size_t kProbeWrites = 16;
constexpr size_t kProbeBytes = 1u << 10;

// On every member, so that all disks fill alike.
rt::Task<Result<>> put_filler(rt::Cx& cx, Visit at, uint32_t replicas) {
  const blob::PutOptions options{.replicas = replicas, .pin = fmt::format("{}/{}", kFiller, at.world->now())};
  ASPEN_CO_CHECK(
      co_await module_at<blob::Blobs>(at).put(cx, blob_content(options.pin, kFillerBlobBytes), options));
  co_return Result<>();
}

rt::Task<Result<>> append_filler(rt::Cx& cx, Visit at) {
  ASPEN_CO_CHECK(
      co_await module_at<eventlog::EventLogs>(at).append(kFiller, {Bytes(kFillerRecordBytes, 'f')}, {})(cx));
  co_return Result<>();
}

bool says_full(const Error& error) {
  return error.message.contains("disk is full") || error.message.contains("disk is nearly full");
}

// Succeeds once both a put and an append have been told that the disk is full.
rt::Task<Result<>> fill(rt::Cx& cx, Visit at, uint32_t replicas) {
  ASPEN_CO_CHECK(co_await module_at<eventlog::EventLogs>(at).configure(cx, kFiller, {.replicas = replicas}));
  for (;;) {
    const Result<> put = co_await put_filler(cx, at, replicas);
    const Result<> appended = co_await append_filler(cx, at);
    for (const Result<>& done : {put, appended}) {
      if (!done && !says_full(done.error())) co_return done;
    }
    if (!put && !appended) co_return Result<>();
  }
}

rt::Task<Result<>> use_store(rt::Cx& cx, Visit at) {
  for (size_t i = 0; i < kProbeWrites; ++i)
    ASPEN_CO_CHECK(co_await put_key(cx, at, "~probe", Bytes(kProbeBytes, 'p')));
  co_return co_await put_key(cx, at, "~probe", "");
}

rt::Task<Result<>> free_log(rt::Cx& cx, Visit at) {
  auto& logs = module_at<eventlog::EventLogs>(at);
  const Result<eventlog::Info> info = co_await logs.info(cx, kFiller);
  if (!info) co_return info.error().code == Code::NOT_FOUND ? Result<>() : std::unexpected(info.error());
  ASPEN_CO_CHECK(co_await logs.trim(cx, kFiller, info->end / 2));
  co_return co_await logs.erase(cx, kFiller);
}

rt::Task<Result<>> free_blobs(rt::Cx& cx, Visit at) {
  auto& blobs = module_at<blob::Blobs>(at);
  for (std::string after;;) {
    ASPEN_CO_TRY(const std::vector<blob::Info> page, co_await blobs.list(cx, after));
    if (page.empty()) break;
    after = page.back().digest;
    for (const blob::Info& info : page) {
      if (!info.pins.empty() && info.pins[0].starts_with(kFiller))
        ASPEN_CO_CHECK(co_await blobs.unpin(cx, info.digest, info.pins[0]));
    }
  }
  ASPEN_CO_CHECK(co_await blobs.collect(cx, 0));
  co_return Result<>();
}

// The lab's store needs far less than the real one, so its writes alone would not miss the reserve.
bool check_reserves(Console& console) {
  for (size_t i = 0; i < console.cluster.size(); ++i) {
    Machine& machine = console.cluster.member(i);
    const uint64_t free = machine.disk().bytes_free() * kDiskScale;
    const uint64_t reserve = store::reserve_bytes(machine.disk().capacity * kDiskScale);
    const std::string text = fmt::format("member {} has {} MiB free, and the store's reserve is {} MiB",
                                         machine.index(), free >> 20, reserve >> 20);
    console.world.note(machine.index(), "operator", "{}", text);
    if (free < reserve / 4) console.world.violate(kFullDisk, text);
  }
  return !console.world.violation();
}

}  // namespace

bool fill_and_free(Console& console) {
  const auto replicas = static_cast<uint32_t>(std::min<size_t>(console.cluster.size(), blob::kReplicasMax));
  const auto fill_all = [replicas](rt::Cx& cx, Visit at) { return fill(cx, at, replicas); };
  console.begin_faults();
  if (!console.insist(kFullDisk, "fill", fill_all)) return false;
  // What was refused so far may have met other files.
  console.await_calm();
  if (!console.insist(kFullDisk, "fill", fill_all) || !check_reserves(console) ||
      !console.insist(kFullDisk, "write keys", use_store))
    return false;
  console.begin_faults();
  std::array frees{free_log, free_blobs};
  if (console.random.chance(0.5)) std::ranges::reverse(frees);
  const auto write_again = [replicas](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    // A member whose clock was behind may have put off a collection.
    ASPEN_CO_CHECK(co_await module_at<blob::Blobs>(at).collect(cx, 0));
    ASPEN_CO_CHECK(co_await put_filler(cx, at, replicas));
    ASPEN_CO_CHECK(co_await append_filler(cx, at));
    ASPEN_CO_CHECK(co_await free_blobs(cx, at));
    co_return co_await free_log(cx, at);
  };
  return console.insist(kFullDisk, "free", frees[0]) && console.insist(kFullDisk, "free", frees[1]) &&
         console.insist(kFullDisk, "write again", write_again);
}

}  // namespace aspen::lab::operations
