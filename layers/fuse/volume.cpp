#include "layers/fuse/volume.hpp"

#include <fcntl.h>

#include "layers/fuse/tree.hpp"
#include "layers/fuse/volumes.hpp"

namespace layers::fuse {
namespace {

constexpr uint64_t kNumbersPerBlock = 4096;
constexpr uint64_t kSequentialGapBytes = 1 << 20;  // the kernel's read-ahead requests arrive out of order
constexpr Clock::duration kWriteBackAfter = 2s;
constexpr Clock::duration kSweepInterval = 60s;

// An inode, locked.
class LockedInode {
 public:
  explicit LockedInode(InodeTable::Pointer inode) : pointer(std::move(inode)) {
    if (!pointer) throw Errno(ESTALE);
    lock_ = std::unique_lock(pointer->mutex);
  }
  Inode* operator->() const { return pointer.get(); }

  const InodeTable::Pointer pointer;

 private:
  std::unique_lock<std::mutex> lock_;
};

// Lock order: a file, then its directory.
class Volume final : public FileSystem {
 public:
  Volume(Store& store, const Layout& layout, bool read_only) : volume_{store, layout}, read_only_(read_only) {
    inodes_.refer(kRoot);
    attributes(kRoot);
  }

  bool cacheable() const override { return true; }

  std::string describe(InodeId id) override {
    if (id == kRoot) return "the root directory";
    std::string number = "inode " + std::to_string(id);
    const InodeTable::Pointer inode = inodes_.find(id);
    if (!inode) return number;
    const LockedInode locked(inode);
    if (inode->entry_keys.empty()) return number;
    const std::string& key = *inode->entry_keys.begin();
    return "`" + key.substr(key.rfind('/') + 1) + "` (" + number + ")";
  }

  std::optional<Stat> lookup(const Caller& caller, const Place& place) override {
    const std::string key = volume_.layout.entry(place);
    const bool reopening = note_lookup(caller, 0);
    std::optional<Stat> found;
    InodeId missing = 0;
    volume_.store.retry([&] {
      const InodeId id = resolve(place);
      if (id == 0) return true;
      if (id == missing) throw Errno(EIO, "its inode " + std::to_string(id) + " is missing; remove the name");
      found = with_reference(id, [&](const LockedInode& inode) -> std::optional<Stat> {
        inode->refresh(reopening);
        if (inode->gone()) return std::nullopt;
        if (reopening) inode->keep_chunks_until = Clock::now() + 1s;
        inode->entry_keys.insert(key);
        return inode->stat();
      });
      missing = id;
      return found.has_value();
    });
    if (reopening && found) note_lookup(caller, found->st_ino);
    if (reopening && !found) take_reopening(caller);
    return found;
  }

  void forget(InodeId id, uint64_t references) override { inodes_.forget(id, references); }

  Stat attributes(InodeId id) override {
    const LockedInode inode(inodes_.find(id));
    inode->refresh_if_old();
    if (id == kRoot && inode->gone()) throw Errno(ESTALE, "the volume was deleted");
    return inode->stat();
  }

  Stat change(InodeId id, const AttributeChange& change) override {
    const LockedInode inode(inodes_.find(id));
    if (change.size && change.by_descriptor) {
      mark_dirty(inode)->truncate(*change.size);
    } else if (change.size) {
      truncate_now(inode, *change.size);
    }
    if (change.size && !change.mode) return inode->stat();
    inode->refresh_if_old();
    inode->edit([&](Attributes& attributes) {
      if (change.mode) attributes.mode = (attributes.mode & S_IFMT) | *change.mode;
      attributes.uid = change.uid.value_or(attributes.uid);
      attributes.gid = change.gid.value_or(attributes.gid);
      attributes.atime_ns = change.atime_ns.value_or(attributes.atime_ns);
      attributes.mtime_ns = change.mtime_ns.value_or(attributes.mtime_ns);
      attributes.ctime_ns = now_ns();
    });
    return inode->stat();
  }

  std::vector<DirectoryEntry> list(InodeId directory) override {
    const InodeId parent = LockedInode(inodes_.find(directory))->attributes().parent;
    std::vector<DirectoryEntry> entries{{".", directory, S_IFDIR}, {"..", parent, S_IFDIR}};
    const std::map<std::string, InodeTable::Pointer> unstored = inodes_.new_in(directory);
    for (const auto& [name, inode] : unstored) entries.push_back({name, inode->id, S_IFREG});
    const std::string prefix = volume_.layout.entry({directory, ""});
    volume_.store.scan({.prefix = prefix}, [&](const aspen::Entry& row) {
      const Link link = Link::decode(row);
      if (std::string name = row.key.substr(prefix.size()); !unstored.contains(name))
        entries.push_back({std::move(name), link.id, static_cast<mode_t>(link.type)});
    });
    return entries;
  }

