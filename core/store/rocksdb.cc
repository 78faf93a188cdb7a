// Store over RocksDB. Nothing is written through its own memtables and log: what was written last is in
// layers in memory, trees of ours, where a row costs a fraction of the time. Writes go to the newest; when it
// is full it gets another one over it, and a thread makes files of those below (rocks_files.h), the oldest
// first.
//
// Who reads takes the layers and a snapshot of the files at one moment. A layer stays until its file is
// there, so between the two nothing is missing; what is in both is the same.
//
// Rows that were read are kept in a cache behind the layers. It takes over the changes of a layer before that
// goes. A reader whose row was written again meanwhile, or may have been, brings in nothing.
#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <mutex>
#include <span>
#include <system_error>
#include <thread>
#include <vector>

#include "core/base/blocked_signals.h"
#include "core/base/buggify.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/base/no_thread.h"
#include "core/store/absent_keys.h"
#include "core/store/gaps.h"
#include "core/store/layer.h"
#include "core/store/rocks_files.h"
#include "core/store/rocks_iterator.h"
#include "core/store/row_cache.h"
#include "core/store/salvage.h"
#include "core/store/value_reader.h"

namespace aspen::store {
namespace {

using Layers = std::vector<Layer>;  // the newest last

// The newest layer that has an answer tells it: the row, or that there is none (null). Nothing: the files
// tell.
std::optional<RowPtr> find_in(const Layers& layers, BytesView key) {
  for (size_t i = layers.size(); i-- > 0;) {
    if (const Row* row = layers[i].rows.find(key)) {
      if (row->erased()) return RowPtr();
      row->want();
      row->hold();
      return RowPtr(row);
    }
    if (layers[i].hides(key)) return RowPtr();
  }
  return std::nullopt;
}

std::unique_ptr<Iterator> iterate_over(const Layers& layers, std::unique_ptr<Iterator> files,
                                       size_t* passed = nullptr, size_t marks_max = SIZE_MAX,
                                       const KeyRange& range = {}) {
  for (const Layer& layer : layers) files = iterate_over(layer, std::move(files), passed, marks_max, range);
  return files;
}

// One that says what all of them do.
Layer joined(const Layers& layers) {
  Layer all = layers.front();
  for (const Layer& layer : std::span(layers).subspan(1)) {
    for (const KeyRange& range : layer.erased) {
      all.rows.erase_range(range.start, range.end);
      all.erased.push_back(range);
    }
    TreeCursor at(layer.rows);
    for (at.seek({}); at.valid(); at.next()) all.rows.put(at.row_ptr());
  }
  return all;
}

class LayeredSnapshot final : public Reader {
 public:
  LayeredSnapshot(Layers layers, std::unique_ptr<Reader> files)
      : layers_(std::move(layers)), files_(std::move(files)) {}

  Result<RowPtr> find(BytesView key) const override {
    if (auto found = find_in(layers_, key)) return *std::move(found);
    return files_->find(key);
  }
  std::unique_ptr<Iterator> iterate() const override { return iterate_over(layers_, files_->iterate()); }

 private:
  const Layers layers_;
  const std::unique_ptr<Reader> files_;
};

class RocksStore final : public Store {
 public:
  RocksStore(std::unique_ptr<RocksFiles> files, size_t cache_bytes)
      : files_(std::move(files)),
        cache_bytes_(cache_bytes),
        cache_(std::make_unique<RowCache>(cache_bytes)),
        thread_([this] { write_files(); }) {}

  ~RocksStore() override {
    (void)flush();
    {
      std::lock_guard lock(mutex_);
      closing_ = true;
    }
    changed_.notify_all();
    thread_.join();
  }

