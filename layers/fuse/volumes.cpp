#include "layers/fuse/volumes.hpp"

#include <unistd.h>

#include <set>

#include "layers/support/basics.hpp"
#include "layers/support/json.hpp"

namespace layers::fuse {
namespace {

constexpr size_t kVolumeNameBytesMax = 64;
constexpr size_t kPurgedRowsMax = 250;  // a batch has at most 256 unpins

// Until cluster version 6, the release that knows only format 1 can be put back.
uint32_t newest_format(Store& store, const std::string& home) {
  if (std::string_view(aspen_node_default(store.node.handle(), "volume_format")) == "plain") return 1;
  const auto allowed = [&] {
    const Json status = parse_json(store.wait(store.node.status({store.timeout})));
    return field<uint64_t>(status, "cluster_version", 0) >= 6;
  };
  if (allowed()) return kFormatMax;
  // A sole member raises the version when a command needs it, as this one does.
  const std::string key = Layout(home, "").locks_home() + "version";
  try {
    store.wait(store.node.kv_put_ttl(key, "", 1s, store.options()));
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kUnsupported) throw;
  }
  store.apply(aspen::Batch().erase(key));
  return allowed() ? kFormatMax : 1;
}

// Deletes a range of rows with their pins, for as long as `layout` describes the volume that has this name,
// or none has it. Returns whether there were any.
bool purge_range(Store& store, const Layout& layout, const std::string& start, const std::string& end) {
  aspen::RangeOptions range{.start = start, .end = end, .limit = kPurgedRowsMax};
  for (bool found = false;;) {
    const aspen::Page page = store.range(range);
    range.continuation = page.entries.empty() ? page.continuation : "";
    if (page.entries.empty() && !page.more) return found;
    if (page.entries.empty()) continue;
    aspen::Batch batch;
    batch.check(layout.volume(), layout.id().empty() ? aspen::If::absent() : aspen::If::value(layout.id()));
    for (const aspen::Entry& row : page.entries) {
      batch.check(row.key, aspen::If::revision(row.mod_revision)).erase(row.key);
      if (!layout.is_chunk(row.key)) continue;
      try {
        if (const Chunk chunk = Chunk::decode(row); chunk.blob_bytes != 0)
          batch.unpin(chunk.digest, store.node.name_in_store(layout.data_pin()));
      } catch (const Errno& damaged) {
        warn(damaged.what());
      }
    }
    const aspen::Outcome outcome = store.apply(batch);
    if (outcome.failed_condition == 0) throw Errno(ESTALE, "the volume was deleted or created meanwhile");
    if (outcome.succeeded) range.start = page.entries.back().key;
    found = true;
  }
}

// The blobs that have one of the volume's pins, with that pin.
std::set<std::pair<std::string, std::string>> volume_pins(Store& store, const Layout& layout) {
  const std::string data_pin = store.node.name_in_store(layout.data_pin());
  const std::string upload_pin = store.node.name_in_store(layout.upload_pin());
  std::set<std::pair<std::string, std::string>> pins;
  const auto page = [&](const std::string& after) {
    return store.wait(store.node.blob_list(after, {store.timeout}));
  };
  for (const aspen::BlobInfo& blob : aspen::Listing<aspen::BlobInfo>(&aspen::BlobInfo::digest, page)) {
    for (const std::string& pin : blob.pins) {
      if (pin == data_pin || pin == upload_pin) pins.emplace(blob.digest, pin);
    }
  }
  return pins;
}

// Deletes an orphan's inode, after which its mount cannot hold it again. True if purge_orphan is due.
bool claim_orphan(Store& store, const Layout& layout, const aspen::Entry& orphan,
                  std::chrono::nanoseconds grace) {
  const InodeId id = Layout::last_number(orphan.key);
  if (store.get(layout.hold(id))) return false;
  const std::optional<aspen::Entry> inode = store.get(layout.inode(id));
  if (!inode || Attributes::decode(*inode).links != 0) return true;
  aspen::Batch batch;
  batch.check(inode->key, aspen::If::revision(inode->mod_revision));
  batch.check(orphan.key, aspen::If::revision(orphan.mod_revision));
  if (grace != 0s && orphan.value.empty()) {
    store.apply(batch.put(orphan.key, encode_number(now_ns())));
    return false;
  }
  if (grace != 0s && static_cast<int64_t>(decode_number(orphan)) > now_ns() - grace.count()) return false;
  return store.apply(batch.erase(layout.inode(id))).succeeded;
}

}  // namespace

std::string volume_home(const std::string& prefix, const std::string& name) {
  const auto allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.';
  };
  if (name.empty() || name.size() > kVolumeNameBytesMax || name[0] == '.' ||
      !std::ranges::all_of(name, allowed)) {
    throw aspen::Error(
        aspen::Code::kInvalidArgument,
        "a volume's name has 1 to 64 letters, digits, `-`, `_` and `.`, and does not start with `.`");
  }
  return prefix + name + "/";
}

std::optional<Layout> find_volume(Store& store, const std::string& home) {
  const std::optional<aspen::Entry> row = store.get(Layout(home, "").volume());
  if (!row) return std::nullopt;
  Layout layout(home, row->value);
  if (layout.format() > kFormatMax)
    throw aspen::Error(aspen::Code::kUnsupported,
                       "the volume at `" + home + "` has a newer format; upgrade aspen");
  return layout;
}

