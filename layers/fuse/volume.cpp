#include "layers/fuse/volume.hpp"

#include <fcntl.h>

#include "layers/fuse/directory_nodes.hpp"
#include "layers/fuse/locking.hpp"
#include "layers/fuse/tree.hpp"
#include "layers/fuse/volumes.hpp"
#include "layers/fuse/xattrs.hpp"
#include "layers/support/basics.hpp"

namespace layers::fuse {
namespace {

constexpr size_t kBlockDigits = 3;
constexpr uint64_t kNumbersPerBlock = 1 << (4 * kBlockDigits);
constexpr InodeId kRandomNumberMin = InodeId{1} << 40;  // earlier releases count from 2
constexpr uint64_t kSequentialGapBytes = 1 << 20;  // the kernel's read-ahead requests arrive out of order
constexpr Clock::duration kWriteBackAfter = 2s;
constexpr Clock::duration kSweepInterval = 60s;
constexpr Clock::duration kAbandonedAfter = 24h;  // until then, a silent mount may only be paused

void logging(const char* failure, const std::function<void()>& work) {
  try {
    work();
  } catch (...) {
    report_failure([&] { return failure; });
  }
}

// Lock order: a file, then its directory.
class Volume final : public FileSystem {
 public:
  Volume(Store& store, const Layout& layout, bool read_only) : volume_{store, layout}, read_only_(read_only) {
    inodes_.refer(kRoot);
    attributes(kRoot);
  }

  bool is_volume() const override { return true; }

  std::string describe(InodeId id) override {
    const InodeTable::Pointer inode = inodes_.find(id);
    return inode ? LockedInode(inode)->describe() : "inode " + std::to_string(id);
  }

  std::optional<Stat> lookup(const Caller& caller, const Place& place) override {
    const bool reopening = note_lookup(caller, 0);
    std::optional<Stat> found;
    InodeId missing = 0;
    volume_.store.retry([&] {
      const InodeId id = resolve(place);
      if (id == 0) return true;
      if (id == missing) throw Errno(EIO, "its inode " + std::to_string(id) + " is missing; remove the name");
      found = with_reference(id, [&](const LockedInode& inode) -> std::optional<Stat> {
        if (inode->attributes().directory()) {
          inode->refresh_if_old();
        } else {
          inode->refresh(reopening);
        }
        if (inode->gone()) return std::nullopt;
        if (reopening) inode->keep_chunks_until = Clock::now() + 1s;
        inode->name = place.name;
        return inode->stat();
      });
      missing = id;
      return found.has_value();
    });
    if (reopening && found) note_lookup(caller, found->st_ino);
    if (reopening && !found) take_reopening(caller);
    if (found) show_hidden_change(found->st_ino);
    return found;
  }

  void forget(InodeId id, uint64_t references) override { inodes_.forget(id, references); }

  Stat attributes(InodeId id) override {
    const Stat stat = [&] {
      const LockedInode inode(inodes_.find(id));
      inode->refresh_if_old();
      if (id == kRoot && inode->gone()) throw Errno(ESTALE, "the volume was deleted");
      return inode->stat();
    }();
    show_hidden_change(id);
    return stat;
  }

  Stat change(InodeId id, const AttributeChange& change) override {
    const LockedInode inode(inodes_.find(id));
    const auto edit = [&](Attributes& attributes) {
      if (change.mode) attributes.mode = (attributes.mode & S_IFMT) | *change.mode;
      attributes.uid = change.uid.value_or(attributes.uid);
      attributes.gid = change.gid.value_or(attributes.gid);
      attributes.atime_ns = change.atime_ns.value_or(attributes.atime_ns);
      attributes.mtime_ns = change.mtime_ns.value_or(attributes.mtime_ns);
      attributes.ctime_ns = now_ns();
    };
    if (change.size) {
      truncate(inode, *change.size, edit);
    } else {
      if (inode->attributes().directory()) inode->expire();  // no commit compares the time of its entries
      inode->refresh_if_old();
      inode->commit(edit);
    }
    return inode->stat();
  }

  std::vector<DirectoryEntry> list(InodeId directory) override {
    LockedInode(inodes_.find(directory))->refresh_if_old();
    const InodeId parent = LockedInode(inodes_.find(directory))->attributes().parent;
    std::vector<DirectoryEntry> entries{{".", directory, S_IFDIR}, {"..", parent, S_IFDIR}};
    const std::string prefix = volume_.layout.entry({directory, ""});
    volume_.cache.scan(prefix, prefix_end(prefix), [&](const aspen::Entry& row) {
      const Link link = Link::decode(row);
      entries.push_back({row.key.substr(prefix.size()), link.id, static_cast<mode_t>(link.type)});
    });
    return entries;
  }