  Result<RowPtr> find(BytesView key) const override { return direct_.find(key); }
  Result<RowPtr> find_outline(BytesView key) const override { return direct_.find_outline(key); }
  Result<RowPtr> fill(RowPtr row) const override { return direct_.fill(std::move(row)); }
  std::unique_ptr<Iterator> iterate() const override { return direct_.iterate(); }
  std::unique_ptr<Iterator> scan(const KeyRange& range, size_t marks_max) const override {
    return direct_.scan(range, marks_max);
  }
  const Reader* cached() const override { return &cached_; }
  const Reader* resident() const override { return &resident_; }

  std::unique_ptr<Reader> prefetch(std::vector<Bytes> keys) const override {
    std::ranges::sort(keys);
    keys.erase(std::ranges::unique(keys).begin(), keys.end());
    Prefetched fetched{};
    {
      const auto lock = lock_first();
      fetched.layers_written = layers_written_;
    }
    std::erase_if(keys, [this](const Bytes& key) {
      const auto lock = lock_first();
      return find_in(layers_, key) || cache_->find(key);
    });
    if (!keys.empty()) fetched.rows = files_->find_all(keys);
    for (const RowPtr& row : fetched.rows) {
      if (!row->erased()) offer_to_cache(row, fetched.layers_written);
    }
    return std::make_unique<View>(*this, Tier::disk, std::move(fetched));
  }

  std::unique_ptr<Reader> snapshot() const override { return snapshot(nullptr); }
  // With `holes`, as salvage().
  std::unique_ptr<Reader> snapshot(Holes* holes) const {
    const auto lock = lock_first();
    return snapshot_with_values(files_->values(), [&] {
      return std::make_unique<LayeredSnapshot>(
          layers_, holes != nullptr ? salvage(files_->rows(), *holes) : files_->snapshot());
    });
  }

  Result<> write(Batch batch, Sync sync) override {
    std::unique_lock lock = lock_first();
    changed_.wait(lock, [this] { return takes_writes(); });
    if (failure_) return std::unexpected(*failure_);
    layers_.back().apply(batch);
    ++writes_;
    if (!gaps_->empty()) fill_gaps(batch);
    unwritten_bytes_ = size_of_layers();
    if (sync == Sync::yes) return flush(std::move(lock));
    // What a range has had gives its room back when that is in the files.
    const bool full = layers_.back().rows.size_bytes() > files_->layer_bytes_max();
    if (full || !layers_.back().erased.empty()) add_layer();
    return {};
  }

  uint64_t stored_bytes() const override { return files_->stored_bytes() + unwritten_bytes_; }
  Result<uint64_t> verify(uint64_t from) const override { return files_->verify(from); }

  bool ready() const override {
    const auto lock = lock_first();
    return takes_writes();
  }

  Result<> check_room() const override {
    if (!full_.load(std::memory_order_relaxed)) return {};  // asked for every command
    std::lock_guard lock(mutex_);
    return no_room_ ? std::unexpected(*no_room_) : Result<>();
  }

  Result<> check_room_for_data(size_t bytes) const override {
    if (spare() > static_cast<int64_t>(bytes)) return {};
    return fail(Code::OVERLOADED,
                "{}: the disk is full, except for the store's reserve; delete data, or free disk space",
                files_->path());
  }

  std::optional<uint64_t> little_room(size_t coming) const override {
    const int64_t room = spare() - static_cast<int64_t>(coming);
    if (room >= files_->space().plenty()) return std::nullopt;
    return static_cast<uint64_t>(std::max<int64_t>(room, 0));
  }

  Result<> flush() override { return flush(std::unique_lock(mutex_)); }

  void drop(Obsolete obsolete) override { files_->drop(std::move(obsolete)); }
  void separate_values(Origin origin) override { files_->separate_values(origin); }

 private:
  static constexpr auto kRoomPeriod = std::chrono::milliseconds(100);  // between attempts on a full disk
  // Those that wait for their files; when there are more, writes wait.
  static constexpr size_t kFullLayersMax = 3;

  using Tier = RocksFiles::Tier;
  enum class Wanted : uint8_t { value, outline };

