#include "layers/fuse/key_view.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <set>

#include "layers/fuse/changes.hpp"
#include "layers/fuse/key_name.hpp"
#include "layers/support/basics.hpp"

namespace layers::fuse {
namespace {

constexpr size_t kKeyBytesMax = 4096;
constexpr uint64_t kValueBytesMax = 4 << 20;
constexpr size_t kRenamedKeysMax = 1000;
constexpr size_t kEmptyDirectoriesMax = 100'000;
constexpr InodeId kUnknownInode = 0xffffffff;  // what FUSE lists for an entry that has not been looked up

// A file or directory that the kernel knows.
struct KeyNode {
  std::string path;  // the key, or the prefix
  bool directory{};
  uint64_t references{};
  uint64_t opens{};
  uint64_t revision{};  // 0: the key is not stored
  uint64_t stored_size{};
  int64_t seen_ns = now_ns();                // when it last changed, as far as this mount knows
  std::shared_ptr<const std::string> value;  // while it is open
  Changes changes;
  std::set<std::pair<uint64_t, uint64_t>> in_doubt;  // the sizes and offsets of appends that timed out
  bool removed{};
  bool failed{};  // a sync has reported that the changes are not stored
};

// Serves one request at a time.
class KeyView final : public FileSystem {
 public:
  KeyView(Store& store, const std::string& prefix) : store_(store) {
    store_.any(prefix);
    refer(prefix, true);
  }

  bool is_volume() const override { return false; }

  std::string describe(InodeId id) override {
    const std::lock_guard lock(mutex_);
    const auto found = nodes_.find(id);
    if (found == nodes_.end()) return "a removed key";
    return (found->second.directory ? "the prefix `" : "the key `") + found->second.path + "`";
  }

  std::optional<Stat> lookup(const Caller&, const Place& place) override {
    const std::lock_guard lock(mutex_);
    const std::optional<KeyPart> part = part_of(place.name);
    if (!part) return std::nullopt;
    const std::string key = key_of(place);
    if (const KeyNode* node = known(key, false); node && dirty(*node)) return stat_of(refer(key, false));
    if (!part->beside_directory && is_directory(key + '/')) return stat_of(refer(key + '/', true));
    std::optional<aspen::Entry> entry = key.empty() ? std::nullopt : store_.get(key);
    if (!entry) return std::nullopt;
    const InodeId id = refer(key, false);
    adopt(nodes_.at(id), std::move(*entry));
    return stat_of(id);
  }

  void forget(InodeId id, uint64_t references) override {
    const std::lock_guard lock(mutex_);
    const auto found = nodes_.find(id);
    if (id == kRoot || found == nodes_.end() || (found->second.references -= references) != 0) return;
    if (!found->second.removed) ids_.erase({found->second.directory, found->second.path});
    nodes_.erase(found);
  }

  Stat attributes(InodeId id) override {
    const std::lock_guard lock(mutex_);
    return stat_of(id);
  }

  // Keys have no mode, owner or times. Refusing to set them would break `cp -p`, `mv` and `sed -i`.
  Stat change(InodeId id, const AttributeChange& change) override {
    const std::lock_guard lock(mutex_);
    KeyNode& node = nodes_.at(id);
    if (!change.size) return stat_of(id);
    if (*change.size > kValueBytesMax) throw Errno(EFBIG);
    node.changes.truncate(*change.size);
    node.failed = false;
    if (node.opens == 0) {
      close(node);
    } else if (!change.by_descriptor) {
      store(node);
    }
    return stat_of(id);
  }

  std::vector<DirectoryEntry> list(InodeId directory) override {
    const std::lock_guard lock(mutex_);
    const std::string& prefix = nodes_.at(directory).path;
    const auto [directories, files] = children(prefix);
    std::vector<DirectoryEntry> entries{{".", directory, S_IFDIR}, {"..", kUnknownInode, S_IFDIR}};
    const auto add = [&](const KeyPart& part, mode_t type) {
      if (std::string name = name_of(part); name.size() <= kNameBytesMax) {
        entries.push_back({std::move(name), kUnknownInode, type});
      } else {
        warn("`" + prefix + part.bytes + "` is not listed: a file name has at most 255 bytes");
      }
    };
    for (const std::string& part : directories) add({part}, S_IFDIR);
    for (const std::string& part : files) add({part, directories.contains(part)}, S_IFREG);
    return entries;
  }

