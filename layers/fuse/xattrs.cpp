#include "layers/fuse/xattrs.hpp"

#include <sys/xattr.h>

#include "layers/fuse/update.hpp"

namespace layers::fuse {
namespace {

constexpr size_t kXattrsMax = 256;  // their names then fit the 64 KiB of listxattr(2)

// Nothing would enforce an ACL or a security label. The kernel also asks for one before each write, which
// must not cost a call to the cluster.
std::string xattr_key(const Layout& layout, InodeId id, const std::string& name) {
  if (!name.starts_with("user.") && !name.starts_with("trusted.")) throw Errno(EOPNOTSUPP);
  if (name.find('.') + 1 == name.size()) throw Errno(EINVAL);
  return layout.xattrs(id) + name;
}

}  // namespace

std::string read_xattr(VolumeContext& volume, InodeId id, const std::string& name) {
  std::optional<aspen::Entry> row = volume.store.get(xattr_key(volume.layout, id, name));
  if (!row) throw Errno(ENODATA);
  return std::move(row->value);
}

aspen::Strings xattr_names(VolumeContext& volume, InodeId id) {
  const std::string prefix = volume.layout.xattrs(id);
  aspen::Strings names;
  volume.store.scan({.prefix = prefix, .keys_only = true},
                    [&](const aspen::Entry& row) { names.push_back(row.key.substr(prefix.size())); });
  return names;
}

// Each change rewrites the inode's row, so comparing that row also covers the names.
void write_xattr(VolumeContext& volume, InodeId id, const std::string& name,
                 std::optional<std::string_view> value, int flags) {
  const std::string key = xattr_key(volume.layout, id, name);
  volume.store.retry([&] {
    Update update(volume);
    std::optional<Attributes> attributes = update.inode(id);
    if (!attributes) throw Errno(ESTALE);
    const aspen::Strings names = xattr_names(volume, id);
    const bool exists = std::ranges::count(names, name) != 0;
    if (exists && flags & XATTR_CREATE) throw Errno(EEXIST);
    if (!exists && (!value || flags & XATTR_REPLACE)) throw Errno(ENODATA);
    if (!exists && names.size() >= kXattrsMax)
      throw Errno(ENOSPC, "a file has at most 256 extended attributes");
    if (value) {
      update.batch.put(key, *value);
    } else {
      update.batch.erase(key);
    }
    attributes->ctime_ns = update.time_ns;
    update.put(id, *attributes);
    return update.commit() != 0;
  });
}

}  // namespace layers::fuse