  // Rows of the files, by key. Until another layer goes, each is current unless a layer has its key.
  struct Prefetched {
    uint64_t layers_written;  // before they were read
    std::vector<RowPtr> rows;
  };

  class View final : public Reader {
   public:
    View(const RocksStore& store, Tier tier, Prefetched fetched)
        : store_(store), tier_(tier), fetched_(std::move(fetched)) {}
    // A layer's row may have been written with an outline.
    Result<RowPtr> find(BytesView key) const override {
      return with_value(*store_.files_->values(), tier_ == Tier::disk,
                        store_.find_row(key, tier_, fetched_, Wanted::value));
    }
    Result<RowPtr> find_outline(BytesView key) const override {
      return store_.find_row(key, tier_, fetched_, Wanted::outline);
    }
    Result<RowPtr> fill(RowPtr row) const override {
      return with_value(*store_.files_->values(), tier_ == Tier::disk, std::move(row));
    }
    std::unique_ptr<Iterator> iterate() const override { return scan({}, SIZE_MAX); }
    std::unique_ptr<Iterator> scan(const KeyRange& range, size_t marks_max) const override {
      return store_.iterate_rows(range, marks_max, tier_);
    }

   private:
    const RocksStore& store_;
    const Tier tier_;
    const Prefetched fetched_;
  };

  Result<RowPtr> find_row(BytesView key, Tier tier, const Prefetched& fetched, Wanted wanted) const {
    uint64_t written = 0;
    {
      const auto lock = lock_first();
      if (auto found = find_in(layers_, key)) return *std::move(found);
      written = layers_written_;
      auto at = std::ranges::lower_bound(fetched.rows, key, {}, [](const RowPtr& row) { return row->key(); });
      if (at != fetched.rows.end() && (*at)->key() == key && written == fetched.layers_written) {
        return (*at)->erased() ? RowPtr() : *at;
      }
      if (RowPtr row = cache_->find(key)) return row;
      if (absent_.contains(key, written)) return RowPtr();
    }
    ASPEN_TRY(RowPtr row, wanted == Wanted::value ? files_->find(key, tier) : files_->find_stored(key, tier));
    if (row) {
      if (wanted == Wanted::value) offer_to_cache(row, written);
    } else if (tier == Tier::disk) {
      const auto lock = lock_first();
      absent_.add(key, written);
    }
    return row;
  }

  // `written`: layers_written_ before the row was read from the files.
  void offer_to_cache(const RowPtr& row, uint64_t written) const {
    if (ASPEN_BUGGIFY("store-row-comes-late")) std::this_thread::yield();
    const auto lock = lock_first();
    const bool latest = layers_written_ == written && !find_in(layers_, row->key());
    if (latest || ASPEN_MUTANT("store-cache-keeps-old-row")) cache_->put(row);
  }

  std::unique_ptr<Iterator> iterate_rows(KeyRange range, size_t marks_max, Tier tier) const {
    if (!range.end.empty() && range.end <= range.start) range.end = range.start + '\0';
    if (ASPEN_MUTANT("store-scan-without-bounds")) range = {};
    const size_t stride = std::min(marks_max, GapIterator::kStride);
    const auto lock = lock_first();
    return iterate_with_values(*files_->values(), tier == Tier::disk, [&] {
      auto passed = std::make_shared<size_t>(0);
      auto rows = iterate_over(layers_, files_->scan(range, stride, tier), passed.get(), stride, range);
      return std::make_unique<GapIterator>(
          std::move(rows), RocksFiles::count_passed(passed), marks_max, gaps_,
          [this, as_of = writes_](KeyRange gap, size_t marks) { remember(std::move(gap), marks, as_of); },
          std::move(range));
    });
  }

  int64_t spare() const {
    const auto unwritten = static_cast<int64_t>(unwritten_bytes_);  // first: it shrinks when the file counts
    return files_->space().spare() - unwritten;
  }