  Stat make(const Caller& caller, const Place& place, const NewFile& file) override {
    return *with_reference(next_number(), [&](const LockedInode& inode) {
      const Attributes made = new_attributes(caller, place, file);
      inode->created(made, tree_.create(inode->id, made, place));
      inode->name = place.name;
      return inode->stat();
    });
  }

  Stat create(const Caller& caller, const Place& place, mode_t mode, Handle& handle) override {
    try {
      const Stat stat = make(caller, place, {.mode = mode});
      const LockedInode inode(inodes_.find(stat.st_ino));
      if (!inode->has_chunks()) inode->refresh(true);
      add_open(inode, handle);
      return stat;
    } catch (const Errno& error) {
      if (error.number == EEXIST && (handle.flags & O_EXCL) == 0) reopen(caller);
      throw;
    }
  }

  Stat link(InodeId id, const Place& place) override {
    LockedInode(inodes_.find(id))->store_changes();
    tree_.link(id, place);
    return *with_reference(id, [](const LockedInode& inode) { return inode->refresh(), inode->stat(); });
  }

  std::string link_target(InodeId id) override { return LockedInode(inodes_.find(id))->attributes().target; }

  void remove(const Place& place, bool directory) override { tree_.remove(place, directory); }

  InodeId rename(const Place& from, const Place& to, bool replace) override {
    store_before_rename(from);
    return tree_.rename(from, to, replace);
  }

  std::pair<InodeId, InodeId> exchange(const Place& first, const Place& second) override {
    store_before_rename(first);
    store_before_rename(second);
    return tree_.exchange(first, second);
  }

  std::string get_xattr(InodeId id, const std::string& name) override {
    return read_xattr(volume_, id, name);
  }

  aspen::Strings list_xattrs(InodeId id) override { return xattr_names(volume_, id); }

  void set_xattr(InodeId id, const std::string& name, std::optional<std::string_view> value,
                 int flags) override {
    write_xattr(volume_, id, name, value, flags);
    LockedInode(inodes_.find(id))->expire();
  }

  std::optional<FileLock> test_lock(const FileLock& wanted) override { return locking_.test(wanted); }

  void set_lock(const FileLock& wanted, const Interrupted& interrupted) override {
    locking_.set(wanted, interrupted);
  }

  void end_locks(InodeId id, const Handle& handle, uint64_t owner) override {
    locking_.close(id, handle.number(), owner);
  }

  void open(const Caller& caller, InodeId id, Handle& handle) override {
    const LockedInode inode(inodes_.find(id));
    const bool again = take_reopening(caller) == id;
    try {
      if ((handle.flags & O_TRUNC) == 0) keep_pins(inode);
      if (!again || handle.writes() || !inode->has_chunks()) inode->refresh(true);
      if (!again && inode->gone()) reopen(caller);
      if (handle.flags & O_TRUNC) truncate(inode, 0, privileges_dropped(caller, inode));
      add_open(inode, handle);
    } catch (...) {
      if (inode->opens() == 0) end_holds(id);
      throw;
    }
    handle.losses_reported = inode->losses();
    handle.keep_cache = !inode->take_changed();
    if (!handle.keep_cache) kernel.drop_attributes(id);
  }

  Bytes read(InodeId id, Handle& handle, uint64_t offset, size_t size) override {
    const uint64_t previous = handle.read_end.exchange(offset + size);
    const bool sequential =
        previous != 0 && std::max(previous, offset) - std::min(previous, offset) < kSequentialGapBytes;
    const LockedInode inode(inodes_.find(id));
    keep_pins(inode);
    return inode->read(offset, size, sequential);
  }

  void write(const Caller& caller, InodeId id, const Handle& handle, std::optional<uint64_t> offset,
             std::string_view data) override {
    std::optional<uint64_t> padded_page;
    {
      const LockedInode inode(inodes_.find(id));
      const bool direct = (handle.flags & O_APPEND) != 0;
      if (const Inode::Edit edit = direct ? privileges_dropped(caller, inode) : nullptr) inode->commit(edit);
      inode->write(offset, data);
      if (direct && !offset) padded_page = inode->take_read_end();
    }
    if (padded_page) kernel.drop_pages(id, *padded_page);
  }