  Stat make(const Caller&, const Place& place, const NewFile& file) override {
    const std::lock_guard lock(mutex_);
    const std::string key = key_of(place);
    if (S_ISREG(file.mode)) return stat_of(create_key(key));
    if (!S_ISDIR(file.mode)) throw Errno(EPERM);
    if (part_of(place.name)->beside_directory) throw Errno(EINVAL);
    if (empty_directories_.size() >= kEmptyDirectoriesMax) throw Errno(ENOSPC, "too many empty directories");
    empty_directories_.insert(key + '/');
    return stat_of(refer(key + '/', true));
  }

  Stat create(const Caller&, const Place& place, mode_t, Handle& handle) override {
    const std::lock_guard lock(mutex_);
    const std::string key = key_of(place);
    if (key.empty()) throw Errno(EINVAL);
    const bool at_once = (handle.flags & O_EXCL) != 0 || (handle.flags & O_ACCMODE) == O_RDONLY;
    if (KeyNode* deleted_elsewhere = known(key, false)) detach(*deleted_elsewhere);
    const InodeId id = at_once ? create_key(key) : refer(key, false);
    KeyNode& node = nodes_.at(id);
    ++node.opens;
    handle.value = node.value = std::make_shared<std::string>();
    if (!at_once && handle.flags & O_TRUNC) node.changes.truncate(0);
    return stat_of(id);
  }

  void remove(const Place& place, bool directory) override {
    const std::lock_guard lock(mutex_);
    const std::string path = key_of(place) + (directory ? "/" : "");
    if (directory) {
      require_empty(path);
      empty_directories_.erase(path);
    } else {
      store_.wait(store_.node.kv_delete(path, store_.options()));
    }
    if (KeyNode* node = known(path, directory)) detach(*node);
    keep(place.directory);
  }

  InodeId rename(const Place& from, const Place& to, bool replace) override {
    const std::lock_guard lock(mutex_);
    const std::string source = key_of(from), target = key_of(to);
    if (!part_of(from.name)->beside_directory && is_directory(source + '/')) {
      rename_directory(source + '/', target + '/');
    } else if (source != target) {
      rename_file(source, target, replace);
    }
    keep(from.directory);
    return 0;
  }

  void open(const Caller&, InodeId id, Handle& handle) override {
    const std::lock_guard lock(mutex_);
    KeyNode& node = nodes_.at(id);
    ++node.opens;
    try {
      if (node.removed ? !node.value : !reload(node) && !node.value) throw Errno(ESTALE);
      if (handle.flags & O_TRUNC) node.changes.truncate(0), node.failed = false;
    } catch (...) {
      if (--node.opens == 0) node.value.reset();
      throw;
    }
    handle.value = snapshot(node);
  }

  // A handle reads one version to its end, until it writes. Reading from the start again gives the newest.
  Bytes read(InodeId id, Handle& handle, uint64_t offset, size_t size) override {
    const std::lock_guard lock(mutex_);
    KeyNode& node = nodes_.at(id);
    const bool again = handle.read_end.exchange(offset + size) != 0 && offset == 0;
    if (again && !node.removed) reload(node);
    if (!handle.has_written) {
      if (again) handle.value = snapshot(node);
      return {handle.value,
              std::string_view(*handle.value).substr(std::min(offset, handle.value->size()), size)};
    }
    const uint64_t end = std::min(offset + size, node.changes.size(node.value->size()));
    if (offset >= end) return {};
    std::string data = offset < node.value->size() ? node.value->substr(offset, size) : "";
    data.resize(end - offset);
    node.changes.overlay(offset, data);
    return Bytes::of(std::move(data));
  }

