#include "layers/fuse/tree.hpp"

#include "layers/fuse/volumes.hpp"

namespace layers::fuse {
namespace {

constexpr aspen::Duration kHoldTtl = 60s;
constexpr int kRenameDepthMax = 2048;

}  // namespace

Tree::~Tree() {
  if (lease_ != 0) static_cast<void>(volume_.store.node.lease_revoke(lease_, {.timeout = 1s}).result());
}

uint64_t Tree::lease() {
  const std::lock_guard lock(lease_mutex_);
  if (!renewal_ || renewal_->done()) {
    Store& store = volume_.store;
    lease_ = store.wait(store.node.lease_grant(kHoldTtl, store.options())).id;
    renewal_ = store.node.lease_keep(lease_);
  }
  return lease_;
}

void Tree::changed(InodeId id, const Place* old_name, const Place* new_name) {
  const std::shared_ptr<Inode> inode = inodes_.find(id);
  if (!inode) return;
  const std::lock_guard lock(inode->mutex);
  inode->expire();
  if (old_name) inode->entry_keys.erase(volume_.layout.entry(*old_name));
  if (new_name) inode->entry_keys.insert(volume_.layout.entry(*new_name));
}

// Commits an update that removes or replaces the entry at `place`.
bool Tree::commit_dropping(Update& update, const Place& place, const Link& link, bool directory, bool hold) {
  if (S_ISDIR(link.type) != directory) throw Errno(directory ? ENOTDIR : EISDIR);
  if (directory) {
    if (!inodes_.new_in(link.id).empty()) throw Errno(ENOTEMPTY);
    update.require_empty(link.id);
  }
  // The lock keeps the file from being opened or closed between the decision to hold it and the commit.
  const std::shared_ptr<Inode> inode = inodes_.find(link.id);
  std::unique_lock<std::mutex> lock;
  if (inode) lock = std::unique_lock(inode->mutex);
  const std::optional<Attributes> attributes = update.inode(link.id);
  hold = hold && attributes && attributes->links == 1 && inode && inode->opens() != 0;
  const bool purge = attributes && update.drop_link(link.id, *attributes, hold ? lease() : 0);
  try {
    if (update.commit() == 0) return false;
  } catch (const aspen::Error& error) {
    if (!hold || error.code != aspen::Code::kNotFound) throw;
    const std::lock_guard lost(lease_mutex_);
    renewal_.reset();
    return false;
  }
  if (inode) {
    inode->expire();
    inode->entry_keys.erase(volume_.layout.entry(place));
    inode->held = hold;
  }
  try {
    if (purge) purge_orphan(volume_.store, volume_.layout, link.id);
  } catch (...) {
    report_failure([&] { return "cannot free the space of `" + place.name + "` yet"; });
  }
  return true;
}

void Tree::link(InodeId id, const Place& place) {
  volume_.store.retry([&] {
    Update update(volume_.store, volume_.layout);
    if (update.link(place)) throw Errno(EEXIST);
    std::optional<Attributes> attributes = update.inode(id);
    if (!attributes || attributes->links == 0) throw Errno(ENOENT);
    ++attributes->links;
    attributes->ctime_ns = update.time_ns;
    update.put(id, *attributes);
    update.set_entry(place, Link{id, attributes->mode & S_IFMT});
    return update.commit() != 0;
  });
  changed(id, nullptr, &place);
  changed(place.directory);
}

void Tree::remove(const Place& place, bool directory) {
  const auto run = [&](bool frugal) {
    volume_.store.retry([&] {
      Update update(volume_.store, volume_.layout, frugal);
      update.waits_for_space = frugal;
      const std::optional<Link> link = update.link(place);
      if (!link) throw Errno(ENOENT);
      update.set_entry(place, std::nullopt);
      if (directory) update.add_links(place.directory, -1);
      return commit_dropping(update, place, *link, directory, !frugal);
    });
  };
  try {
    run(volume_.store.disk_full());
  } catch (const aspen::Error& error) {
    if (!is_out_of_space(error)) throw;
    run(true);
  }
  changed(place.directory);
}

// The kernel rules out cycles only among the renames of one mount.
void Tree::require_outside(Update& update, InodeId moved, InodeId directory) {
  for (int depth = 0; directory != kRoot; ++depth) {
    if (directory == moved) throw Errno(EINVAL);
    if (depth == kRenameDepthMax) throw Errno(ENAMETOOLONG);
    const std::optional<Attributes> above = update.inode(directory);
    if (!above) throw Errno(ENOENT);
    directory = above->parent;
  }
}

void Tree::rename(const Place& from, const Place& to, bool replace) {
  InodeId id = 0;
  volume_.store.retry([&] {
    Update update(volume_.store, volume_.layout);
    const std::optional<Link> source = update.link(from), target = update.link(to);
    if (!source) throw Errno(ENOENT);
    if (target && !replace) throw Errno(EEXIST);
    id = source->id;
    if (target && target->id == id) return true;
    std::optional<Attributes> attributes = update.inode(id);
    if (!attributes) return false;
    if (attributes->directory()) {
      const int moves = from.directory != to.directory ? 1 : 0;
      if (moves != 0) require_outside(update, id, to.directory);
      update.add_links(from.directory, -moves);
      update.add_links(to.directory, moves - (target ? 1 : 0));
      attributes->parent = to.directory;
    }
    attributes->ctime_ns = update.time_ns;
    update.put(id, *attributes);
    update.set_entry(from, std::nullopt);
    update.set_entry(to, source);
    return target ? commit_dropping(update, to, *target, attributes->directory(), true)
                  : update.commit() != 0;
  });
  changed(id, &from, &to);
  changed(from.directory);
  changed(to.directory);
}

}  // namespace layers::fuse