  void write_pages(InodeId id, uint64_t offset, std::string_view pages) override {
    LockedInode(inodes_.find(id))->write_pages(offset, pages);
  }

  void extend(InodeId id, uint64_t size) override { LockedInode(inodes_.find(id))->resize(size, false); }

  void sync(InodeId id, Handle& handle) override {
    const LockedInode inode(inodes_.find(id));
    inode->store_changes();
    if (std::exchange(handle.losses_reported, inode->losses()) != inode->losses())
      throw Errno(EIO, "earlier writes were dropped, for the cause that was logged then");
  }

  void write_back(InodeId id) override {
    logging("cannot store a mapping's writes yet", [&] { LockedInode(inodes_.find(id))->store_changes(); });
  }

  void release(InodeId id, const Handle& handle) override {
    locking_.release(id, handle.number());
    const LockedInode inode(inodes_.find(id));
    // Writes through a mapping can come after the last close.
    try {
      if (inode->opens() == 1 && !inode->failed()) inode->store_changes();
    } catch (...) {
      remove_open(inode);
      throw;
    }
    remove_open(inode);
  }

  void maintain() override {
    logging("cannot keep the file locks", [&] { locking_.maintain(); });
    logging("cannot keep removed files that are open", [&] { volume_.holds.maintain(); });
    store_open_files(kWriteBackAfter);
    {
      const std::lock_guard lock(reopening_mutex_);
      std::erase_if(reopening_, [&](const auto& each) {
        return Clock::now() - each.second.since > volume_.store.timeout;
      });
    }
    if (read_only_ || Clock::now() < next_sweep_) return;
    next_sweep_ = Clock::now() + kSweepInterval;
    logging("cannot sweep removed files",
            [&] { sweep_orphans(volume_.store, volume_.layout, kAbandonedAfter); });
    if (Clock::now() < next_lock_sweep_) return;
    next_lock_sweep_ = Clock::now() + kAbandonedAfter;
    logging("cannot sweep locks", [&] { sweep_locks(volume_.store, volume_.layout); });
  }

  void prepare_to_stop() override {
    for (const InodeTable::Pointer& inode : inodes_.open()) kernel.drop_pages(inode->id, 0);
  }

  bool finish() override {
    const bool stored = store_open_files({});
    for (const InodeTable::Pointer& inode : inodes_.open()) {
      locking_.drop_all(inode->id);
      logging("cannot free a removed file", [&] { end_holds(inode->id); });
    }
    return stored;
  }

 private:
  // The kernel repeats an open once after ESTALE, with new lookups. The second open takes what they found, or
  // a file that is replaced often could never be opened.
  struct Reopening {
    InodeId found;
    Clock::time_point since;
  };

  bool note_lookup(const Caller& caller, InodeId found) {
    const std::lock_guard lock(reopening_mutex_);
    const auto reopening = reopening_.find(caller.pid);
    if (reopening != reopening_.end()) reopening->second.found = found;
    return reopening != reopening_.end();
  }

  InodeId take_reopening(const Caller& caller) {
    const std::lock_guard lock(reopening_mutex_);
    const auto reopening = reopening_.extract(caller.pid);
    return reopening ? reopening.mapped().found : 0;
  }

  [[noreturn]] void reopen(const Caller& caller) {
    const std::lock_guard lock(reopening_mutex_);
    reopening_[caller.pid] = {0, Clock::now()};
    throw Errno(ESTALE);
  }

  InodeId resolve(const Place& place) {
    const std::string key = volume_.layout.entry(place);
    InodeId id = 0;
    volume_.cache.scan(key, key + '\0', [&](const aspen::Entry& row) { id = Link::decode(row).id; });
    return id;
  }

  // The reference stays only if `body` gives attributes for the kernel.
  std::optional<Stat> with_reference(InodeId id,
                                     const std::function<std::optional<Stat>(const LockedInode&)>& body) {
    const LockedInode inode(inodes_.refer(id));
    try {
      if (const std::optional<Stat> stat = body(inode)) return stat;
    } catch (...) {
      inodes_.forget(id, 1);
      throw;
    }
    inodes_.forget(id, 1);
    return std::nullopt;
  }

  // Not for other changes: the kernel ignores the size in a reply that an invalidation has overtaken.
  void show_hidden_change(InodeId id) {
    const bool hidden = LockedInode(inodes_.find(id))->take_hidden_change();
    if (hidden && id != kRoot) kernel.drop_pages(id, 0);
  }