  void write(const Caller&, InodeId id, const Handle&, std::optional<uint64_t> offset,
             std::string_view data) override {
    const std::lock_guard lock(mutex_);
    KeyNode& node = nodes_.at(id);
    if (offset.value_or(node.changes.size(node.stored_size)) + data.size() > kValueBytesMax) {
      // Storing the part that fitted would replace the value with a damaged one.
      node.changes.truncate(kValueBytesMax + 1);
      throw Errno(EFBIG, "a value has at most 4 MiB; mount a volume for larger files");
    }
    if (offset) {
      node.changes.write(*offset, data);
    } else {
      node.changes.append(node.stored_size, data);
    }
    node.failed = false;
    node.seen_ns = now_ns();
  }

  void extend(InodeId id, uint64_t size) override {
    const std::lock_guard lock(mutex_);
    if (size > kValueBytesMax) throw Errno(EFBIG);
    nodes_.at(id).changes.extend(size);
  }

  void sync(InodeId id, Handle&) override {
    const std::lock_guard lock(mutex_);
    store(nodes_.at(id));
  }

  void release(InodeId id, const Handle&) override {
    const std::lock_guard lock(mutex_);
    if (KeyNode& node = nodes_.at(id); --node.opens == 0) close(node);
  }

  bool finish() override {
    bool stored = true;
    for (auto& known : nodes_) {
      try {
        close(known.second);
      } catch (...) {
        report_failure([&] { return "cannot store " + describe(known.first); });
        stored = false;
      }
    }
    return stored;
  }

 private:
  std::string key_of(const Place& place) const {
    const std::optional<KeyPart> part = part_of(place.name);
    if (!part) throw Errno(EINVAL, "a leading % marks an escaped name; write it as %%25");
    const std::string key = nodes_.at(place.directory).path + part->bytes;
    if (key.size() > kKeyBytesMax) throw Errno(ENAMETOOLONG);
    return key;
  }

  KeyNode* known(const std::string& path, bool directory) {
    const auto found = ids_.find({directory, path});
    return found == ids_.end() ? nullptr : &nodes_.at(found->second);
  }

  InodeId refer(const std::string& path, bool directory) {
    const auto [found, added] = ids_.try_emplace({directory, path}, next_id_);
    KeyNode& node = nodes_[found->second];
    if (added) ++next_id_, node.path = path, node.directory = directory;
    ++node.references;
    return found->second;
  }

  void detach(KeyNode& node) {
    ids_.erase({node.directory, node.path});
    node.removed = true;
  }

  Stat stat_of(InodeId id) const {
    const KeyNode& node = nodes_.at(id);
    Stat stat{};
    stat.st_ino = id;
    stat.st_mode = node.directory ? S_IFDIR | 0755 : S_IFREG | 0644;
    stat.st_nlink = 1;
    stat.st_uid = geteuid();
    stat.st_gid = getegid();
    stat.st_size = static_cast<off_t>(node.changes.size(node.stored_size));
    stat.st_blocks = (stat.st_size + 511) / 512;
    stat.st_atim = stat.st_mtim = stat.st_ctim = to_timespec(node.seen_ns);
    return stat;
  }

  static void adopt(KeyNode& node, aspen::Entry entry) {
    if (entry.mod_revision != node.revision) node.seen_ns = now_ns();
    node.revision = entry.mod_revision;
    node.stored_size = entry.value.size();
    settle_appends(node, entry.value);
    node.changes.rebase(node.stored_size);
    if (node.opens != 0) node.value = std::make_shared<std::string>(std::move(entry.value));
  }

  static std::shared_ptr<const std::string> snapshot(const KeyNode& node) {
    if (node.changes.empty()) return node.value;
    auto value = std::make_shared<std::string>(*node.value);
    value->resize(node.changes.size(value->size()));
    node.changes.overlay(0, *value);
    return value;
  }

  // An append that timed out counts as stored if `value` has its bytes at its offset.
  static void settle_appends(KeyNode& node, std::string_view value) {
    uint64_t stored = 0;
    for (const auto& [size, offset] : node.in_doubt) {
      if (offset + size <= value.size() && node.changes.appended().starts_with(value.substr(offset, size)))
        stored = size;
    }
    node.changes.drop_appended(stored);
    if (stored != 0) node.in_doubt.clear();
  }