  // Requires: mutex_. One that has failed does not wait, to say so; nor one on a full disk, so that what was
  // committed can be read.
  bool takes_writes() const { return failure_ || no_room_ || layers_.size() <= kFullLayersMax; }

  // For readers and writers. The cache is updated in many steps, of microseconds: who sleeps until the mutex
  // is free sleeps far longer, and then finds it taken again for the next one, until the last.
  std::unique_lock<std::mutex> lock_first() const {
    constexpr int kTries = 200;
    std::unique_lock lock(mutex_, std::try_to_lock);
    if (lock.owns_lock()) return lock;
    ++waiting_;
    for (int i = 0; i < kTries && !lock.owns_lock(); ++i) (void)lock.try_lock();
    if (!lock.owns_lock()) lock.lock();
    --waiting_;
    return lock;
  }

  // Who has found it may have looked at a state that is no more.
  void remember(KeyRange gap, size_t marks, uint64_t as_of) const {
    const auto lock = lock_first();
    if (as_of != writes_) return;
    auto more = std::make_shared<Gaps>(*gaps_);
    more->add(std::move(gap), marks);
    gaps_ = std::move(more);
  }

  // Requires: mutex_.
  void fill_gaps(const Batch& batch) {
    std::shared_ptr<Gaps> left;
    for (const Batch::Change& change : batch.changes()) {
      if (change.kind != Batch::Change::Kind::put || gaps_->find(change.key()) == nullptr) continue;
      if (left == nullptr) left = std::make_shared<Gaps>(*gaps_);
      left->put(change.key());
    }
    if (left != nullptr) gaps_ = std::move(left);
  }

  // Requires: mutex_.
  size_t size_of_layers() const {
    size_t bytes = 0;
    for (const Layer& layer : layers_) bytes += layer.rows.size_bytes();
    return bytes;
  }

  // Requires: mutex_.
  void add_layer() {
    layers_.emplace_back();
    ++layers_added_;
    changed_.notify_all();
  }

  Result<> flush(std::unique_lock<std::mutex> lock) {
    // Who asks again and again would add one each time, and readers go through all of them.
    if (no_room_ && layers_.size() > kFullLayersMax) return std::unexpected(*no_room_);
    if (!layers_.back().empty()) add_layer();
    const uint64_t wanted = layers_added_;
    changed_.wait(lock, [&] { return failure_ || no_room_ || layers_written_ >= wanted; });
    if (failure_) return std::unexpected(*failure_);
    if (layers_written_ < wanted) return std::unexpected(*no_room_);
    return {};
  }

  // Who is the last to have a layer frees it, which takes long: readers are not to be that.
  void write_files() {
    constexpr auto kLookAgain = std::chrono::milliseconds(100);
    Layers written;
    auto due = [this] { return closing_ || (!failure_ && layers_.size() > 1); };
    std::unique_lock lock(mutex_);
    for (;;) {
      if (written.empty()) {
        changed_.wait(lock, due);
      } else {
        changed_.wait_for(lock, kLookAgain, due);
      }
      if (closing_) return;
      if (due()) std::ranges::move(write_oldest(lock), std::back_inserter(written));
      lock.unlock();
      std::erase_if(written, [](const Layer& layer) { return !layer.rows.shared(); });
      lock.lock();
    }
  }

  // Makes a file of the first of them. If that finds no room, a range that a later one erases may be what
  // would give it: then those up to that one are tried together. Leaves the layers that the file is of.
  Result<> write_file(Layers& layers) {
    auto add = [this](const Layer& layer) {
      Result<> written = files_->add(layer);
      if (written) update_cache(layer);
      return written;
    };
    Result<> written = add(layers.front());
    const bool no_room =
        !written && written.error().code == Code::OVERLOADED && !ASPEN_MUTANT("store-erasing-waits-for-room");
    while (layers.size() > 1 && (!no_room || layers.back().erased.empty())) layers.pop_back();
    return layers.size() > 1 ? add(joined(layers)) : written;
  }

