#include "layers/fuse/cache_lease.hpp"

#include "layers/fuse/stop_signals.hpp"
#include "layers/support/basics.hpp"

namespace layers::fuse {
namespace {

// All mounts of a volume must agree on the term, so it is a part of the format.
constexpr Clock::duration kLeaseTerm = 1s;
constexpr Clock::duration kRecallTime = kLeaseTerm * 9 / 8;  // allows for the drift of clocks
constexpr size_t kRecalledAtOnce = 1000;
constexpr aspen::Duration kLeaseCallTimeout = 2s;  // a full disk answers only at the timeout
constexpr uint64_t kReadsBeforeLease = 16;
// A recall costs a writer several calls, so the pause doubles while leases end early.
constexpr Clock::duration kLeasePauseMin = 100ms, kLeasePauseMax = 5s, kShortLease = 1s;
constexpr Clock::duration kPauseAfterRefusal = 10s;
constexpr size_t kReplayedBytesMax = 8 << 20;

// Unlike Clock, it includes the time for which the machine was suspended.
std::chrono::nanoseconds since_boot() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

}  // namespace

CacheLease::CacheLease(Store& store, const Layout& layout) : store_(store), layout_(layout) {
  if (layout.format() >= 2) thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
}

CacheLease::~CacheLease() {
  thread_.request_stop();
  const std::lock_guard lock(mutex_);
  give_up();
}

// Whether the cache may be used for a call that began before this one.
bool CacheLease::confirm(std::unique_lock<std::mutex>& lock) {
  if (state_ == State::kIdle && ++uncached_reads_ >= kReadsBeforeLease && thread_.joinable() &&
      Clock::now() >= paused_until_ && !store_.disk_full()) {
    state_ = State::kAcquiring;
    wanted_.notify_one();
  }
  if (state_ != State::kHeld) return false;
  const std::chrono::nanoseconds began = since_boot();
  if (began < term_end_) return true;
  const uint64_t number = number_;
  lock.unlock();
  const aspen::Page permit = store_.range({.prefix = layout_.permit(number)});
  lock.lock();
  if (number != number_) return false;
  if (permit.entries.empty()) return give_up(), false;
  term_end_ = std::max(term_end_, began + kLeaseTerm);
  confirmed_revision_ = std::max(confirmed_revision_, permit.revision);
  return true;
}

bool CacheLease::changing(const std::string& start, const std::string& end) const {
  const auto first = changing_.lower_bound(start);
  return first != changing_.end() && *first < end;
}

uint64_t CacheLease::scan(const std::string& start, const std::string& end,
                          const std::function<void(const aspen::Entry&)>& visit) {
  std::unique_lock lock(mutex_);
  const bool usable = confirm(lock) && !changing(start, end);
  const RowCache::Pointer cached = usable ? rows_.find(start, end) : nullptr;
  const uint64_t drops = drops_, confirmed_revision = confirmed_revision_;
  lock.unlock();
  if (cached) {
    for (const aspen::Entry& row : cached->rows) visit(row);
    return std::max(cached->revision, confirmed_revision);
  }
  RowCache::Range range{start, end};
  const uint64_t revision = range.revision =
      store_.scan({.start = start, .end = end}, [&](aspen::Entry& row) {
        visit(row);
        if (usable && range.bytes <= RowCache::kRangeBytesMax) range.add(std::move(row));
      });
  if (!usable) return revision;
  lock.lock();
  if (drops == drops_) rows_.insert(std::make_shared<const RowCache::Range>(std::move(range)));
  return revision;
}

int CacheLease::require_no_claims(aspen::Batch& batch) {
  if (layout_.format() < 2) return 0;
  const std::lock_guard lock(mutex_);
  const std::string all = layout_.claims(), own = layout_.claim(number_);
  constexpr auto kExists = aspen::Comparison::Target::kExists;
  batch.compare({.key = all, .end = own, .target = kExists});
  batch.compare({.key = prefix_end(own), .end = prefix_end(all), .target = kExists});
  return 2;
}

aspen::Outcome CacheLease::change(const aspen::Strings& keys, const std::function<aspen::Outcome()>& apply) {
  const auto finish = [&](bool in_doubt) {
    const std::lock_guard lock(mutex_);
    for (const std::string& key : keys) {
      changing_.erase(changing_.find(key));
      rows_.drop(key);
    }
    ++drops_;
    // The batch may still arrive. The claim of a lease with another number makes it fail.
    if (in_doubt) give_up();
  };
  {
    const std::lock_guard lock(mutex_);
    changing_.insert(keys.begin(), keys.end());
  }
  try {
    aspen::Outcome outcome = apply();
    finish(false);
    return outcome;
  } catch (const aspen::Error& error) {
    finish(error.applied == aspen::Applied::kMaybe);
    throw;
  } catch (...) {
    finish(false);
    throw;
  }
}

void CacheLease::recall() {
  const auto claims = [&] {
    std::set<uint64_t> numbers;
    store_.scan({.prefix = layout_.claims(), .keys_only = true},
                [&](const aspen::Entry& row) { numbers.insert(Layout::last_number(row.key)); });
    const std::lock_guard lock(mutex_);
    numbers.erase(number_);
    return numbers;
  };
  std::set<uint64_t> recalled = claims();
  const auto erase_rows = [&](std::string (Layout::*key)(uint64_t) const) {
    aspen::Batch batch;
    for (const uint64_t number : recalled) batch.erase((layout_.*key)(number));
    if (!recalled.empty()) store_.apply(batch);
  };
  while (recalled.size() > kRecalledAtOnce) recalled.erase(recalled.begin());
  erase_rows(&Layout::permit);
  for (const Clock::time_point began = Clock::now();
       !recalled.empty() && Clock::now() - began < kRecallTime;) {
    std::this_thread::sleep_for(std::clamp<Clock::duration>((Clock::now() - began) / 4, 500us, 50ms));
    const std::set<uint64_t> left = claims();
    std::erase_if(recalled, [&](uint64_t number) { return !left.contains(number); });
  }
  erase_rows(&Layout::claim);
}

// Requires: the mutex is held.
void CacheLease::give_up() {
  if (state_ != State::kIdle) state_ = State::kEnding;
  number_ = random_id();
  ++drops_;
  if (watch_) watch_->close();
}

void CacheLease::run(const std::stop_token& stop) {
  block_signals();
  Clock::duration pause{};
  std::unique_lock lock(mutex_);
  while (wanted_.wait(lock, stop, [&] { return state_ != State::kIdle; }) && !stop.stop_requested()) {
    const uint64_t number = number_;
    const Clock::time_point began = Clock::now();
    bool refused = false;
    lock.unlock();
    try {
      hold(number);
    } catch (const aspen::Error& error) {
      lock.lock();
      if (state_ != State::kEnding) rows_.clear();  // the watch may not be able to resume
      refused = state_ == State::kAcquiring && error.code != aspen::Code::kCompacted;
      lock.unlock();
    }
    lock.lock();
    give_up();
    watch_.reset();
    lock.unlock();
    // If this fails, the next writer deletes the rows.
    aspen::Batch release;
    release.erase(layout_.permit(number)).erase(layout_.claim(number));
    static_cast<void>(store_.node.kv_apply(release, {.timeout = kLeaseCallTimeout}).result());
    lock.lock();
    pause = std::clamp(Clock::now() - began < kShortLease ? 2 * pause : 0s, kLeasePauseMin, kLeasePauseMax);
    paused_until_ = Clock::now() + (refused ? kPauseAfterRefusal : pause);
    uncached_reads_ = 0;
    state_ = State::kIdle;
  }
}

// Acquires a lease, and returns when it is to end.
void CacheLease::hold(uint64_t number) {
  std::unique_lock lock(mutex_);
  const uint64_t resumed = rows_.empty() ? 0 : watched_revision_ + 1;
  lock.unlock();
  const auto watch = std::make_shared<const aspen::Watch>(
      store_.node.watch_open({.timeout = kLeaseCallTimeout, .prefix = layout_.home(), .revision = resumed})
          .get());
  lock.lock();
  if (state_ != State::kAcquiring) return;
  watch_ = watch;
  term_end_ = since_boot() + kLeaseTerm;
  lock.unlock();
  aspen::Batch batch;
  batch.check(layout_.volume(), aspen::If::value(layout_.id()));
  batch.put(layout_.claim(number), "").put(layout_.permit(number), "");
  const aspen::Outcome outcome = store_.node.kv_apply(batch, {.timeout = kLeaseCallTimeout}).get();
  if (outcome.succeeded) follow(*watch, number, outcome.revision);
}

void CacheLease::follow(const aspen::Watch& watch, uint64_t number, uint64_t acquired_revision) {
  const std::string permit = layout_.permit(number);
  for (size_t replayed_bytes = 0;;) {
    const aspen::WatchBatch batch = watch.next().get();
    const std::lock_guard lock(mutex_);
    for (const aspen::WatchEvent& event : batch.events) {
      const std::string& key = event.entry.key;
      if (key == permit && event.deleted) give_up();
      if (key.starts_with(layout_.root())) rows_.drop(key), ++drops_;
      replayed_bytes += sizeof event + key.size() + event.entry.value.size();
    }
    watched_revision_ = batch.revision;
    if (state_ == State::kEnding) return;
    if (state_ == State::kHeld) continue;
    if (batch.revision >= acquired_revision) {
      state_ = State::kHeld;
      confirmed_revision_ = acquired_revision;
    } else if (replayed_bytes > kReplayedBytesMax) {
      return rows_.clear();
    }
  }
}

}  // namespace layers::fuse