  bool reload(KeyNode& node) {
    std::optional<aspen::Entry> entry = store_.get(node.path);
    if (entry) adopt(node, std::move(*entry));
    return entry.has_value();
  }

  InodeId create_key(const std::string& key) {
    const aspen::Outcome put = store_.apply(aspen::Batch().check(key, aspen::If::absent()).put(key, ""));
    if (!put.succeeded) throw Errno(EEXIST);
    const InodeId id = refer(key, false);
    adopt(nodes_.at(id), {.key = key, .value = {}, .mod_revision = put.revision});
    return id;
  }

  static bool dirty(const KeyNode& node) {
    return !node.directory && !node.removed && (!node.changes.empty() || (node.revision == 0 && node.value));
  }

  void store(KeyNode& node) {
    if (!dirty(node)) return;
    node.failed = true;
    const bool whole = node.changes.cut() == 0;
    store_.retry([&] {
      std::optional<aspen::Entry> base = whole ? std::nullopt : store_.get(node.path);
      if (!whole && !base && node.revision != 0) throw Errno(ESTALE, "it was deleted while it was open");
      std::string value = base ? std::move(base->value) : "";
      settle_appends(node, value);
      node.changes.rebase(value.size());
      if (node.changes.size(value.size()) > kValueBytesMax) throw Errno(EFBIG, "a value has at most 4 MiB");
      value.resize(node.changes.size(value.size()));
      node.changes.overlay(0, value);
      aspen::Batch batch;
      if (!whole)
        batch.check(node.path, base ? aspen::If::revision(base->mod_revision) : aspen::If::absent());
      aspen::Outcome put;
      try {
        put = store_.apply(batch.put(node.path, value));
      } catch (const aspen::Error& error) {
        const uint64_t appended = node.changes.appended().size();
        if (error.applied == aspen::Applied::kMaybe) node.in_doubt.emplace(appended, value.size() - appended);
        throw;
      }
      if (!put.succeeded) return false;
      node.changes = {};
      node.in_doubt.clear();
      node.revision = put.revision;
      adopt(node, {.key = {}, .value = std::move(value), .mod_revision = put.revision});
      return true;
    });
    node.failed = false;
  }

  void close(KeyNode& node) {
    const auto discard = [&] {
      node.changes = {}, node.in_doubt.clear(), node.value.reset(), node.failed = false;
    };
    try {
      if (!node.failed) store(node);
    } catch (...) {
      discard();
      throw;
    }
    discard();
  }

  // The files under a prefix that are not stored yet, or have changes.
  std::vector<KeyNode*> dirty_under(const std::string& prefix) {
    std::vector<KeyNode*> found;
    for (auto each = ids_.lower_bound({false, prefix});
         each != ids_.end() && !each->first.first && each->first.second.starts_with(prefix); ++each) {
      if (KeyNode& node = nodes_.at(each->second); dirty(node)) found.push_back(&node);
    }
    return found;
  }

  bool is_directory(const std::string& prefix) {
    const auto empty = empty_directories_.lower_bound(prefix);
    if (empty != empty_directories_.end() && empty->starts_with(prefix)) return true;
    return prefix.size() <= kKeyBytesMax && (store_.any(prefix) || !dirty_under(prefix).empty());
  }

  // A directory stays after its last key has gone, or `rm -r` would fail.
  void keep(InodeId directory) {
    if (empty_directories_.size() < kEmptyDirectoriesMax)
      empty_directories_.insert(nodes_.at(directory).path);
  }

  void require_empty(const std::string& prefix) {
    const auto below = empty_directories_.upper_bound(prefix);
    if ((below != empty_directories_.end() && below->starts_with(prefix)) || !dirty_under(prefix).empty() ||
        store_.any(prefix))
      throw Errno(ENOTEMPTY);
  }

