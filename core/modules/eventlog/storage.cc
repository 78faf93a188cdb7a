#include "core/modules/eventlog/storage.h"

#include "core/base/assert.h"

namespace aspen::eventlog {
namespace {

constexpr size_t kWriteCallBytes = 1u << 20;

}  // namespace

Storage::Storage(std::unique_ptr<Files> files, State state, std::function<Result<>()> sync_journal)
    : geometry(state.geometry),
      files_(std::move(files)),
      sync_journal_(std::move(sync_journal)),
      state_(std::move(state)),
      written_(state_.end_page()),
      saved_(state_.applied) {}

std::vector<Bytes> Storage::apply(std::span<const raft::EntryPtr> entries) {
  const std::lock_guard lock(mutex_);
  std::vector<Bytes> replies;
  replies.reserve(entries.size());
  std::vector<Page> sealed;
  for (const raft::EntryPtr& entry : entries) {
    ASPEN_TEST_ASSERT(entry->index == state_.applied + 1);
    state_.applied = entry->index;
    state_.term = entry->term;
    const bool is_command = entry->kind == raft::EntryKind::command;
    if (is_command) changed_at_ = entry->index;
    replies.push_back(is_command ? state_.apply(entry->data, entry->time, sealed) : Bytes());
  }
  std::ranges::move(sealed, std::back_inserter(recent_));
  tail_ = nullptr;
  return replies;
}

View Storage::view(Source source) {
  const std::lock_guard lock(mutex_);
  if (tail_ == nullptr) tail_ = state_.tail.as_page(geometry);
  auto load = [self = shared_from_this(), source](uint64_t number) -> Result<Page> {
    if (source == Source::disk) return self->read_page(number);
    if (Page page = self->recent_page(number)) return page;
    return std::unexpected(Error(Code::UNAVAILABLE, "not in memory"));
  };
  return {geometry, state_.base, state_.tail.end, tail_, std::move(load)};
}

Page Storage::recent_page(uint64_t number) const {
  const std::lock_guard lock(mutex_);
  const uint64_t first = state_.end_page() - recent_.size();
  return number >= first && number < state_.end_page() ? recent_[number - first] : nullptr;
}

Result<Page> Storage::read_page(uint64_t number) {
  if (Page page = recent_page(number)) return page;
  const std::lock_guard disk(disk_mutex_);
  std::unique_lock lock(mutex_);
  if (number < oldest_needed(state_.first_page()) || number < removed_ || number >= written_) {
    return fail(Code::UNAVAILABLE, "this replica does not have page {}", number);
  }
  lock.unlock();
  Result<Page> page = files_->read_page(geometry, number);
  lock.lock();
  has_read_ = true;
  if (!page) note_damage(page.error());
  return page;
}

Result<Pages> Storage::read_pages(uint64_t number, uint64_t end) {
  Pages pages{number};
  for (end = std::min(end, (number / chunk_pages() + 1) * chunk_pages()); number < end; ++number) {
    ASPEN_TRY(const Page page, read_page(number));
    pages.bytes.append(*page);
  }
  return pages;
}

Storage::Pin Storage::pin(uint64_t number) {
  const std::lock_guard lock(mutex_);
  std::erase_if(pins_, [](const auto& pin) { return pin.expired(); });
  Pin made = std::make_shared<const uint64_t>(number);
  pins_.emplace_back(made);
  return made;
}

uint64_t Storage::oldest_needed(uint64_t first_page) const {
  for (const auto& weak : pins_) {
    if (const Pin pin = weak.lock()) first_page = std::min(first_page, *pin);
  }
  return first_page;
}

size_t Storage::unwritten_bytes() const {
  const std::lock_guard lock(mutex_);
  return (state_.end_page() - written_) * geometry.page_bytes;
}

bool Storage::wants_checkpoint() const {
  const std::lock_guard lock(mutex_);
  return no_room_ ||
         oldest_needed(state_.first_page()) / geometry.segment_pages > removed_ / geometry.segment_pages;
}

Result<> Storage::check_room() const {
  const std::lock_guard lock(mutex_);
  return no_room_ ? Result<>(std::unexpected(*no_room_)) : Result<>();
}

Result<> Storage::noted(Result<> result) {
  const std::lock_guard lock(mutex_);
  if (!result && result.error().code == Code::OVERLOADED) no_room_ = result.error();
  return result;
}

Result<> Storage::write_pages() {
  const std::lock_guard disk(disk_mutex_);
  return write_recent();
}

Result<> Storage::write_new(uint64_t number, BytesView pages) {
  if (refuses_pages) return fail(Code::OVERLOADED, "the disk is full, except for the store's reserve");
  return files_->write_pages(geometry, number, pages);
}

Result<> Storage::write_recent() {
  std::unique_lock lock(mutex_);
  for (const uint64_t end = state_.end_page(); written_ < end;) {
    const uint64_t number = written_;
    const uint64_t count = std::min<uint64_t>(end - number, kWriteCallBytes / geometry.page_bytes);
    ASPEN_ASSERT(state_.end_page() - number <= recent_.size());
    const auto from = recent_.end() - static_cast<ptrdiff_t>(state_.end_page() - number);
    const std::vector<Page> pages(from, from + static_cast<ptrdiff_t>(count));
    lock.unlock();
    Bytes bytes;
    bytes.reserve(count * geometry.page_bytes);
    for (const Page& page : pages) bytes.append(*page);
    ASPEN_CHECK(noted(write_new(number, bytes)));
    lock.lock();
    written_ += count;
    const size_t kept = lab_limit("eventlog-recent-pages", kRecentPages, 1);
    while (recent_.size() > std::max<uint64_t>(kept, state_.end_page() - written_)) recent_.pop_front();
  }
  return {};
}

Result<raft::Index> Storage::checkpoint() {
  const std::lock_guard disk(disk_mutex_);
  const auto [bytes, applied, first_page, end_page] = inspect([](const State& state) {
    return std::tuple(codec::encode(state), state.applied, state.first_page(), state.end_page());
  });
  if (sync_journal_) ASPEN_CHECK(sync_journal_());
  Result<> saved = save(bytes, first_page);
  if (!saved && saved.error().code == Code::OVERLOADED) {
    // On a full disk the space has to be freed first. After a crash the Raft log releases these pages again.
    ASPEN_CHECK(noted(remove_before(first_page)));
    saved = save(bytes, first_page);
  }
  ASPEN_CHECK(saved);
  const std::lock_guard lock(mutex_);
  // The Raft log is cut next.
  ASPEN_ASSERT(written_ >= end_page);
  ASPEN_TEST_ASSERT(applied >= saved_);
  saved_ = applied;
  return applied;
}

// A member that closes has just seen an election in many of its logs, and a checkpoint costs two syncs.
Result<raft::Index> Storage::flush() {
  constexpr raft::Index kFewEntries = 8;
  std::unique_lock lock(mutex_);
  if (changed_at_ <= saved_ && state_.applied < saved_ + kFewEntries && !no_room_) return saved_;
  lock.unlock();
  return checkpoint();
}

bool Storage::holds_resources() const {
  const std::lock_guard lock(mutex_);
  return has_read_ || !recent_.empty() || tail_ != nullptr;
}

Result<> Storage::release_resources() {
  const std::lock_guard disk(disk_mutex_);
  files_->close_read_file();
  ASPEN_CHECK(write_recent());
  ASPEN_CHECK(files_->sync_pages());
  const std::lock_guard lock(mutex_);
  has_read_ = false;
  tail_ = nullptr;
  while (recent_.size() > state_.end_page() - written_) recent_.pop_front();
  return {};
}

Result<> Storage::save(BytesView state, uint64_t first_page) {
  ASPEN_CHECK(write_recent());
  ASPEN_CHECK(noted(files_->write_checkpoint(state)));
  ASPEN_CHECK(noted(remove_before(first_page)));
  const std::lock_guard lock(mutex_);
  no_room_.reset();
  return {};
}

Result<> Storage::remove_released(uint64_t first_page) {
  const std::lock_guard disk(disk_mutex_);
  return remove_before(first_page);
}

Result<> Storage::remove_before(uint64_t first_page) {
  std::unique_lock lock(mutex_);
  removed_ = std::max(removed_, oldest_needed(first_page));
  damaged_.erase(damaged_.begin(), damaged_.lower_bound(removed_));
  const uint64_t before = removed_;
  lock.unlock();
  const Result<> removed = files_->remove_before(geometry, before);
  if (!removed) return fail(Code::OVERLOADED, "{}", removed.error().message);
  return {};
}

uint64_t Storage::scrub(uint64_t number, uint64_t count) {
  const auto [first, end] =
      inspect([](const State& state) { return std::pair(state.first_page(), state.end_page()); });
  for (number = std::max(number, first); count > 0 && number < end; --count) {
    // The file's copy of a recent page is checked too, because a restart would rely on it.
    const std::lock_guard disk(disk_mutex_);
    if (number >= written_) break;
    const Result<Page> page = number < removed_ ? Page() : files_->read_page(geometry, number);
    const std::lock_guard lock(mutex_);
    has_read_ = true;
    if (!page) note_damage(page.error());
    ++number;
  }
  if (count == 0) return number;
  std::unique_lock disk(disk_mutex_);
  const Result<Files::Checkpoint> found = files_->read_checkpoint();
  disk.unlock();
  if (!found || !check_room()) return 0;
  // A checkpoint must not go on naming pages that are no longer checked.
  if (!found->damaged.empty() || !found->state || found->state->first_page() < first) (void)checkpoint();
  const std::lock_guard lock(mutex_);
  for (const std::string& name : found->damaged)
    reports_.push_back(fmt::format("{}/{} does not match its checksum", kFolder, name));
  return 0;
}

void Storage::note_damage(const Error& error) {
  if (error.code != Code::CORRUPT || damaged_.size() >= kDamagedPagesMax) return;
  if (damaged_.insert(error.revision).second) reports_.push_back(error.message);
}

std::vector<uint64_t> Storage::damaged() const {
  const std::lock_guard lock(mutex_);
  return {damaged_.lower_bound(oldest_needed(state_.first_page())), damaged_.end()};
}

std::vector<std::string> Storage::take_reports() {
  const std::lock_guard lock(mutex_);
  return std::exchange(reports_, {});
}

Result<> Storage::repair(uint64_t number, BytesView page) {
  if (!is_intact(geometry, number, page))
    return fail(Code::CORRUPT, "another copy of page {} is damaged too", number);
  const std::lock_guard disk(disk_mutex_);
  if (number < removed_) return {};
  ASPEN_CHECK(files_->write_pages(geometry, number, page));
  ASPEN_CHECK(files_->sync_pages());
  const std::lock_guard lock(mutex_);
  damaged_.erase(number);
  return {};
}

Result<> Storage::put_pages(uint64_t number, BytesView pages) {
  const std::lock_guard disk(disk_mutex_);
  ASPEN_CHECK(write_recent());
  ASPEN_CHECK(write_new(number, pages));
  received_bytes += pages.size();
  return {};
}

Result<> Storage::install(State state) {
  const std::lock_guard disk(disk_mutex_);
  ASPEN_CHECK(write_recent());
  if (sync_journal_) ASPEN_CHECK(sync_journal_());
  // One copy may have the new state, so this cannot be reported as a snapshot that replaced nothing.
  const Result<> saved = files_->write_checkpoint(codec::encode(state));
  if (!saved) return fail(Code::IO, "{}", saved.error().message);
  const std::lock_guard lock(mutex_);
  ASPEN_TEST_ASSERT(state.settings.durability != Durability::synced ||
                    state.tail.end.offset >= state_.tail.end.offset);
  state_ = std::move(state);
  tail_ = nullptr;
  recent_.clear();
  written_ = state_.end_page();
  saved_ = state_.applied;
  changed_at_ = 0;
  return {};
}

}  // namespace aspen::eventlog
