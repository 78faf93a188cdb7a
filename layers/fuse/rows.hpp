// The keys and values of a volume. Numbers are 16 hex digits in keys, and 8 bytes, little-endian,
// in values. The key PREFIX/NAME/volume holds a random id, and the files are under PREFIX/NAME/ID/:
//
//   n               the next inode number for earlier releases, which do not choose them at random
//   i/INODE         Attributes
//   i/INODE.t       when a directory's entries last changed. It is written without a comparison, so that
//                   creates in one directory do not conflict.
//   i/INODE/INDEX   a Chunk. Bytes of the file that no chunk has are zeros.
//   e/INODE/NAME    a Link
//   o/INODE         an orphan: an inode without links, whose rows are still to be deleted. It is empty, or
//   has
//                   the time at which a sweep first found it without its hold.
//   h/INODE         under the lease of the mount that has this orphan open
//   x/INODE/NAME    an extended attribute
//
// What mounts tell each other is under PREFIX/NAME/volume-locks/ID/, which a reader's ticket can be given:
//
//   m/MOUNT         under the lease of a mount that uses locks
//   l/INODE/MOUNT   its FileLocks
//   r/INODE/MOUNT   under the lease of a mount that has the file open, and needs its pins
//   c/LEASE         the claim of a mount that caches rows (cache_lease.hpp)
//   p/LEASE         its permit
//
// Format 2 adds claims, permits and the patches of chunks. Its ids start with `format2-`. Releases that know
// only format 1 cannot decode its root, so they do not mount it. An id always has 16 characters, because
// their sweep would otherwise take all pins for leaked.
//
// Invariant: a blob has the volume's data pin exactly while a chunk row names it, because both change in one
// batch. Each blob ends in random bytes, so no two rows name the same one.
#pragma once

#include "layers/fuse/changes.hpp"
#include "layers/fuse/file_system.hpp"

namespace layers::fuse {

inline constexpr uint32_t kFormatMax = 2;
inline constexpr uint64_t kChunkBytes = 4 << 20;
inline constexpr uint64_t kTailBytesMax = 64 << 10;
inline constexpr uint64_t kFileBytesMax = uint64_t{1} << 40;

// The bytes that one commit has written or cut off.
struct Overwrite {
  uint64_t content_version{};                           // before the commit
  int64_t time_ns{};                                    // of its last write or truncation
  std::vector<std::pair<uint64_t, uint64_t>> ranges{};  // start and end
};

struct Attributes {
  uint64_t mode{}, uid{}, gid{}, links{}, size{}, device{};
  InodeId parent{};            // of a directory
  uint64_t content_version{};  // random, and new with each change of the size or the chunks
  uint64_t large{};            // 1 once it has had a blob, or a second chunk
  int64_t atime_ns{}, mtime_ns{}, ctime_ns{};
  std::string target{};  // of a symbolic link
  // A regular file's last change. It is stored in the place of `target`, which earlier releases pass on.
  std::optional<Overwrite> overwrite{};
  uint32_t format{};  // of the root, from format 2 on. It is stored in the upper half of `mode`.

  bool directory() const { return S_ISDIR(mode); }
  std::string encode() const;
  static Attributes decode(const aspen::Entry& row);
};

// The start of a blob, followed by a tail that is in the row. A small file has only a tail, and small appends
// and truncations need no new blob. Other small writes are patches, which are also in the row.
struct Chunk {
  std::string digest{};
  uint64_t blob_bytes{};
  std::string tail{};
  Changes::Extents patches{};  // they replace bytes of the blob and the tail, or lie beyond them

  bool operator==(const Chunk&) const = default;
  uint64_t size() const { return std::max(blob_bytes + tail.size(), patches_end()); }
  uint64_t patches_end() const;
  // What the patches take in the row.
  uint64_t patch_bytes() const;
  Chunk clipped(uint64_t size_max) const;
  std::string encode() const;
  static Chunk decode(const aspen::Entry& row);
};

struct Link {
  InodeId id{};
  uint64_t type{};

  std::string encode() const;
  static Link decode(const aspen::Entry& row);
};

std::string encode_locks(const LockSet& locks);
// Appends to `locks`.
void decode_locks(const aspen::Entry& row, LockSet& locks);

uint64_t random_id();
std::string encode_number(uint64_t number);
uint64_t decode_number(const aspen::Entry& row);

class Layout {
 public:
  // `home` is PREFIX/NAME/.
  Layout(std::string home, std::string id)
      : home_(std::move(home)), id_(std::move(id)), root_(home_ + id_ + "/") {}

  static std::string new_id(uint32_t format);
  uint32_t format() const { return id_.starts_with(kFormatMark) ? id_[kFormatMark.size()] - '0' : 1; }

  const std::string& home() const { return home_; }
  const std::string& id() const { return id_; }
  const std::string& root() const { return root_; }
  std::string volume() const { return home_ + "volume"; }
  std::string counter() const { return root_ + "n"; }
  std::string inodes() const { return root_ + "i/"; }
  std::string orphans() const { return root_ + "o/"; }
  std::string inode(InodeId id) const { return inodes() + digits(id); }
  std::string time(InodeId id) const { return inode(id) + ".t"; }
  std::string chunk(InodeId id, uint64_t index) const { return inode(id) + "/" + digits(index); }
  std::string entry(const Place& place) const {
    return root_ + "e/" + digits(place.directory) + "/" + place.name;
  }
  std::string orphan(InodeId id) const { return orphans() + digits(id); }
  std::string hold(InodeId id) const { return root_ + "h/" + digits(id); }
  std::string xattrs() const { return root_ + "x/"; }
  std::string xattrs(InodeId id) const { return xattrs() + digits(id) + "/"; }
  std::string locks_home() const { return home_ + "volume-locks/"; }
  std::string mount(uint64_t mount) const { return locks_home() + id_ + "/m/" + digits(mount); }
  std::string locks() const { return locks_home() + id_ + "/l/"; }
  std::string locks(InodeId id) const { return locks() + digits(id) + "/"; }
  std::string lock(InodeId id, uint64_t mount) const { return locks(id) + digits(mount); }
  std::string readers(InodeId id) const { return locks_home() + id_ + "/r/" + digits(id) + "/"; }
  std::string reader(InodeId id, uint64_t mount) const { return readers(id) + digits(mount); }
  std::string claims() const { return locks_home() + id_ + "/c/"; }
  std::string claim(uint64_t lease) const { return claims() + digits(lease); }
  std::string permit(uint64_t lease) const { return locks_home() + id_ + "/p/" + digits(lease); }
  std::string data_pin() const { return home_ + "data"; }
  std::string upload_pin() const { return home_ + "upload"; }

  // Also for the rows of an earlier volume of this name.
  bool is_chunk(std::string_view key) const;
  static std::string digits(uint64_t number);
  // The number at the end of a key.
  static uint64_t last_number(std::string_view key);

 private:
  static constexpr std::string_view kFormatMark = "format";

  std::string home_, id_, root_;
};

}  // namespace layers::fuse
