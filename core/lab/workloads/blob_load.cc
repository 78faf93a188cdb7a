#include "core/lab/workloads/blob_load.h"

#include "core/modules/blob/digest.h"

namespace aspen::lab {
namespace {

constexpr const char* kBlobFolder = "node/blobs";
constexpr DurationNs kBlobQuietTime = 6 * kSecond;  // longer than any visit
constexpr DurationNs kBlobRepairTime = 180 * kSecond;

blob::Blobs& blobs_of(const Visit& at) {
  return at.engine->modules().get<blob::Blobs>();
}

rt::Task<Result<blob::Info>> put_in_parts(rt::Cx& cx, Visit at, Bytes data, blob::PutOptions options) {
  blob::Blobs& blobs = blobs_of(at);
  ASPEN_CO_TRY(const uint64_t writer, co_await blobs.create(cx, options));
  Result<> written;
  for (size_t offset = 0, size = 0; written && offset < data.size(); offset += size) {
    size = 1 + at.random.below(3 * kLabBlobChunkBytes);
    written = co_await blobs.write(writer, data.substr(offset, size))(cx);
  }
  Result<blob::Info> info = co_await blobs.finish(writer)(cx);
  blobs.close_writer(writer);
  co_return info;
}

// Disk::flip_bit spares a file's last sync, which here is the whole file.
Result<> flip_blob_bit(Disk& disk, Random& random) {
  if (!disk.mounted()) return {};
  ASPEN_TRY(const auto directory, disk.look()->open_directory(kBlobFolder));
  ASPEN_TRY(std::vector<std::string> names, directory->list());
  std::erase_if(names, [](const std::string& name) { return !blob::is_digest(name); });
  if (names.empty()) return {};
  ASPEN_TRY(const auto file, directory->open(names[random.below(names.size())]));
  ASPEN_TRY(const uint64_t size, file->size());
  if (size == 0) return {};
  const uint64_t offset = random.below(size);
  Bytes byte(1, 0);
  ASPEN_CHECK(file->read(offset, byte));
  byte[0] = static_cast<char>(byte[0] ^ (1 << random.below(8)));
  return file->write_synced(offset, byte);
}

}  // namespace

void damage_blobs(World& world, Cluster& cluster, Random& random) {
  const size_t victim = world.seed() % cluster.size();
  Disk& disk = cluster.member(victim).disk();
  if (random.chance(0.2)) (void)flip_blob_bit(disk, random);
  if (random.chance(0.01)) {
    for (size_t i = 0; i < cluster.size(); ++i) cluster.crash(i, DiskCrash::power_cut);
  } else if (random.chance(0.005)) {
    cluster.crash(victim, DiskCrash::power_cut);
    if (disk.mounted()) disk.crash(DiskCrash::process_kill);
    (void)disk.mount()->remove(kBlobFolder);
    disk.crash(DiskCrash::process_kill);
  }
}

void BlobLoad::visit(Random& random) {
  lab::visit(world_, cluster_, random, "blob user", [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    constexpr std::array kActs{&BlobLoad::put,  &BlobLoad::put,     &BlobLoad::read,     &BlobLoad::read,
                               &BlobLoad::read, &BlobLoad::release, &BlobLoad::configure};
    const auto act = puts_.empty() ? &BlobLoad::put : kActs.at(at.random.below(kActs.size()));
    const Result<> done = co_await (this->*act)(cx, at);
    if (done || at.dead() || is_circumstance(done.error())) co_return done;
    constexpr std::array kExpected{Code::NOT_FOUND, Code::QUOTA_EXCEEDED, Code::UNSUPPORTED};
    if (std::ranges::count(kExpected, done.error().code) == 0)
      world_.violate("no blob lost", done.error().to_string());
    co_return done;
  });
}

rt::Task<Result<>> BlobLoad::put(rt::Cx& cx, Visit at) {
  Bytes data(at.random.chance(0.1) ? at.random.below(3) * kLabBlobChunkBytes
                                   : at.random.below(12 * kLabBlobChunkBytes),
             0);
  for (char& byte : data) byte = static_cast<char>(at.random.next());
  if (!puts_.empty() && at.random.chance(0.25)) data = puts_[at.random.below(puts_.size())].data;
  blob::Hasher hasher;
  hasher.add(data);
  const blob::PutOptions options{.pin = std::to_string(puts_.size())};
  Put& made = puts_.emplace_back(data, hasher.digest());
  auto putting =
      at.random.chance(0.5) ? blobs_of(at).put(cx, data, options) : put_in_parts(cx, at, data, options);
  ASPEN_CO_TRY(const blob::Info info, co_await std::move(putting));
  if (at.dead()) co_return Result<>();
  if (info.digest != made.digest) world_.violate("right bytes", "a put returned the digest " + info.digest);
  made.kept = true;
  co_return Result<>();
}

rt::Task<Result<>> BlobLoad::read(rt::Cx& cx, Visit at) {
  // The first few are read often enough to move.
  const Put& made =
      puts_[at.random.below(at.random.chance(0.5) ? puts_.size() : std::min<size_t>(puts_.size(), 2))];
  const bool kept = made.kept;
  const bool whole = at.random.chance(0.7);
  const size_t offset = whole ? 0 : at.random.below(made.data.size() + 1);
  const size_t length = whole ? made.data.size() + 1 : 1 + at.random.below(made.data.size() + 1);
  Result<Bytes> bytes = co_await blobs_of(at).get(cx, made.digest, offset, length);
  if (at.dead()) co_return Result<>();
  if (bytes && *bytes != made.data.substr(offset, length))
    world_.violate("right bytes", fmt::format("a read of blob {} returned other bytes", made.digest));
  if (bytes) co_return Result<>();
  if (kept && made.kept && bytes.error().code == Code::NOT_FOUND)
    world_.violate("no blob lost", bytes.error().to_string());
  co_return forward_error(std::move(bytes));
}

rt::Task<Result<>> BlobLoad::release(rt::Cx& cx, Visit at) {
  const size_t index = at.random.below(puts_.size());
  if (std::exchange(puts_[index].kept, false))
    ASPEN_CO_CHECK(co_await blobs_of(at).unpin(cx, puts_[index].digest, std::to_string(index)));
  ASPEN_CO_CHECK(co_await blobs_of(at).collect(cx, 0));
  co_return Result<>();
}

rt::Task<Result<>> BlobLoad::configure(rt::Cx& cx, Visit at) {
  return blobs_of(at).configure(cx, {.capacity_bytes = at.random.chance(0.3) ? 20'000 : UINT64_MAX,
                                     .cache_bytes = 1 + at.random.below(8000),
                                     .repair_after = at.random.between(100, 2000) * kMillisecond});
}

rt::Task<Result<>> BlobLoad::audit(rt::Cx& cx, Visit at) {
  blob::Blobs& blobs = blobs_of(at);
  ASPEN_CO_CHECK(co_await blobs.configure(cx, {.capacity_bytes = UINT64_MAX, .cache_bytes = 1}));
  const TimeNs until = cx.after(kBlobRepairTime);
  for (const Put& made : puts_) {
    if (!made.kept) continue;
    ASPEN_CO_TRY(const Bytes bytes, co_await blobs.get(cx, made.digest, 0, 0));
    if (at.dead()) break;
    if (bytes != made.data) world_.violate("right bytes", fmt::format("blob {} has changed", made.digest));
    for (;;) {
      ASPEN_CO_TRY(const blob::Info info, co_await blobs.stat(cx, made.digest));
      if (at.dead()) co_return Result<>();
      if (info.holders.size() >= std::min<size_t>(info.replicas, cluster_.size())) break;
      if (cx.now() >= until)
        world_.violate("blobs replicate",
                       fmt::format("blob {} has {} copies", made.digest, info.holders.size()));
      ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
      if (at.dead()) co_return Result<>();
    }
  }
  co_return Result<>();
}

void BlobLoad::finish() {
  world_.run_for(kBlobQuietTime);
  const auto body = [this](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    const Result<> audited = co_await audit(cx, at);
    if (at.dead()) co_return Result<>();
    if (!audited) world_.violate("no blob lost", audited.error().to_string());
    ++audited_;
    co_return Result<>();
  };
  for (size_t i = 0; i < cluster_.size(); ++i)
    lab::visit(world_, cluster_, cluster_.member(i), Random(0), kNever, "blob audit", body);
  if (!world_.run_until([this] { return audited_ == cluster_.size(); }, 2 * kBlobRepairTime))
    world_.violate("no blob lost", "the last reads did not end");
}

}  // namespace aspen::lab
