#include "layers/fuse/inode.hpp"

#include <deque>
#include <ranges>

#include "layers/support/basics.hpp"

namespace layers::fuse {
namespace {

// A written chunk takes three of the 256 pin operations of a batch, and a dropped one takes one.
constexpr size_t kWrittenChunksMax = 48;
constexpr size_t kDroppedChunksMax = 100;
constexpr uint64_t kUnstoredFileBytesMax = 32 << 20;
constexpr size_t kExtentsMax = 4096;  // each takes 16 bytes of the inode's row
// Each commit rewrites the patches of its chunks, and each open reads those of the file.
constexpr uint64_t kChunkPatchBytesMax = 128 << 10;
constexpr uint64_t kFilePatchBytesMax = 2 << 20;
constexpr size_t kUploadsAtOnce = 4;
constexpr uint64_t kChunksReadAhead = 2;
constexpr size_t kSaltBytes = 16;
constexpr aspen::Duration kUploadTtl = 1h;

// A blob that has lost its pin is collected, or can no longer be read with a restricted ticket.
bool is_unpinned(const aspen::Error& error) {
  return error.code == aspen::Code::kNotFound || error.code == aspen::Code::kPermissionDenied;
}

void add_salt(std::string& data) {
  data += random_bytes(kSaltBytes);
}

struct WrittenSpan {
  uint64_t begin = kChunkBytes, end = 0, bytes = 0;
};

std::map<uint64_t, WrittenSpan> spans_by_chunk(const Changes& changes) {
  std::map<uint64_t, WrittenSpan> spans;
  for (const auto& [start, data] : changes.extents()) {
    for (uint64_t at = start, end = start + data.size(); at < end;) {
      const uint64_t inside = at % kChunkBytes, count = std::min(end - at, kChunkBytes - inside);
      WrittenSpan& span = spans[at / kChunkBytes];
      span = {std::min(span.begin, inside), inside + count, span.bytes + count};
      at += count;
    }
  }
  return spans;
}

// The bytes of all patches, and the index of the chunk that has the most.
std::pair<uint64_t, uint64_t> count_patches(const std::map<uint64_t, Chunk>& chunks) {
  uint64_t total = 0, most = 0, most_patched = 0;
  for (const auto& [index, chunk] : chunks) {
    const uint64_t bytes = chunk.patch_bytes();
    total += bytes;
    if (bytes > most) most = bytes, most_patched = index;
  }
  return {total, most_patched};
}

}  // namespace

void Inode::created(const Attributes& attributes, uint64_t revision) {
  row_ = attributes;
  current_at_revision_ = revision_ = revision;
  read_at_ = Clock::now();
  chunks_.emplace();
}

std::string Inode::describe() const {
  return id == kRoot ? "the root directory" : "`" + name + "` (inode " + std::to_string(id) + ")";
}

// All commits in doubt compared one revision, so the version that followed it tells which one was applied.
void Inode::settle_appends(const aspen::Entry& row) {
  if (in_doubt_.empty() || row.mod_revision == revision_) return;
  const std::optional<std::string> next =
      in_doubt_.contains(row.value) ? row.value : volume_.store.value_after(row.key, revision_);
  if (!next) {
    warn("cannot tell whether an append to " + describe() +
         " was stored before its timeout; it is not repeated");
    return abandon_changes();
  }
  if (const auto applied = in_doubt_.find(*next); applied != in_doubt_.end())
    changes_.drop_appended(applied->second);
  in_doubt_.clear();
  if (!dirty()) discard_changes();
}

void Inode::yield_to_later_writes(const aspen::Entry& row, uint64_t stored_size) {
  if (changes_.extents().empty() || !changes_.appended().empty()) return;
  const auto commits = overwrites_.read(volume_.store, row, row_.content_version, current_at_revision_);
  if (!commits) {
    warn("dropped the unstored writes of " + describe() +
         ", because a mirror has replaced it, or it has changed during an outage that outlasted the history");
    return abandon_changes();
  }
  for (const Overwrite& commit : *commits) {
    for (const auto& [start, end] : commit.ranges | std::views::reverse) {
      changes_.drop_older(start, end, commit.time_ns);
      before_resize_.drop_older(start, end, commit.time_ns);
      if (end >= unmapped_end_ && unmapped_ns_ < commit.time_ns)
        unmapped_end_ = std::min(unmapped_end_, start);
    }
  }
  // A page may arrive long after a mapping changed it, so it yields to a truncation of any time.
  for (Changes* each : {&changes_, &before_resize_})
    each->drop_older(std::max(stored_size, unmapped_end_), UINT64_MAX, INT64_MAX);
  account();
  if (!dirty()) discard_changes();
}

Overwrite Inode::overwrite() const {
  Overwrite made{row_.content_version, last_call_ns_};
  for (const auto& [start, data] : changes_.extents()) made.ranges.emplace_back(start, start + data.size());
  if (changes_.cut() != Changes::kNoCut) made.ranges.emplace_back(changes_.cut(), UINT64_MAX);
  return made;
}

void Inode::load(bool with_chunks) {
  const Layout& layout = volume_.layout;
  const std::string key = layout.inode(id), time_key = layout.time(id);
  const Clock::time_point began = Clock::now();
  std::optional<Attributes> row;
  aspen::Entry stored;
  int64_t entries_changed_ns = 0;
  Chunks chunks;
  std::map<uint64_t, uint64_t> chunk_revisions;
  if (opens_ != 0 && began > reread_chunks_at_) with_chunks = true;
  const uint64_t revision =
      volume_.cache.scan(key, with_chunks ? prefix_end(key) : key + "/", [&](const aspen::Entry& entry) {
        if (entry.key == key) {
          row = Attributes::decode(entry), stored = entry;
        } else if (entry.key == time_key) {
          entries_changed_ns = static_cast<int64_t>(decode_number(entry));
        } else {
          chunks.emplace(Layout::last_number(entry.key), Chunk::decode(entry));
          chunk_revisions.emplace(Layout::last_number(entry.key), entry.mod_revision);
        }
      });
  const bool rewritten = row && stored.mod_revision != revision_;
  if (rewritten && !with_chunks && (opens_ != 0 || dirty())) return load(true);
  const bool changed =
      row && (row->content_version != row_.content_version || (with_chunks && chunks_ && chunks != *chunks_));
  if (held && row && row->links != 0) {  // a mirror has brought it back
    held = false;
    abandon_changes();
  }
  if (row) settle_appends(stored);
  if (changed) {
    yield_to_later_writes(stored, row->size);
    chunks_.reset();
    changed_elsewhere_ = stale_pages_ = changed_since_shown_ = true;
    content_revision_ = stored.mod_revision;
    if (dirty()) written_ns_ = now_ns();  // or storing the changes would set the time back
  }
  read_at_ = began;
  if (rewritten || gone_ != !row) stale_attributes_ = true;
  gone_ = !row;
  if (!row) return;
  current_at_revision_ = revision;
  row_ = std::move(*row), revision_ = stored.mod_revision, entries_changed_ns_ = entries_changed_ns;
  changes_.rebase(row_.size);
  if (!with_chunks) return;
  chunks_ = std::move(chunks), chunk_revisions_ = std::move(chunk_revisions);
  reread_chunks_at_ = began + 1s + 10ms * std::ssize(*chunks_);
}

void Inode::refresh(bool with_chunks) {
  if (!with_chunks || chunks_) load(false);
  if (with_chunks && !chunks_) load(true);
}

void Inode::refresh_if_old() {
  if (Clock::now() - read_at_ > 1s) refresh();
}

Attributes Inode::attributes() const {
  Attributes now = row_;
  now.size = changes_.size(row_.size);
  if (written_ns_ != 0) now.mtime_ns = written_ns_;
  now.ctime_ns = std::max(now.ctime_ns, written_ns_);
  return now;
}

Stat Inode::stat() {
  const Attributes now = attributes();
  const std::pair shown(now.size, now.mtime_ns);
  if (std::exchange(changed_since_shown_, false) && shown == shown_size_and_time_) hidden_change_ = true;
  shown_size_and_time_ = shown;
  Stat stat{};
  stat.st_ino = id;
  stat.st_mode = static_cast<mode_t>(now.mode);
  stat.st_nlink = gone_ ? 0 : now.links;
  stat.st_uid = static_cast<uid_t>(now.uid);
  stat.st_gid = static_cast<gid_t>(now.gid);
  stat.st_rdev = now.device;
  stat.st_size = static_cast<off_t>(now.size);
  stat.st_blksize = 128 << 10;
  stat.st_blocks = (stat.st_size + 511) / 512;
  stat.st_atim = to_timespec(now.atime_ns);
  stat.st_mtim = to_timespec(entries_changed_ns_ != 0 ? entries_changed_ns_ : now.mtime_ns);
  stat.st_ctim = to_timespec(std::max(now.ctime_ns, entries_changed_ns_));
  return stat;
}

void Inode::account() {
  volume_.unstored_bytes += changes_.bytes() - accounted_bytes_;
  accounted_bytes_ = changes_.bytes();
}

void Inode::discard_changes() {
  changes_ = {};
  before_resize_ = {};
  overwrites_ = {};
  written_chunks_.clear();
  unmapped_end_ = 0;
  written_ns_ = 0;
  failed_ = false;
  in_doubt_.clear();
  account();
}

void Inode::abandon_changes() {
  if (dirty()) {
    ++losses_;
    changed_elsewhere_ = stale_pages_ = true;  // the kernel's pages have the discarded bytes
    expire();
  }
  discard_changes();
}

bool Inode::abandon_if_fenced() {
  if (!dirty() || held || fence_losses_ == volume_.fence.losses()) return false;
  abandon_changes();
  return true;
}

bool Inode::take_stale_pages() {
  abandon_if_fenced();
  changed_elsewhere_ = false;
  return std::exchange(stale_pages_, false);
}

void Inode::close() {
  if (--opens_ != 0) return;
  abandon_changes();
  if (Clock::now() > keep_chunks_until) chunks_.reset(), chunk_revisions_.clear();
}

void Inode::copy_chunk(const Chunk& chunk, uint64_t offset, std::span<char> bytes) {
  const uint64_t count =
      std::min<uint64_t>(bytes.size(), chunk.blob_bytes - std::min(offset, chunk.blob_bytes));
  if (count != 0) volume_.blobs.read(chunk, offset, count).view.copy(bytes.data(), count);
  if (count < bytes.size() && offset + count < chunk.blob_bytes + chunk.tail.size())
    chunk.tail.copy(bytes.data() + count, bytes.size() - count, offset + count - chunk.blob_bytes);
  Changes::overlay(chunk.patches, offset, bytes);
}

Bytes Inode::read_chunks(uint64_t offset, uint64_t size) {
  const uint64_t end = std::min(offset + size, changes_.size(row_.size));
  if (offset >= end) return {};
  std::string data;
  for (auto each = chunks_->lower_bound(offset / kChunkBytes);
       each != chunks_->end() && each->first * kChunkBytes < std::min(end, changes_.cut()); ++each) {
    const uint64_t start = each->first * kChunkBytes, from = std::max(offset, start);
    if (changes_.empty() && each->second.patches.empty() && start <= offset &&
        end <= start + each->second.blob_bytes)
      return volume_.blobs.read(each->second, offset - start, end - offset);
    data.resize(end - offset);
    copy_chunk(each->second, from - start, std::span(data).subspan(from - offset));
  }
  data.resize(end - offset);
  changes_.overlay(offset, data);
  return Bytes::of(std::move(data));
}

Bytes Inode::read(uint64_t offset, uint64_t size, bool sequential) {
  abandon_if_fenced();
  try {
    if (!changes_.appended().empty() && offset + size > row_.size && !gone_) store_changes();
  } catch (const aspen::Error& error) {
    if (!is_out_of_space(error) || offset >= row_.size) throw;
    size = std::min(size, row_.size - offset);
  }
  if (sequential) {
    const uint64_t index = offset / kChunkBytes, last = index + std::min(kChunksReadAhead, offset >> 20);
    // The kernel has the chunk before by now. Reusing its memory saves the page faults of new memory.
    if (const auto passed = chunks_->find(index - 1);
        passed != chunks_->end() && offset % kChunkBytes >= kChunkBytes / 2)
      volume_.blobs.evict(passed->second);
    for (auto each = chunks_->lower_bound(index); each != chunks_->end() && each->first <= last; ++each)
      volume_.blobs.prefetch(each->second);
  }
  for (;;) {
    volume_.fence.require_held(id, content_revision_);
    const uint64_t end = changes_.size(row_.size);
    padding_.fill(offset, std::min(end, offset + size));
    if (offset < end && offset + size > end) padding_.add(end);
    if (offset + size > end) read_end_ = std::min(end, read_end_.value_or(end));
    try {
      return read_chunks(offset, size);
    } catch (const aspen::Error& error) {
      if (!is_unpinned(error)) throw;
      const uint64_t version = row_.content_version;
      refresh();
      if (gone_ && error.code == aspen::Code::kPermissionDenied)
        throw Errno(ESTALE, "another mount has removed it; to keep open files, the ticket needs kv-write:" +
                                volume_.layout.locks_home());
      if (gone_) throw Errno(ESTALE, "another mount has removed it");
      if (row_.content_version == version) throw;
    }
  }
}

void Inode::note_change() {
  if (!dirty()) dirty_since = Clock::now(), fence_losses_ = volume_.fence.losses();
  volume_.fence.require_none_lost();
  last_call_ns_ = written_ns_ = now_ns();
  failed_ = false;
}

void Inode::write(std::optional<uint64_t> offset, std::string_view data) {
  prepare_write(!offset);
  buffer(offset, data);
  if (offset) unmapped_end_ = std::max(unmapped_end_, *offset + data.size()), unmapped_ns_ = last_call_ns_;
}

void Inode::write_pages(uint64_t offset, std::string_view pages) {
  if (offset + pages.size() > changes_.size(row_.size)) expire();  // the file may have grown again
  prepare_write(false);
  const uint64_t size = changes_.size(row_.size);
  if (offset >= size) return;
  for (const auto& [start, data] : padding_.strip(offset, pages.substr(0, size - offset)))
    buffer(start, data);
}

void Inode::prepare_write(bool append) {
  abandon_if_fenced();
  // Clocks order a write only against commits that this mount has not seen, so keep those few.
  try {
    if (!append && !held) refresh_if_old();
  } catch (...) {
    report_failure([&] { return "cannot check " + describe() + " before a write"; });
  }
  const bool appending = !changes_.appended().empty();
  if (full() || (dirty() && appending != append)) commit();
}

void Inode::buffer(std::optional<uint64_t> offset, std::string_view data) {
  const uint64_t at = offset.value_or(changes_.size(row_.size));
  if (at + data.size() > kFileBytesMax) throw Errno(EFBIG);
  note_change();
  if (offset) {
    changes_.write(at, data, last_call_ns_);
    padding_.fill(at, at + data.size());
  } else {
    changes_.append(row_.size, data);
  }
  written_chunks_.insert({at / kChunkBytes, (at + data.size()) / kChunkBytes});
  account();
}

void Inode::resize(uint64_t size, bool may_shrink, const Edit& edit) {
  if (size > kFileBytesMax) throw Errno(EFBIG);
  abandon_if_fenced();
  if (!changes_.appended().empty() && (size != 0 || !in_doubt_.empty())) commit();
  note_change();
  before_resize_ = changes_;
  if (may_shrink) {
    changes_.truncate(size);
  } else {
    changes_.extend(size);
  }
  try {
    commit(edit);
  } catch (...) {
    if (dirty()) changes_ = std::exchange(before_resize_, {});
    changes_.rebase(row_.size);
    if (!dirty()) discard_changes();
    expire();
    throw;
  }
}

bool Inode::full() const {
  return changes_.bytes() >= kUnstoredFileBytesMax || written_chunks_.size() >= kWrittenChunksMax ||
         changes_.extents().size() >= kExtentsMax ||
         (volume_.unstored_bytes >= kUnstoredBytesMax && !changes_.empty());
}

Chunk Inode::base_chunk(uint64_t index) const {
  const auto found = chunks_->find(index);
  if (found == chunks_->end()) return {};
  return found->second.clipped(changes_.cut() - std::min(changes_.cut(), index * kChunkBytes));
}

// Adds the writes to a chunk's patches. False if a new blob is the better way to store them.
bool Inode::patch(Chunk& chunk, uint64_t index, uint64_t& file_patch_bytes) const {
  if (volume_.layout.format() < 2) return false;
  const uint64_t start = index * kChunkBytes;
  Chunk next{.patches = changes_.merged_into(chunk.patches, start, start + kChunkBytes)};
  const uint64_t bytes = next.patch_bytes(), total = file_patch_bytes - chunk.patch_bytes() + bytes;
  if (bytes > std::min(kChunkPatchBytesMax, std::max(chunk.size(), next.size()) / 2) ||
      total > kFilePatchBytesMax)
    return false;
  chunk.patches = std::move(next.patches);
  file_patch_bytes = total;
  return true;
}

// The chunks that the changes replace, with their blobs uploaded. An empty one is to be deleted.
Inode::Chunks Inode::changed_chunks(Uploads& uploads) {
  Chunks changed;
  if (changes_.empty()) return changed;
  for (auto each = chunks_->lower_bound(changes_.cut() / kChunkBytes); each != chunks_->end(); ++each)
    changed[each->first] = base_chunk(each->first);

  Store& store = volume_.store;
  const std::string upload_pin = store.node.name_in_store(volume_.layout.upload_pin());
  std::deque<std::pair<uint64_t, aspen::Op<aspen::BlobInfo>>> running;
  const auto finish_upload = [&] {
    const uint64_t index = running.front().first;
    changed[index].digest = store.wait(running.front().second).digest;
    uploads[index] = {base_chunk(index), changed[index]};
    running.pop_front();
  };
  const uint64_t last_index = (changes_.size(row_.size) - 1) / kChunkBytes;
  std::map<uint64_t, WrittenSpan> spans = spans_by_chunk(changes_);
  auto [patch_bytes, most_patched] = count_patches(*chunks_);
  // Otherwise old patches would use up the file's limit for good. A truncation must not need a new blob.
  const bool crowded = patch_bytes > kFilePatchBytesMax / 2 && changes_.cut() == Changes::kNoCut;
  if (crowded) spans.try_emplace(most_patched);
  for (const auto& [index, span] : spans) {
    Chunk& chunk = changed[index] = base_chunk(index);
    const uint64_t start = index * kChunkBytes, size = std::max(chunk.size(), span.end);
    const bool small = span.bytes <= kChunkPatchBytesMax && !(crowded && index == most_patched);
    if (small && index == last_index && span.begin >= chunk.blob_bytes &&
        chunk.patches_end() <= chunk.blob_bytes && size - chunk.blob_bytes <= kTailBytesMax) {
      chunk.tail.resize(size - chunk.blob_bytes);
      changes_.overlay(start + chunk.blob_bytes, chunk.tail);
    } else if (small && patch(chunk, index, patch_bytes)) {
      continue;
    } else if (const auto done = uploads.find(index); done != uploads.end() && done->second.first == chunk) {
      chunk = done->second.second;
    } else {
      std::string data;
      data.reserve(size + kSaltBytes);
      data.resize(size);
      if (span.bytes < size) copy_chunk(chunk, 0, data);
      changes_.overlay(start, data);
      add_salt(data);
      chunk = {.blob_bytes = size};
      if (running.size() == kUploadsAtOnce) finish_upload();
      running.emplace_back(
          index, store.node.blob_put(
                     data, {.timeout = store.options().timeout, .pin = upload_pin, .ttl = kUploadTtl}));
    }
  }
  while (!running.empty()) finish_upload();
  return changed;
}

bool Inode::store(Update& update, Attributes next, Chunks changed) {
  const Layout& layout = volume_.layout;
  const std::string data_pin = volume_.store.node.name_in_store(layout.data_pin());
  const std::string upload_pin = volume_.store.node.name_in_store(layout.upload_pin());
  update.batch.check(layout.inode(id), aspen::If::revision(revision_));
  for (const auto& [index, chunk] : changed) {
    const auto before = chunks_->find(index);
    update.batch.check(layout.chunk(id, index), before == chunks_->end()
                                                    ? aspen::If::absent()
                                                    : aspen::If::revision(chunk_revisions_[index]));
    const std::string old_digest = before == chunks_->end() ? "" : before->second.digest;
    if (chunk.digest != old_digest) {
      if (!chunk.digest.empty()) update.batch.pin(chunk.digest, data_pin).unpin(chunk.digest, upload_pin);
      if (!old_digest.empty()) update.batch.unpin(old_digest, data_pin);
    }
    if (chunk.size() == 0) {
      update.batch.erase(layout.chunk(id, index));
    } else {
      update.batch.put(layout.chunk(id, index), chunk.encode());
    }
    if (index != 0 || chunk.blob_bytes != 0) next.large = 1;
  }
  // A counter would give one version to different contents in a volume and in its promoted copy.
  if (!changes_.empty()) next.content_version = random_id();
  update.put(id, next);
  if (abandon_if_fenced())
    throw Errno(EIO, "its unstored writes were dropped, because this mount lost a lock");
  uint64_t revision = 0;
  try {
    revision = update.commit();
  } catch (const aspen::Error& error) {
    if (error.applied == aspen::Applied::kMaybe && !changes_.appended().empty())
      in_doubt_[next.encode()] = changes_.appended().size();
    throw;
  }
  if (revision == 0) return false;
  row_ = std::move(next), current_at_revision_ = revision_ = revision;
  for (auto& [index, chunk] : changed) {
    if (chunk.size() == 0) {
      chunks_->erase(index);
    } else {
      (*chunks_)[index] = std::move(chunk);
      chunk_revisions_[index] = revision;
    }
  }
  return true;
}

// A truncation that drops more chunks than fit a batch shortens the file in steps. False after a conflict.
bool Inode::shorten() {
  while (changes_.cut() != Changes::kNoCut) {
    Chunks dropped;
    for (auto each = chunks_->rbegin();
         each != chunks_->rend() && each->first * kChunkBytes >= changes_.cut() &&
         dropped.size() < kDroppedChunksMax;
         ++each)
      dropped[each->first] = {};
    if (dropped.size() < kDroppedChunksMax) break;
    Attributes next = row_;
    next.size = dropped.begin()->first * kChunkBytes;
    next.overwrite = {row_.content_version, last_call_ns_, {{next.size, UINT64_MAX}}};
    Update update(volume_);
    if (!store(update, std::move(next), std::move(dropped))) return false;
  }
  return true;
}

bool Inode::attempt(const Edit& edit, Uploads& uploads) {
  if (gone_) throw Errno(ESTALE, dirty() ? "it was removed while it was open" : "");
  if (!shorten()) return false;
  Attributes next = attributes();
  if (next.size > kFileBytesMax) throw Errno(EFBIG);
  // The time of a directory's entries is in another row, which a new modification time must replace.
  if (entries_changed_ns_ != 0) next.mtime_ns = entries_changed_ns_;
  const int64_t mtime_ns = next.mtime_ns;
  if (edit) edit(next);
  if (dirty()) next.overwrite = overwrite();
  Chunks changed = changed_chunks(uploads);
  Update update(volume_);
  const bool new_time = next.directory() && next.mtime_ns != mtime_ns;
  if (new_time) update.batch.erase(volume_.layout.time(id));
  if (!store(update, std::move(next), std::move(changed))) return false;
  if (new_time) entries_changed_ns_ = 0;
  discard_changes();
  return true;
}

void Inode::commit(const Edit& edit) {
  Uploads uploads;
  bool first = true;
  const uint64_t losses = losses_;
  failed_ = true;
  volume_.store.retry([&] {
    const uint64_t size = row_.size, version = row_.content_version, bytes = changes_.data_bytes();
    if (!std::exchange(first, false)) load(dirty());
    if (losses_ != losses) throw Errno(EIO, "its unstored writes were dropped");
    // Appends have moved, or writes have yielded.
    if (row_.size != size || changes_.data_bytes() != bytes) uploads.clear();
    try {
      return attempt(edit, uploads);
    } catch (const aspen::Error& error) {
      // An upload was swept, or another mount has replaced a chunk that was to be rewritten.
      if (!is_unpinned(error)) throw;
      const bool swept = error.code == aspen::Code::kNotFound && !uploads.empty();
      uploads.clear();
      load(false);
      if (!swept && !gone_ && row_.content_version == version) throw;
      return false;
    }
  });
}

void Inode::store_changes() {
  abandon_if_fenced();
  if (dirty() && !held) commit();
}

}  // namespace layers::fuse
