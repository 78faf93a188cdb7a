#include "layers/fuse/update.hpp"

#include "layers/support/basics.hpp"

namespace layers::fuse {

Update::Update(VolumeContext& volume, bool frugal)
    : store_(volume.store),
      layout_(volume.layout),
      fence_(volume.fence),
      cache_(volume.cache),
      token_(fence_.token_if_locked()),
      frugal_(frugal) {
  batch.check(layout_.volume(), aspen::If::value(layout_.id()));
  claim_conditions_end_ = 1 + cache_.require_no_claims(batch);
  if (token_ != 0) batch.check(fence_.key, aspen::If::revision(token_));
}

void Update::put(InodeId id, const Attributes& attributes) {
  batch.put(changed_.emplace_back(layout_.inode(id)), attributes.encode());
}

std::optional<aspen::Entry> Update::read(const std::string& key) {
  std::optional<aspen::Entry> row = store_.get(key);
  batch.check(key, row ? aspen::If::revision(row->mod_revision) : aspen::If::absent());
  return row;
}

std::optional<Link> Update::link(const Place& place) {
  const std::optional<aspen::Entry> row = read(layout_.entry(place));
  return row ? std::optional(Link::decode(*row)) : std::nullopt;
}

std::optional<Attributes> Update::inode(InodeId id) {
  const std::optional<aspen::Entry> row = read(layout_.inode(id));
  return row ? std::optional(Attributes::decode(*row)) : std::nullopt;
}

void Update::set_entry(const Place& place, const std::optional<Link>& link) {
  changed_.push_back(layout_.entry(place));
  if (link) {
    batch.put(layout_.entry(place), link->encode());
  } else {
    batch.erase(layout_.entry(place));
  }
  if (std::ranges::count(directories_, place.directory) != 0) return;
  directories_.push_back(place.directory);
  batch.check(changed_.emplace_back(layout_.inode(place.directory)), aspen::If::present());
  if (!frugal_) batch.put(layout_.time(place.directory), encode_number(time_ns));
}

void Update::add_links(InodeId directory, int count) {
  // A count that stays too high only makes `find` look for a subdirectory that is not there.
  if (count == 0 || frugal_) return;
  std::optional<Attributes> attributes = inode(directory);
  if (!attributes) throw Errno(ENOENT);
  attributes->links += count;
  put(directory, *attributes);
}

void Update::require_empty(InodeId directory) {
  const std::string entries = layout_.entry({directory, ""});
  if (store_.any(entries)) throw Errno(ENOTEMPTY);
  batch.compare({.key = entries, .end = prefix_end(entries), .target = aspen::Comparison::Target::kExists});
}

bool Update::drop_link(InodeId id, Attributes attributes, uint64_t lease) {
  attributes.links = attributes.directory() ? 0 : attributes.links - 1;
  attributes.ctime_ns = time_ns;
  const std::string key = changed_.emplace_back(layout_.inode(id));
  if (attributes.links != 0) {
    put(id, attributes);
  } else if (lease != 0) {
    put(id, attributes);
    batch.put(layout_.orphan(id), "").put(layout_.hold(id), "", lease);
  } else if (attributes.large == 0) {
    batch.erase(key).erase(attributes.directory() ? layout_.time(id) : layout_.chunk(id, 0));
    batch.erase_range(layout_.xattrs(id), prefix_end(layout_.xattrs(id)));
  } else {
    batch.erase(key);
    if (!frugal_) batch.put(layout_.orphan(id), "");
    return true;
  }
  return false;
}

aspen::Outcome Update::apply() {
  const std::string key = layout_.volume();  // its value is never empty
  try {
    if (waits_for_space) return store_.apply(batch);
    return store_.apply_unless_full(batch, aspen::Batch().check(key, aspen::If::value("")).put(key, ""));
  } catch (const aspen::Error& error) {
    if (error.applied == aspen::Applied::kMaybe && !is_out_of_space(error)) fence_.retire(token_);
    throw;
  }
}

uint64_t Update::commit() {
  const aspen::Outcome outcome = cache_.change(changed_, [&] { return apply(); });
  if (outcome.succeeded && !frugal_) store_.note_free_space();
  if (outcome.succeeded) return outcome.revision;
  if (outcome.failed_condition == 0) throw Errno(ESTALE, "the volume was deleted");
  if (outcome.failed_condition < claim_conditions_end_) return cache_.recall(), 0;
  if (outcome.failed_condition == claim_conditions_end_) fence_.retire(token_);
  for (const InodeId directory : directories_) {
    if (!store_.get(layout_.inode(directory))) throw Errno(ENOENT, "another mount has removed the directory");
  }
  return 0;
}

}  // namespace layers::fuse