  Stat make(const Caller& caller, const Place& place, const NewFile& file) override {
    return *with_reference(next_number(), [&](const LockedInode& inode) {
      start_new(inode, caller, place, file, false);
      commit(inode);
      inode->close();
      return inode->stat();
    });
  }

  // A create that would overwrite the file anyway needs no commit of its own: the first sync stores the name
  // with the contents.
  Stat create(const Caller& caller, const Place& place, mode_t mode, Handle& handle) override {
    const bool deferred =
        (handle.flags & (O_TRUNC | O_EXCL)) == O_TRUNC && (handle.flags & O_ACCMODE) != O_RDONLY;
    return *with_reference(next_number(), [&](const LockedInode& inode) {
      start_new(inode, caller, place, {.mode = mode}, deferred);
      if (deferred) {
        inode->dirty_since = Clock::now();
        inodes_.set_new(place, inode.pointer);
        touch(place.directory, false);
      } else {
        try {
          commit(inode);
        } catch (const Errno& error) {
          // After ESTALE the kernel looks the name up again, and checks the permissions of what it finds.
          if (error.number == EEXIST && (handle.flags & O_EXCL) == 0) throw Errno(ESTALE);
          throw;
        }
      }
      add_open(inode);
      return inode->stat();
    });
  }

  Stat link(InodeId id, const Place& place) override {
    sync(id);
    tree_.link(id, place);
    return *with_reference(id, [](const LockedInode& inode) { return inode->refresh(), inode->stat(); });
  }

  std::string link_target(InodeId id) override { return LockedInode(inodes_.find(id))->attributes().target; }

  void remove(const Place& place, bool directory) override {
    store_new(place);
    tree_.remove(place, directory);
  }

  // The contents are stored first, so that no mount sees the new name with a part of them.
  void rename(const Place& from, const Place& to, bool replace) override {
    const std::string key = volume_.layout.entry(from);
    for (const InodeTable::Pointer& each : inodes_.open()) {
      const LockedInode inode(each);
      if (inode->dirty() && inode->entry_keys.contains(key)) commit(inode);
    }
    store_new(to);
    tree_.rename(from, to, replace);
  }

