// A file or directory of a volume, as one mount has it: the stored version that it last read, and its own
// changes. A commit stores attributes, chunks and pins in one batch, which compares the inode's row. After a
// conflict it reads the other mount's version and applies the changes to that, except for writes that the
// other mount has overwritten since.
//
// Invariants: while the file is open, the chunks and the attributes are of one revision. Between calls, the
// changes are either appends or writes at offsets, and never a truncation.
// Thread safety: callers hold `mutex`.
#pragma once

#include <set>

#include "layers/fuse/changes.hpp"
#include "layers/fuse/overwrites.hpp"
#include "layers/fuse/page_padding.hpp"
#include "layers/fuse/update.hpp"

namespace layers::fuse {

class Inode {
 public:
  using Edit = std::function<void(Attributes&)>;

  Inode(VolumeContext& volume, InodeId number) : id(number), volume_(volume) {}

  // This mount has just stored it as a new inode.
  void created(const Attributes& attributes, uint64_t revision);
  std::string describe() const;

  // Reads the stored version. If there is none, it keeps the last one and is gone().
  void refresh(bool with_chunks = false);
  void refresh_if_old();
  void expire() { read_at_ = {}; }
  bool gone() const { return gone_; }
  // Whether `row`, or its absence, is what it last read.
  bool is_version(const std::optional<aspen::Entry>& row) const {
    return row ? row->mod_revision == revision_ : gone_;
  }
  Attributes attributes() const;
  // For a reply to the kernel.
  Stat stat();

  // Requires: has_chunks().
  void open() { ++opens_; }
  // The last close discards changes that are not stored.
  void close();
  uint64_t opens() const { return opens_; }
  bool has_chunks() const { return chunks_.has_value(); }
  // Whether another mount has changed the contents since the previous call.
  bool take_changed() { return std::exchange(changed_elsewhere_, false); }
  // The same for a caller that drops the kernel's pages itself, which an open leaves until after its reply.
  bool take_stale_pages();
  // Whether it has read another version, or found none, since the previous call.
  bool take_stale_attributes() { return std::exchange(stale_attributes_, false); }
  // Whether stat() has given new contents the previous size and time, so that the kernel keeps its pages.
  bool take_hidden_change() { return std::exchange(hidden_change_, false); }
  // Where a read has met the end of the file since the previous call. The kernel pads that page with zeros.
  std::optional<uint64_t> take_read_end() { return std::exchange(read_end_, std::nullopt); }

  // These four require has_chunks(). Appends get their offset when they are stored, so a read that reaches
  // them stores them first.
  Bytes read(uint64_t offset, uint64_t size, bool sequential);
  void write(std::optional<uint64_t> offset, std::string_view data);
  // Writes a mapping's pages, without their padding and without what lies beyond the end of the file.
  void write_pages(uint64_t offset, std::string_view pages);
  // Commits at once, because a later commit would cut what other mounts have written by then.
  void resize(uint64_t size, bool may_shrink, const Edit& edit = {});

  bool dirty() const { return !changes_.empty(); }
  // The last commit failed, and nothing has changed since.
  bool failed() const { return failed_; }
  void commit(const Edit& edit = {});
  // Commits if it is dirty. Nobody can open an orphan, so its changes need not be durable.
  void store_changes();
  // Drops writes that must no longer be stored, and counts that in losses().
  void abandon_changes();
  uint64_t losses() const { return losses_; }

  const InodeId id;
  std::mutex mutex;
  std::mutex kernel_mutex;  // taken before `mutex`, and held until stale pages are dropped
  std::string name;         // the last one that this mount has used
  bool held{};              // it is an orphan under this mount's lease
  bool has_appenders{};     // it was opened with O_APPEND
  Clock::time_point dirty_since{};
  Clock::time_point keep_chunks_until{};

 private:
  using Chunks = std::map<uint64_t, Chunk>;
  // By index: a stored chunk, and the uploaded one that replaces it.
  using Uploads = std::map<uint64_t, std::pair<Chunk, Chunk>>;

  void load(bool with_chunks);
  void settle_appends(const aspen::Entry& row);
  void yield_to_later_writes(const aspen::Entry& row, uint64_t stored_size);
  Overwrite overwrite() const;
  bool abandon_if_fenced();
  void note_change();
  void prepare_write(bool append);
  void buffer(std::optional<uint64_t> offset, std::string_view data);
  bool full() const;
  void account();
  void discard_changes();
  Chunk base_chunk(uint64_t index) const;
  Bytes read_chunks(uint64_t offset, uint64_t size);
  void copy_chunk(const Chunk& chunk, uint64_t offset, std::span<char> bytes);
  bool patch(Chunk& chunk, uint64_t index, uint64_t& file_patch_bytes) const;
  Chunks changed_chunks(Uploads& uploads);
  bool shorten();
  bool attempt(const Edit& edit, Uploads& uploads);
  bool store(Update& update, Attributes next, Chunks changed);

  VolumeContext& volume_;
  Attributes row_;
  uint64_t revision_ = 0, content_revision_ = 0;
  uint64_t current_at_revision_ = 0;  // the last one at which `row_` is known to have been current
  int64_t entries_changed_ns_ = 0;
  std::optional<Chunks> chunks_;
  // A mirror may write an inode and its chunks in different batches, so the inode's row does not vouch for
  // them.
  std::map<uint64_t, uint64_t> chunk_revisions_;
  Clock::time_point reread_chunks_at_{};
  Clock::time_point read_at_{};
  std::optional<uint64_t> read_end_;
  PagePadding padding_;
  // The highest end and the last time of the unstored writes at offsets, except for those of mappings.
  uint64_t unmapped_end_ = 0;
  int64_t unmapped_ns_ = 0;
  // The rows of commits on `revision_` that timed out, with the number of bytes that each appends.
  std::map<std::string, uint64_t> in_doubt_;
  uint64_t fence_losses_ = 0;  // when it became dirty
  uint64_t losses_ = 0;
  Changes changes_;
  Changes before_resize_;  // what a resize goes back to if it fails
  OverwriteReader overwrites_;
  std::set<uint64_t> written_chunks_;
  int64_t written_ns_ = 0;
  int64_t last_call_ns_ = 0;  // of a write or a resize
  std::pair<uint64_t, int64_t> shown_size_and_time_;
  bool changed_since_shown_ = false, hidden_change_ = false, stale_attributes_ = false;
  uint64_t accounted_bytes_ = 0;
  uint64_t opens_ = 0;
  bool gone_ = false, stale_pages_ = false, changed_elsewhere_ = false, failed_ = false;
};

}  // namespace layers::fuse