Layout create_volume(Store& store, const std::string& home) {
  const Layout layout(home, Layout::new_id(newest_format(store, home)));
  Attributes root{.mode = S_IFDIR | 0755, .uid = geteuid(), .gid = getegid(), .links = 2, .parent = kRoot};
  root.atime_ns = root.mtime_ns = root.ctime_ns = now_ns();
  if (layout.format() > 1) root.format = layout.format();
  aspen::Batch batch;
  batch.check(layout.volume(), aspen::If::absent()).put(layout.volume(), layout.id());
  batch.put(layout.inode(kRoot), root.encode()).put(layout.counter(), encode_number(kRoot + 1));
  const aspen::Outcome outcome = store.apply(batch);
  return outcome.succeeded ? layout : Layout(home, outcome.entries.at(0).value);
}

aspen::Strings list_volumes(Store& store, const std::string& prefix) {
  aspen::Strings names;
  aspen::RangeOptions range{.start = prefix, .end = prefix_end(prefix), .limit = 1, .keys_only = true};
  for (bool more = true; more;) {
    const aspen::Page page = store.range(range);
    more = page.more;
    range.continuation = page.continuation;
    if (page.entries.empty()) continue;
    const std::string& key = page.entries[0].key;
    const size_t slash = key.find('/', prefix.size());
    if (slash == std::string::npos) continue;
    const std::string home = key.substr(0, slash + 1);
    if (find_volume(store, home)) names.push_back(key.substr(prefix.size(), slash - prefix.size()));
    range.start = prefix_end(home);
    range.continuation.clear();
  }
  std::ranges::sort(names);
  return names;
}

bool delete_volume(Store& store, const std::string& home) {
  const Layout none(home, "");
  const bool existed = store.wait(store.node.kv_delete(none.volume(), store.options())).existed;
  purge_range(store, none, none.locks_home(), prefix_end(none.locks_home()));
  // Ids sort before `volume`, so this range leaves out the row of a volume that is created meanwhile.
  return purge_range(store, none, home, none.volume()) || existed;
}

bool purge_orphan(Store& store, const Layout& layout, InodeId id) {
  aspen::Batch batch;
  batch.erase(layout.hold(id));
  // A mirror can bring a removed file back.
  if (const auto inode = store.get(layout.inode(id)); inode && Attributes::decode(*inode).links != 0) {
    store.apply(batch.check(inode->key, aspen::If::revision(inode->mod_revision)).erase(layout.orphan(id)));
    return false;
  }
  if (store.any(layout.readers(id))) {
    store.apply(batch.erase(layout.inode(id)));
    return false;
  }
  purge_range(store, layout, layout.inode(id), prefix_end(layout.inode(id)));
  store.apply(batch.erase(layout.orphan(id)).erase_range(layout.xattrs(id), prefix_end(layout.xattrs(id))));
  return true;
}

uint64_t sweep_orphans(Store& store, const Layout& layout, std::chrono::nanoseconds grace) {
  std::vector<aspen::Entry> orphans;
  store.scan({.prefix = layout.orphans()}, [&](const aspen::Entry& row) { orphans.push_back(row); });
  return std::ranges::count_if(orphans, [&](const aspen::Entry& row) {
    return claim_orphan(store, layout, row, grace) &&
           purge_orphan(store, layout, Layout::last_number(row.key));
  });
}

bool erase_dead_locks(Store& store, const Layout& layout, const std::string& key) {
  const std::string mount = layout.mount(Layout::last_number(key));
  return !store.get(mount) &&
         store.apply(aspen::Batch().check(mount, aspen::If::absent()).erase(key)).succeeded;
}

void sweep_locks(Store& store, const Layout& layout) {
  store.scan({.prefix = layout.locks(), .keys_only = true},
             [&](const aspen::Entry& row) { erase_dead_locks(store, layout, row.key); });
}

Swept sweep_volume(Store& store, const Layout& layout) {
  Swept swept{.files = sweep_orphans(store, layout, 0s)};
  sweep_locks(store, layout);
  // What an interrupted deletion has left of an earlier volume of this name.
  purge_range(store, layout, layout.home(), layout.root());
  purge_range(store, layout, prefix_end(layout.root()), layout.volume());

  // Pins are read first. One whose row is missing afterwards can never get a row again. A mount that loses
  // the pin of an upload uploads again.
  std::set<std::pair<std::string, std::string>> leaked = volume_pins(store, layout);
  const std::string data_pin = store.node.name_in_store(layout.data_pin());
  std::set<InodeId> without_inode;
  // A release without extended attributes leaves them behind when it removes a file.
  store.scan({.prefix = layout.xattrs(), .keys_only = true}, [&](const aspen::Entry& row) {
    without_inode.insert(Layout::last_number(row.key.substr(0, layout.xattrs(kRoot).size() - 1)));
  });
  std::string inode_key = "none";
  store.scan({.prefix = layout.inodes()}, [&](const aspen::Entry& row) {
    const std::string owner = row.key.substr(0, layout.inode(kRoot).size());
    if (row.key == owner) inode_key = owner, without_inode.erase(Layout::last_number(owner));
    if (owner != inode_key) without_inode.insert(Layout::last_number(owner));
    if (layout.is_chunk(row.key)) leaked.erase({Chunk::decode(row).digest, data_pin});
  });
  for (const InodeId id : without_inode) swept.files += purge_orphan(store, layout, id) ? 1 : 0;
  for (const auto& [digest, pin] : leaked) {
    if (!store.apply(aspen::Batch().check(layout.volume(), aspen::If::value(layout.id())).unpin(digest, pin))
             .succeeded)
      throw Errno(ESTALE, "the volume was deleted meanwhile");
    ++swept.blobs;
  }
  return swept;
}

}  // namespace layers::fuse