  void open(const Caller& caller, InodeId id, Handle& handle) override {
    const LockedInode inode(inodes_.find(id));
    const bool reading = (handle.flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY;
    if (take_reopening(caller) == id) {
      if (!reading || !inode->has_chunks()) inode->refresh(true);
      if (!inode->has_chunks()) throw Errno(ESTALE);
    } else if (!revalidate(inode)) {
      const std::lock_guard lock(reopening_mutex_);
      reopening_[caller.pid] = {0, Clock::now()};
      throw Errno(ESTALE);
    }
    handle.keep_cache = !inode->take_changed();
    if (handle.flags & O_TRUNC && caller.uid != 0) drop_privileges(inode);
    add_open(inode);
    if (handle.flags & O_TRUNC) mark_dirty(inode)->truncate(0);
  }

  Bytes read(InodeId id, Handle& handle, uint64_t offset, size_t size) override {
    const uint64_t previous = handle.read_end.exchange(offset + size);
    const bool sequential =
        previous != 0 && std::max(previous, offset) - std::min(previous, offset) < kSequentialGapBytes;
    return LockedInode(inodes_.find(id))->read(offset, size, sequential);
  }

  void write(InodeId id, std::optional<uint64_t> offset, std::string_view data) override {
    const LockedInode inode(inodes_.find(id));
    if (inode->full()) commit(inode);
    mark_dirty(inode)->write(offset, data);
  }

  void sync(InodeId id) override {
    for (const auto& unstored : inodes_.new_in(id)) store_changes(LockedInode(unstored.second));
    store_changes(LockedInode(inodes_.find(id)));
  }

  void release(InodeId id) override {
    const LockedInode inode(inodes_.find(id));
    // Writes through a mapping can come after the last close.
    try {
      if (inode->opens() == 1 && !inode->failed()) store_changes(inode);
    } catch (...) {
      remove_open(inode);
      throw;
    }
    remove_open(inode);
  }

  void maintain() override {
    store_open_files(kWriteBackAfter);
    {
      const std::lock_guard lock(reopening_mutex_);
      std::erase_if(reopening_, [&](const auto& each) {
        return Clock::now() - each.second.since > volume_.store.timeout;
      });
    }
    if (read_only_ || Clock::now() < next_sweep_) return;
    next_sweep_ = Clock::now() + kSweepInterval;
    try {
      sweep_orphans(volume_.store, volume_.layout);
    } catch (...) {
      report_failure([] { return "cannot sweep removed files"; });
    }
  }

  bool finish() override { return store_open_files({}); }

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

  // Reads the file, and returns false if a name that the kernel has cached no longer leads to it.
  bool revalidate(const LockedInode& inode) {
    if (inode->new_place()) return true;
    std::vector<aspen::Op<std::optional<aspen::Entry>>> reads;
    if (inode->entry_keys.size() > 64) return inode->entry_keys.clear(), false;
    for (const std::string& key : inode->entry_keys) reads.push_back(volume_.store.start_get(key));
    inode->refresh(true);
    bool valid = !inode->gone();
    for (const auto& read : reads) {
      const std::optional<aspen::Entry> row = volume_.store.wait(read);
      valid = valid && row && Link::decode(*row).id == inode->id;
    }
    if (!valid) inode->entry_keys.clear();
    return valid;
  }

  InodeId resolve(const Place& place) {
    if (const InodeTable::Pointer unstored = inodes_.new_at(place)) return unstored->id;
    const std::optional<aspen::Entry> row = volume_.store.get(volume_.layout.entry(place));
    return row ? Link::decode(*row).id : 0;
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

  InodeId next_number() {
    const std::lock_guard lock(numbers_mutex_);
    if (next_number_ != numbers_end_) return next_number_++;
    InodeId first = 0;
    volume_.store.retry([&] {
      Update update(volume_.store, volume_.layout);
      const std::optional<aspen::Entry> row = update.read(volume_.layout.counter());
      if (!row) throw Errno(ESTALE, "the volume was deleted");
      first = decode_number(*row);
      update.batch.put(row->key, encode_number(first + kNumbersPerBlock));
      return update.commit() != 0;
    });
    next_number_ = first + 1, numbers_end_ = first + kNumbersPerBlock;
    return first;
  }

  void start_new(const LockedInode& inode, const Caller& caller, const Place& place, const NewFile& file,
                 bool replace) {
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
    inode->start_new(place, made, replace);
    inode->entry_keys.insert(volume_.layout.entry(place));
  }

  void touch(InodeId directory, bool links_changed) {
    const InodeTable::Pointer found = inodes_.find(directory);
    if (!found) return;
    const LockedInode inode(found);
    inode->touch(now_ns());
    if (links_changed) inode->expire();
  }

  void commit(const LockedInode& inode) {
    const std::optional<Place> place = inode->new_place();
    const auto stored = [&] {
      if (!place || inode->new_place()) return;
      inodes_.set_new(*place, nullptr);
      touch(place->directory, inode->attributes().directory());
    };
    try {
      inode->commit();
    } catch (...) {
      stored();
      throw;
    }
    stored();
  }

  // Nobody can open an orphan, so its changes need not be durable.
  void store_changes(const LockedInode& inode) {
    if (inode->dirty() && !inode->held) commit(inode);
  }

  void store_new(const Place& place) {
    if (const InodeTable::Pointer unstored = inodes_.new_at(place)) store_changes(LockedInode(unstored));
  }

  bool store_open_files(Clock::duration age) {
    bool stored = true;
    for (const InodeTable::Pointer& each : inodes_.open()) {
      try {
        const LockedInode inode(each);
        if (Clock::now() - inode->dirty_since >= age || age == Clock::duration::zero()) store_changes(inode);
      } catch (...) {
        report_failure([&] { return "cannot store " + describe(each->id); });
        LockedInode(each)->dirty_since = Clock::now() + volume_.store.timeout;
        stored = false;
      }
    }
    return stored;
  }

  static const LockedInode& mark_dirty(const LockedInode& inode) {
    if (!inode->dirty()) inode->dirty_since = Clock::now();
    return inode;
  }

  void truncate_now(const LockedInode& inode, uint64_t size) {
    inode->refresh(true);
    if (inode->gone()) throw Errno(ESTALE);
    add_open(inode);
    try {
      inode->truncate(size);
      commit(inode);
    } catch (...) {
      remove_open(inode);
      throw;
    }
    remove_open(inode);
  }

  // The kernel leaves this to the file system when an open truncates.
  static void drop_privileges(const LockedInode& inode) {
    const uint64_t mode = inode->attributes().mode,
                   bits = mode & (mode & S_IXGRP ? S_ISUID | S_ISGID : S_ISUID);
    if (bits != 0) inode->edit([bits](Attributes& attributes) { attributes.mode &= ~bits; });
  }

  void add_open(const LockedInode& inode) {
    inode->open();
    inodes_.set_open(inode.pointer, true);
  }

  void remove_open(const LockedInode& inode) {
    if (inode->opens() == 1 && inode->new_place()) inodes_.set_new(*inode->new_place(), nullptr);
    inode->close();
    if (inode->opens() != 0) return;
    inodes_.set_open(inode.pointer, false);
    if (std::exchange(inode->held, false)) purge_orphan(volume_.store, volume_.layout, inode->id);
  }

  VolumeContext volume_;
  InodeTable inodes_{volume_};
  Tree tree_{volume_, inodes_};
  const bool read_only_;
  Clock::time_point next_sweep_{};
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
