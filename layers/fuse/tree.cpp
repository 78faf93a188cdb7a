#include "layers/fuse/tree.hpp"

#include "layers/fuse/volumes.hpp"

namespace layers::fuse {
namespace {

constexpr int kRenameDepthMax = 2048;

}  // namespace

void Tree::changed(InodeId id, const Place* new_name) {
  const std::shared_ptr<Inode> inode = inodes_.find(id);
  if (!inode) return;
  const std::lock_guard lock(inode->mutex);
  inode->expire();
  if (new_name) inode->name = new_name->name;
}

// Commits an update that removes or replaces the entry at `place`.
bool Tree::commit_dropping(Update& update, const Place& place, const Link& link, bool directory, bool hold) {
  if (S_ISDIR(link.type) != directory) throw Errno(directory ? ENOTDIR : EISDIR);
  if (directory) update.require_empty(link.id);
  // The lock keeps the file from being opened or closed between the decision to hold it and the commit.
  const std::shared_ptr<Inode> inode = inodes_.find(link.id);
  std::unique_lock<std::mutex> lock;
  if (inode) lock = std::unique_lock(inode->mutex);
  const std::optional<Attributes> attributes = update.inode(link.id);
  hold = hold && attributes && attributes->links == 1 && inode && inode->opens() != 0;
  const uint64_t lease = hold ? volume_.holds.lease() : 0;
  const bool purge = attributes && update.drop_link(link.id, *attributes, lease);
  try {
    if (update.commit() == 0) return false;
  } catch (const aspen::Error& error) {
    if (!hold || error.code != aspen::Code::kNotFound) throw;
    volume_.holds.drop_lease();
    return false;
  }
  if (hold) volume_.holds.add_orphan(link.id, lease);
  if (inode) {
    inode->expire();
    inode->held = hold;
  }
  try {
    if (purge) purge_orphan(volume_.store, volume_.layout, link.id);
  } catch (...) {
    report_failure([&] { return "cannot free the space of `" + place.name + "` yet"; });
  }
  return true;
}

uint64_t Tree::create(InodeId id, const Attributes& attributes, const Place& place) {
  uint64_t revision = 0;
  volume_.store.retry([&] {
    Update update(volume_);
    const std::string key = volume_.layout.entry(place);
    update.batch.check(key, aspen::If::absent()).check(volume_.layout.inode(id), aspen::If::absent());
    update.set_entry(place, Link{id, attributes.mode & S_IFMT});
    if (attributes.directory()) update.add_links(place.directory, 1);
    update.put(id, attributes);
    revision = update.commit();
    if (revision == 0 && volume_.store.get(key)) throw Errno(EEXIST);
    return revision != 0;
  });
  changed(place.directory);
  return revision;
}

void Tree::link(InodeId id, const Place& place) {
  volume_.store.retry([&] {
    Update update(volume_);
    if (update.link(place)) throw Errno(EEXIST);
    std::optional<Attributes> attributes = update.inode(id);
    if (!attributes || attributes->links == 0) throw Errno(ENOENT);
    ++attributes->links;
    attributes->ctime_ns = update.time_ns;
    update.put(id, *attributes);
    update.set_entry(place, Link{id, attributes->mode & S_IFMT});
    return update.commit() != 0;
  });
  changed(id, &place);
  changed(place.directory);
}

void Tree::remove(const Place& place, bool directory) {
  const auto run = [&](bool frugal) {
    volume_.store.retry([&] {
      Update update(volume_, frugal);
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

// Gives an inode its new name. False after a conflict.
bool Tree::move(Update& update, const Link& link, const Place& from, const Place& to) {
  std::optional<Attributes> attributes = update.inode(link.id);
  if (!attributes) return false;
  if (attributes->directory() && from.directory != to.directory) {
    require_outside(update, link.id, to.directory);
    attributes->parent = to.directory;
  }
  attributes->ctime_ns = update.time_ns;
  update.put(link.id, *attributes);
  update.set_entry(to, link);
  return true;
}

std::pair<InodeId, InodeId> Tree::exchange(const Place& first, const Place& second) {
  std::pair<InodeId, InodeId> ids;
  volume_.store.retry([&] {
    Update update(volume_);
    const std::optional<Link> one = update.link(first), other = update.link(second);
    if (!one || !other) throw Errno(ENOENT);
    ids = {one->id, other->id};
    if (one->id == other->id) return true;
    if (!move(update, *one, first, second) || !move(update, *other, second, first)) return false;
    if (first.directory != second.directory) {
      const int moves = int{S_ISDIR(one->type)} - int{S_ISDIR(other->type)};
      update.add_links(first.directory, -moves);
      update.add_links(second.directory, moves);
    }
    return update.commit() != 0;
  });
  changed(ids.first, &second);
  changed(ids.second, &first);
  changed(first.directory);
  changed(second.directory);
  return ids;
}

InodeId Tree::rename(const Place& from, const Place& to, bool replace) {
  InodeId id = 0;
  volume_.store.retry([&] {
    Update update(volume_);
    const std::optional<Link> source = update.link(from), target = update.link(to);
    if (!source) throw Errno(ENOENT);
    if (target && !replace) throw Errno(EEXIST);
    id = source->id;
    if (target && target->id == id) return true;
    if (!move(update, *source, from, to)) return false;
    if (S_ISDIR(source->type)) {
      const int moves = from.directory != to.directory ? 1 : 0;
      update.add_links(from.directory, -moves);
      update.add_links(to.directory, moves - (target ? 1 : 0));
    }
    update.set_entry(from, std::nullopt);
    return target ? commit_dropping(update, to, *target, S_ISDIR(source->type), true) : update.commit() != 0;
  });
  changed(id, &to);
  changed(from.directory);
  changed(to.directory);
  return id;
}

}  // namespace layers::fuse