  // The directories and the files in a directory. It skips over the keys of subdirectories.
  std::pair<std::set<std::string>, std::set<std::string>> children(const std::string& prefix) {
    std::set<std::string> directories, files;
    const auto add = [&](const std::string& path) {
      const size_t slash = path.find('/', prefix.size());
      (slash == std::string::npos ? files : directories)
          .insert(path.substr(prefix.size(), slash - prefix.size()));
      return slash;
    };
    aspen::RangeOptions range{.start = prefix, .end = prefix_end(prefix), .limit = 256, .keys_only = true};
    for (bool more = true; more;) {
      const aspen::Page page = store_.range(range);
      size_t slash = std::string::npos;
      for (const aspen::Entry& entry : page.entries) slash = add(entry.key);
      range.continuation = slash == std::string::npos ? page.continuation : "";
      if (slash != std::string::npos) range.start = prefix_end(page.entries.back().key.substr(0, slash + 1));
      more = page.more;
    }
    for (const KeyNode* node : dirty_under(prefix)) add(node->path);
    for (auto each = empty_directories_.upper_bound(prefix);
         each != empty_directories_.end() && each->starts_with(prefix); ++each)
      add(*each);
    return {std::move(directories), std::move(files)};
  }

  void move(KeyNode& node, const std::string& path) {
    if (KeyNode* replaced = known(path, node.directory)) detach(*replaced);
    auto id = ids_.extract({node.directory, node.path});
    id.key().second = node.path = path;
    ids_.insert(std::move(id));
  }

  void rename_file(const std::string& source, const std::string& target, bool replace) {
    KeyNode* node = known(source, false);
    if (node) store(*node);
    store_.retry([&] {
      const std::optional<aspen::Entry> entry = store_.get(source);
      if (!entry) throw Errno(ENOENT);
      aspen::Batch batch;
      batch.check(source, aspen::If::revision(entry->mod_revision));
      if (!replace) batch.check(target, aspen::If::absent());
      const aspen::Outcome moved = store_.apply(batch.erase(source).put(target, entry->value));
      if (moved.failed_condition == 1) throw Errno(EEXIST);
      return moved.succeeded;
    });
    if (node) move(*node, target);
  }

  void rename_directory(const std::string& source, const std::string& target) {
    using Target = aspen::Comparison::Target;
    for (KeyNode* node : dirty_under(source)) store(*node);
    store_.retry([&] {
      require_empty(target);
      const aspen::Page page = store_.range({.prefix = source, .limit = kRenamedKeysMax});
      aspen::Batch batch;
      batch.compare({.key = source,
                     .end = prefix_end(source),
                     .target = Target::kUnchangedSince,
                     .number = page.revision});
      batch.compare({.key = target, .end = prefix_end(target), .target = Target::kExists, .number = 0});
      uint64_t bytes = 0;
      for (const aspen::Entry& entry : page.entries) {
        const std::string key = target + entry.key.substr(source.size());
        if (key.size() > kKeyBytesMax) throw Errno(ENAMETOOLONG);
        bytes += entry.key.size() + key.size() + entry.value.size();
        if (page.more || bytes > kValueBytesMax) throw Errno(EXDEV);
        batch.erase(entry.key).put(key, entry.value);
      }
      return store_.apply(batch).succeeded;
    });
    for (auto& [id, node] : nodes_) {
      if (!node.removed && node.path.starts_with(source))
        move(node, target + node.path.substr(source.size()));
    }
    for (auto each = empty_directories_.lower_bound(source);
         each != empty_directories_.end() && each->starts_with(source); each = empty_directories_.erase(each))
      empty_directories_.insert(target + each->substr(source.size()));
  }

  Store& store_;
  std::mutex mutex_;
  std::map<InodeId, KeyNode> nodes_;
  std::map<std::pair<bool, std::string>, InodeId> ids_;  // by whether it is a directory, and path
  std::set<std::string> empty_directories_;              // they exist only in this mount
  InodeId next_id_ = kRoot;
};

}  // namespace

std::unique_ptr<FileSystem> make_key_view(Store& store, const std::string& prefix) {
  return std::make_unique<KeyView>(store, prefix);
}

}  // namespace layers::fuse
