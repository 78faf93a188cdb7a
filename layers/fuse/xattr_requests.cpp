#include "layers/fuse/request.hpp"

namespace layers::fuse {
namespace {

// A caller without a buffer asks for the size.
void reply_sized(fuse_req_t request, const std::string& bytes, size_t buffer_bytes) {
  if (buffer_bytes == 0) {
    fuse_reply_xattr(request, bytes.size());
  } else if (bytes.size() > buffer_bytes) {
    fuse_reply_err(request, ERANGE);
  } else {
    fuse_reply_buf(request, bytes.data(), bytes.size());
  }
}

void on_getxattr(fuse_req_t request, fuse_ino_t id, const char* name, size_t size) {
  // The kernel asks for this one before each write, which is too often for an exception.
  if (name == std::string_view("security.capability"))
    return static_cast<void>(fuse_reply_err(request, ENODATA));
  answer(request, "read the attribute", id, name,
         [&](FileSystem& files) { reply_sized(request, files.get_xattr(inode_of(id), name), size); });
}

void on_listxattr(fuse_req_t request, fuse_ino_t id, size_t size) {
  answer(request, "list the attributes of", id, nullptr, [&](FileSystem& files) {
    std::string names;
    for (const std::string& name : files.list_xattrs(inode_of(id))) {
      if (caller_of(request).uid == 0 || !name.starts_with("trusted.")) names += name + '\0';
    }
    reply_sized(request, names, size);
  });
}

void on_setxattr(fuse_req_t request, fuse_ino_t id, const char* name, const char* value, size_t size,
                 int flags) {
  answer(request, "set the attribute", id, name, [&](FileSystem& files) {
    files.set_xattr(inode_of(id), name, std::string_view(value, size), flags);
    fuse_reply_err(request, 0);
  });
}

void on_removexattr(fuse_req_t request, fuse_ino_t id, const char* name) {
  answer(request, "remove the attribute", id, name, [&](FileSystem& files) {
    files.set_xattr(inode_of(id), name, std::nullopt, 0);
    fuse_reply_err(request, 0);
  });
}

}  // namespace

void add_xattr_requests(fuse_lowlevel_ops& on) {
  on.getxattr = on_getxattr;
  on.listxattr = on_listxattr;
  on.setxattr = on_setxattr;
  on.removexattr = on_removexattr;
}

}  // namespace layers::fuse
