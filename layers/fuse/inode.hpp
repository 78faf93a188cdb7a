// A file or directory of a volume, as one mount has it: the stored version that it last read, and its own
// changes. A commit stores attributes, chunks and pins in one batch, which compares the inode's row. After a
// conflict it reads the other mount's version and applies the changes to that.
//
// Invariant: while the file is open, the chunks and the attributes are of one revision.
// Thread safety: callers hold `mutex`.
#pragma once

#include <set>

#include "layers/fuse/blob_cache.hpp"
#include "layers/fuse/changes.hpp"
#include "layers/fuse/update.hpp"

namespace layers::fuse {

// What the inodes of a mount share.
struct VolumeContext {
  Store& store;
  const Layout layout;
  BlobCache blobs{store};
  std::atomic<uint64_t> unstored_bytes{};
};

class Inode {
 public:
  using Edit = std::function<void(Attributes&)>;

  Inode(VolumeContext& volume, InodeId number) : id(number), volume_(volume) {}

  // Makes it a new inode. Its first commit stores it at `place`; with `replace`, also over a file that
  // another mount has created there meanwhile.
  void start_new(const Place& place, const Attributes& attributes, bool replace);
  // Where a new inode is to be stored.
  const std::optional<Place>& new_place() const { return new_place_; }

  // Reads the stored version. If there is none, it keeps the last one and is gone().
  void refresh(bool with_chunks = false);
  void refresh_if_old();
  void expire() { read_at_ = {}; }
  bool gone() const { return gone_; }
  // This mount has changed the directory's entries.
  void touch(int64_t time_ns) { entries_changed_ns_ = time_ns; }
  Attributes attributes() const;
  Stat stat() const;

  // Requires: has_chunks().
  void open() { ++opens_; }
  // The last close discards changes that are not stored.
  void close();
  uint64_t opens() const { return opens_; }
  bool has_chunks() const { return chunks_.has_value(); }
  // Whether another mount has changed the contents since the previous call.
  bool take_changed() { return std::exchange(changed_elsewhere_, false); }

  // These three require that it is open.
  Bytes read(uint64_t offset, uint64_t size, bool sequential);
  void write(std::optional<uint64_t> offset, std::string_view data);
  void truncate(uint64_t size);

  bool dirty() const { return new_place_ || !changes_.empty(); }
  // The changes must be committed before the next write.
  bool full() const;
  // The last commit failed, and nothing has changed since.
  bool failed() const { return failed_; }
  // Changes the attributes; of a new inode, without a commit.
  void edit(const Edit& edit);
  void commit(const Edit& edit = {});

  const InodeId id;
  std::mutex mutex;
  std::set<std::string> entry_keys;  // the names under which the kernel may have cached it
  bool held{};                       // it is an orphan under this mount's lease
  Clock::time_point dirty_since{};
  Clock::time_point keep_chunks_until{};

 private:
  using Chunks = std::map<uint64_t, Chunk>;
  // By index: a stored chunk, and the uploaded one that replaces it.
  using Uploads = std::map<uint64_t, std::pair<Chunk, Chunk>>;

  void load(bool with_chunks);
  void account();
  void discard_changes();
  Chunk base_chunk(uint64_t index) const;
  Bytes read_chunks(uint64_t offset, uint64_t size);
  void copy_chunk(const Chunk& chunk, uint64_t offset, std::span<char> bytes);
  Chunks changed_chunks(Uploads& uploads);
  bool claim_name(Update& update, bool first);
  bool shorten();
  bool attempt(const Edit& edit, Uploads& uploads, bool first);
  bool store(Update& update, Attributes next, Chunks changed);

  VolumeContext& volume_;
  Attributes row_;
  uint64_t revision_ = 0;
  int64_t entries_changed_ns_ = 0;
  std::optional<Chunks> chunks_;
  Clock::time_point read_at_{};
  std::optional<Place> new_place_;
  Changes changes_;
  std::set<uint64_t> written_chunks_;
  int64_t written_ns_ = 0;
  uint64_t accounted_bytes_ = 0;
  uint64_t opens_ = 0;
  bool replace_ = false, gone_ = false, changed_elsewhere_ = false, failed_ = false;
};

}  // namespace layers::fuse
