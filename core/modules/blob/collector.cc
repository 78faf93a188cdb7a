#include "core/modules/blob/collector.h"

#include "core/base/mutant.h"

namespace aspen::blob {
namespace {

constexpr int kListingPauseFactor = 10;  // of the time that listing a large catalog took
constexpr size_t kCollectionsAtOnce = 8;
// Of the capacity: a larger upload may never fit, and must not cost all results.
constexpr uint64_t kUploadPart = 4;
constexpr int kAnnouncementsMax = 3;  // for one chunk; a repair may take the freed space first

bool is_none(const Collected& amount) {
  return amount.blobs == 0 && amount.bytes == 0;
}

WallNs unpinned_at(const Entry& entry) {
  WallNs last = entry.released;
  for (const Pin& pin : entry.pins) last = std::max(last, pin.expires);
  return last;
}

}  // namespace

Collected Collector::excess(double share, uint64_t bytes) const {
  const auto over = [share](uint64_t used, uint64_t most) {
    return static_cast<uint64_t>(
        std::max(0.0, static_cast<double>(used) - (share * static_cast<double>(most))));
  };
  const Files& files = parts_.files;
  return {over(files.all().size(), files_max()), over(files.used_bytes() + bytes, files.capacity_bytes())};
}

std::optional<uint64_t> Collector::gain_from(const std::string& digest) const {
  std::optional<uint64_t> bytes;
  for (const std::string& name : parts_.files.names_of(digest)) {
    const Files::Held& held = parts_.files.all().at(name);
    if (held.open_until > parts_.context.executor.now() && !ASPEN_MUTANT("blob-collects-under-reader"))
      return std::nullopt;
    bytes = bytes.value_or(0) + held.size;
  }
  return bytes;
}

rt::Task<Result<>> Collector::list_garbage(rt::Cx& cx) {
  ASPEN_CO_TRY(const auto turn, co_await listing_.lock(cx));
  if (cx.now() < list_after_) co_return Result<>();
  const TimeNs began = cx.now();
  std::multimap<WallNs, std::string> found;
  size_t pages = 0;
  for (Page page; pages == 0 || !page.next.empty(); ++pages) {
    ASPEN_CO_TRY(page, co_await parts_.catalog.page(cx, page.next, Catalog::From::quorum));
    for (const Entry& entry : page.entries) {
      if (!entry.pinned(parts_.wall_now()) && gain_from(entry.digest))
        found.emplace(unpinned_at(entry), entry.digest);
    }
  }
  garbage_ = std::move(found);
  if (pages > 1) list_after_ = cx.after(kListingPauseFactor * (cx.now() - began));
  co_return Result<>();
}

rt::Task<Result<bool>> Collector::collect_next(rt::Cx& cx, DurationNs grace, bool waits) {
  if (garbage_.empty() || ASPEN_MUTANT("blob-garbage-refuses-puts")) co_return false;
  const DurationNs early = garbage_.begin()->first + grace - parts_.wall_now();
  if (early > 0 && !waits) co_return false;
  // A clock that was ahead has dated the end of its pin.
  if (early > 2 * grace && !ASPEN_MUTANT("blob-waits-for-future-garbage")) co_return false;
  const std::string digest = garbage_.extract(garbage_.begin()).mapped();
  const std::shared_ptr<void> counted = collecting_;
  if (early > 0) ASPEN_CO_CHECK(co_await cx.sleep(std::min(early + kRetryPause, 2 * grace)));
  if (!gain_from(digest)) co_return true;
  ASPEN_CO_CHECK(co_await keeper_.collect(cx, digest, grace));
  // Another holder may have erased the entry first.
  if (gain_from(digest)) ASPEN_CO_CHECK(co_await keeper_.tend(cx, digest, Chore::discard));
  co_return true;
}

void Collector::announce_shortage(uint64_t bytes) {
  shortage_ = excess(kShortageWater, bytes);
  for (auto one = garbage_.begin(); one != garbage_.end() && !is_none(shortage_); ++one) {
    shortage_.blobs -= std::min<uint64_t>(shortage_.blobs, 1);
    shortage_.bytes -= std::min(shortage_.bytes, gain_from(one->second).value_or(0));
  }
  if (!is_none(shortage_)) short_.notify_all();
}

rt::Task<Result<>> Collector::make_room(rt::Cx& cx, uint64_t bytes, uint64_t received) {
  const TimeNs until = cx.after(kRetryTime);
  int announcements = 0;
  for (bool listed = false; !parts_.files.check_space(bytes) && cx.now() < until;) {
    const Result<bool> collected = co_await collect_next(cx, kUrgentGrace, true);
    if (!collected) break;
    if (*collected) continue;
    if (collecting_.use_count() > 1) {
      listed = false;
    } else if (!std::exchange(listed, true)) {
      if (!co_await list_garbage(cx)) break;
      continue;
    } else if (++announcements <= kAnnouncementsMax &&
               received < parts_.files.capacity_bytes() / kUploadPart) {
      announce_shortage(bytes);
      listed = false;
    } else {
      break;
    }
    ASPEN_CO_CHECK(co_await cx.sleep(kRetryPause / 10));
  }
  co_return parts_.files.check_space(bytes);
}

rt::Task<Result<>> Collector::look(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await list_garbage(cx));
  announce_shortage(0);
  rt::Region collecting(cx);
  for (size_t i = 0; i < std::min(kCollectionsAtOnce, 1 + (garbage_.size() / kPageEntriesMax)); ++i) {
    collecting.spawn("blob collection", [this](rt::Cx& task) -> rt::Task<Result<>> {
      for (bool more = true; more && !is_none(excess(kLowWater));) {
        ASPEN_CO_TRY(more, co_await collect_next(
                               task, is_none(excess(kHighWater)) ? kShortGrace : kUrgentGrace, false));
      }
      co_return Result<>();
    });
  }
  co_await collecting.close();
  co_return Result<>();
}

rt::Task<Result<>> Collector::run(rt::Cx& cx) {
  for (bool is_short = false;;) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(
        next_multiple(std::max(cx.now(), list_after_), is_short ? kSecond : kKeeperPeriod)));
    is_short = !parts_.files.all().empty() && !is_none(excess(kLowWater));
    if (is_short) (void)co_await look(cx);
  }
}

rt::Task<Result<Shortage>> Collector::await_shortage(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await short_.wait(cx));
  co_return Shortage{shortage_, collecting_};
}

}  // namespace aspen::blob