  // With a counter, a volume and its promoted copy would give one number to different files. A mirror can
  // then put one in the place of the other, while a mount has it open.
  InodeId next_number() {
    const std::lock_guard lock(numbers_mutex_);
    while (next_number_ == numbers_end_) {
      const InodeId first = random_id() * kNumbersPerBlock % kNodeStep;
      const std::string key = volume_.layout.inode(first);
      if (first < kRandomNumberMin || volume_.store.any(key.substr(0, key.size() - kBlockDigits))) continue;
      next_number_ = first, numbers_end_ = first + kNumbersPerBlock;
    }
    return next_number_++;
  }

  Attributes new_attributes(const Caller& caller, const Place& place, const NewFile& file) {
    const Stat parent = attributes(place.directory);
    if (parent.st_nlink == 0) throw Errno(ENOENT);
    Attributes made{.mode = file.mode,
                    .uid = caller.uid,
                    .gid = caller.gid,
                    .links = 1,
                    .size = file.target.size(),
                    .device = file.device,
                    .target = file.target};
    made.atime_ns = made.mtime_ns = made.ctime_ns = now_ns();
    if (parent.st_mode & S_ISGID) made.gid = parent.st_gid;
    if (made.directory())
      made.links = 2, made.parent = place.directory, made.mode |= parent.st_mode & S_ISGID;
    return made;
  }

  // Otherwise another mount could see the new name with a part of the contents.
  void store_before_rename(const Place& place) {
    if (volume_.unstored_bytes == 0) return;
    if (const InodeTable::Pointer inode = inodes_.find(resolve(place))) LockedInode(inode)->store_changes();
  }

  bool store_open_files(Clock::duration age) {
    bool stored = true;
    for (const InodeTable::Pointer& each : inodes_.open()) {
      try {
        const LockedInode inode(each);
        if (Clock::now() - inode->dirty_since >= age || age == Clock::duration::zero())
          inode->store_changes();
      } catch (...) {
        report_failure([&] { return "cannot store " + describe(each->id); });
        LockedInode(each)->dirty_since = Clock::now() + volume_.store.timeout;
        stored = false;
      }
    }
    return stored;
  }

  static void truncate(const LockedInode& inode, uint64_t size, const Inode::Edit& edit) {
    if (!inode->has_chunks()) inode->refresh(true);
    if (inode->gone()) throw Errno(ESTALE);
    inode->resize(size, true, edit);
  }

  // The kernel leaves this to the file system when an open truncates, and when a write bypasses its cache.
  static Inode::Edit privileges_dropped(const Caller& caller, const LockedInode& inode) {
    const uint64_t mode = inode->attributes().mode,
                   bits = mode & (mode & S_IXGRP ? S_ISUID | S_ISGID : S_ISUID);
    if (bits == 0 || caller.uid == 0) return nullptr;
    return [bits](Attributes& attributes) { attributes.mode &= ~bits; };
  }

  void keep_pins(const LockedInode& inode) {
    if (inode->attributes().large != 0) volume_.holds.add_reader(inode->id);
  }

  void end_holds(InodeId id) {
    if (volume_.holds.release(id) && !read_only_) purge_orphan(volume_.store, volume_.layout, id);
  }

  void add_open(const LockedInode& inode, const Handle& handle) {
    if (!inode->has_chunks()) throw Errno(ESTALE);
    inode->open();
    if (handle.flags & O_APPEND) inode->has_appenders = true;
    inodes_.set_open(inode.pointer, true);
  }

  void remove_open(const LockedInode& inode) {
    inode->close();
    if (inode->opens() != 0) return;
    inodes_.set_open(inode.pointer, false);
    inode->held = false;
    end_holds(inode->id);
  }

  VolumeContext volume_;
  InodeTable inodes_{volume_};
  Tree tree_{volume_, inodes_};
  Locking locking_{volume_, inodes_, kernel};
  const bool read_only_;
  Clock::time_point next_sweep_{}, next_lock_sweep_ = Clock::now() + kAbandonedAfter;
  std::mutex numbers_mutex_;
  InodeId next_number_ = 0, numbers_end_ = 0;
  std::mutex reopening_mutex_;
  std::map<pid_t, Reopening> reopening_;
};

}  // namespace

std::unique_ptr<FileSystem> make_volume(Store& store, const Layout& layout, bool read_only) {
  return std::make_unique<Volume>(store, layout, read_only);
}

}  // namespace layers::fuse