  // Requires: there is one that is full. Returns those that have got their file.
  Layers write_oldest(std::unique_lock<std::mutex>& lock) {
    Layers oldest(layers_.begin(), layers_.end() - 1);
    lock.unlock();
    Result<> written = write_file(oldest);
    lock.lock();
    if (written) {
      layers_.erase(layers_.begin(), layers_.begin() + std::ssize(oldest));
      layers_written_ += oldest.size();
      unwritten_bytes_ = size_of_layers();
      no_room_.reset();
      full_ = false;
    } else if (written.error().code == Code::OVERLOADED) {
      if (!no_room_) log(LogLevel::warn, "the store waits: {}", written.error().to_string());
      no_room_ = written.error();
      full_ = true;
      changed_.notify_all();
      changed_.wait_for(lock, kRoomPeriod, [this] { return closing_; });
    } else {
      log(LogLevel::error, "the store takes no more writes: {}", written.error().to_string());
      failure_ = written.error();
    }
    changed_.notify_all();
    return written ? std::move(oldest) : Layers();
  }

  // In steps, so that nobody waits long.
  void update_cache(const Layer& layer) {
    constexpr size_t kStepRows = 8;
    if (!layer.erased.empty()) {
      auto cache = std::make_unique<RowCache>(cache_bytes_);
      std::lock_guard lock(mutex_);
      cache_.swap(cache);  // the lock goes first: freeing all rows takes long
    }
    std::vector<RowPtr> step;
    TreeCursor at(layer.rows);
    at.seek({});
    while (at.valid() && !ASPEN_MUTANT("store-cache-misses-writes")) {
      for (step.clear(); step.size() < kStepRows && at.valid(); at.next()) step.push_back(at.row_ptr());
      while (waiting_ > 0) std::this_thread::yield();
      std::lock_guard lock(mutex_);
      for (RowPtr& row : step) {
        const bool keep = row->wanted() && !row->erased();
        keep ? cache_->put(std::move(row)) : cache_->update(std::move(row));
      }
    }
  }

  const std::unique_ptr<RocksFiles> files_;
  const View direct_{*this, Tier::disk, {}};
  const View cached_{*this, Tier::cached, {}};
  const View resident_{*this, Tier::resident, {}};
  mutable std::mutex mutex_;
  mutable std::atomic<int> waiting_{0};  // in lock_first()
  const size_t cache_bytes_;
  std::unique_ptr<RowCache> cache_;  // of the files: the layers come first
  mutable AbsentKeys absent_;
  std::condition_variable changed_;
  Layers layers_ = Layers(1);  // never empty
  uint64_t writes_ = 0;
  mutable std::shared_ptr<const Gaps> gaps_ = std::make_shared<const Gaps>();  // as of the last of them
  uint64_t layers_added_ = 0;
  uint64_t layers_written_ = 0;
  std::optional<Error> failure_;
  std::optional<Error> no_room_;            // on the disk, at the last attempt
  std::atomic<bool> full_{false};           // likewise
  std::atomic<size_t> unwritten_bytes_{0};  // of the layers
  bool closing_ = false;
  std::thread thread_;  // the last one: it uses the others
};

}  // namespace

std::unique_ptr<Reader> salvage(const Store& store, Holes& holes) {
  const auto* on_disk = dynamic_cast<const RocksStore*>(&store);
  return on_disk != nullptr ? on_disk->snapshot(&holes) : store.snapshot();
}

Result<std::unique_ptr<Store>> open_rocksdb(const RocksOptions& options) {
  BlockedSignals blocked;
  try {
    ASPEN_TRY(auto files, RocksFiles::open(options));
    return std::make_unique<RocksStore>(std::move(files), options.cache_bytes / 4 * 3);
  } catch (const std::system_error& e) {
    return no_thread(e);
  }
}

}  // namespace aspen::store
