#include "core/group/log_host.h"

#include <algorithm>

#include "core/base/memory_budget.h"
#include "core/base/mutant.h"
#include "core/journal/limits.h"
#include "core/journal/volatile_directory.h"
#include "core/raft/limits.h"

namespace aspen::node {
namespace {

// Logs are beside the state, which is to have most of the disk.
constexpr uint64_t kLogsOfDisk = 64;
constexpr uint64_t kSegmentsOfDisk = 256;
constexpr uint64_t kLogBytesMin = 4u << 20;
constexpr uint64_t kSegmentBytesMin = 1u << 20;

size_t part_of_disk(const Home& home, uint64_t parts, uint64_t least, uint64_t most) {
  const uint64_t disk = home.disk_bytes();
  return disk == 0 ? most : std::clamp(disk / parts, least, most);
}

}  // namespace

size_t LogHost::log_bytes_max(const Home& home) {
  return fit_memory(MemoryPart::buffer, part_of_disk(home, kLogsOfDisk, kLogBytesMin, limits::kLogBytesMax));
}

Result<std::unique_ptr<LogHost>> LogHost::open(Platform& platform, Home& home, size_t segment_bytes) {
  if (segment_bytes == 0) {
    segment_bytes =
        part_of_disk(home, kSegmentsOfDisk, kSegmentBytesMin, limits::kJournalSegmentBytes) >> 20 << 20;
  }
  ASPEN_TRY(auto directory, home.open_journal());
  return open(platform, std::move(directory), segment_bytes);
}

Result<std::unique_ptr<LogHost>> LogHost::open_in_memory(Platform& platform) {
  return open(platform, std::make_unique<journal::VolatileDirectory>(), kSegmentBytesMin);
}

Result<std::unique_ptr<LogHost>> LogHost::open(Platform& platform,
                                               std::unique_ptr<journal::Directory> directory,
                                               size_t segment_bytes) {
  std::unique_ptr<LogHost> host(new LogHost);
  rt::Executor& executor = platform.executor();
  raft::LogJournalOptions options{.random = [&env = executor.env()] { return env.random_u64(); }};
  options.segment_bytes = segment_bytes;
  options.writes_end_file = true;
  host->directory_ = std::move(directory);
  ASPEN_TRY(host->logs_, raft::LogJournal::open(*host->directory_, std::move(options)));
  host->lane_ = platform.open_lane(LaneUse::log);
  // This starts its thread. A write that found none would stop the member.
  if (platform.loop() != nullptr) ASPEN_CHECK(host->lane_->submit([] {}, [] {}));
  host->writer_ = std::make_unique<raft::LogWriter>(executor, *host->lane_, *host->logs_);
  return host;
}

rt::Task<Result<>> LogHost::verify(rt::Cx& cx, rt::Lane& background,
                                   std::function<void(const Error&)> on_failure) {
  for (bool more = true;;) {
    const DurationNs period = more ? limits::kLogVerifyPeriod : limits::kLogVerifyPause;
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), period)));
    auto verified = co_await background.run(cx, [this] { return logs_->verify(limits::kLogVerifyBytes); });
    ASPEN_CO_CHECK(cx.checkpoint());
    more = verified.value_or(true);
    if (verified || ASPEN_MUTANT("node-log-damage-ignored")) continue;
    if (verified.error().code == Code::OVERLOADED) continue;  // the lane is full
    on_failure(verified.error());
    co_return std::unexpected(verified.error());
  }
}

}  // namespace aspen::node
