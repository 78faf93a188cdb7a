#include "layers/ci/folder.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <filesystem>

namespace ci {
namespace {

constexpr const char* kFolderPrefix = "aspen-step-";

layers::Fd locked(const string& path, int how) {
  layers::Fd fd(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC | O_NOFOLLOW));
  return fd && flock(fd.get(), how) == 0 ? std::move(fd) : layers::Fd();
}

// rm copes with any depth, and chmod with the read-only folders that Nix and Go leave.
void delete_tree(const string& path) {
  try {
    if (layers::run({.arguments = {"rm", "-rf", "--", path}}).status == 0) return;
    layers::run({.arguments = {"chmod", "-R", "u+rwx", "--", path}});
    const layers::Finished done = layers::run({.arguments = {"rm", "-rf", "--", path}});
    if (done.status != 0) warn("cannot delete " + path + ": " + done.errors);
  } catch (const Error& error) {
    warn("cannot delete " + path + ": " + error.what());
  }
}

}  // namespace

void fail_with_errno(const string& what) {
  throw Error(Code::kIo, what + ": " + std::generic_category().message(errno));
}

uint64_t free_bytes(const string& path) {
  struct statvfs disk = {};
  if (statvfs(path.c_str(), &disk) != 0 || disk.f_blocks == 0) return INT64_MAX;  // it does not say
  if (disk.f_files != 0 && disk.f_favail == 0) return 0;
  return (geteuid() == 0 ? disk.f_bfree : disk.f_bavail) * disk.f_frsize;
}

string read_up_to(int fd, size_t bytes_max) {
  string bytes(bytes_max, '\0');
  size_t size = 0;
  for (ssize_t count = 1; count != 0 && size < bytes_max;) {
    count = ::read(fd, bytes.data() + size, bytes_max - size);
    if (count < 0 && errno != EINTR) fail_with_errno("cannot read a file");
    if (count > 0) size += static_cast<size_t>(count);
  }
  bytes.resize(size);
  return bytes;
}

string Folder::prepare(string parent) {
  const bool chosen = !parent.empty();
  const char* temporary = std::getenv("TMPDIR");
  if (!chosen)
    parent = (temporary != nullptr ? temporary : "/var/tmp") + ("/aspen-ci-" + std::to_string(geteuid()));
  if (mkdir(parent.c_str(), 0711) == 0) {
    chmod(parent.c_str(), 0711);  // whatever the umask, for steps that run as nobody
  } else if (errno != EEXIST) {
    fail_with_errno("cannot make the folder " + parent);
  }
  struct stat found = {};
  const int status = chosen ? stat(parent.c_str(), &found) : lstat(parent.c_str(), &found);
  if (status != 0 || !S_ISDIR(found.st_mode) || found.st_uid != geteuid())
    throw Error(Code::kPermissionDenied, parent + " is not a folder of this user; choose another with --dir");
  return std::filesystem::canonical(parent);
}

Folder::Folder(const string& parent) : path_(parent + "/" + kFolderPrefix + "XXXXXX") {
  const layers::Fd no_sweep = locked(parent, LOCK_SH);
  if (mkdtemp(path_.data()) == nullptr || !(lock_ = locked(path_, LOCK_EX)))
    fail_with_errno("cannot make a folder in " + parent);
  for (const char* name : {"work", "tmp"}) {
    if (mkdirat(lock_.get(), name, 0755) != 0) fail_with_errno("cannot make a folder in " + parent);
  }
}

Folder::~Folder() {
  delete_tree(path_);
}

void Folder::sweep(const string& parent) {
  std::vector<std::pair<string, layers::Fd>> abandoned;
  layers::Fd none_is_made = locked(parent, LOCK_EX);
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(parent, ignored)) {
    if (!entry.path().filename().string().starts_with(kFolderPrefix)) continue;
    if (layers::Fd lock = locked(entry.path(), LOCK_EX | LOCK_NB))
      abandoned.emplace_back(entry.path(), std::move(lock));
  }
  none_is_made.close();
  for (const auto& [path, lock] : abandoned) delete_tree(path);
}

layers::Fd Folder::open(const string& relative) const {
  // One name at a time, so that no link is followed.
  layers::Fd fd;
  for (const std::filesystem::path& name : std::filesystem::path(relative).lexically_normal()) {
    if (name.is_absolute() || name == "..") return layers::Fd();
    fd = layers::Fd(
        openat((fd ? fd : lock_).get(), name.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW));
    if (!fd) return fd;
  }
  struct stat found = {};
  return fd && fstat(fd.get(), &found) == 0 && S_ISREG(found.st_mode) ? std::move(fd) : layers::Fd();
}

string Folder::read(const string& relative, size_t bytes_max) const {
  const layers::Fd fd = open(relative);
  return fd ? read_up_to(fd.get(), bytes_max) : "";
}

void Folder::make_folders(const string& relative) const {
  namespace fs = std::filesystem;
  fs::path at = path_;
  for (const fs::path& part : fs::path(relative)) {
    at /= part;
    if (fs::is_directory(fs::symlink_status(at))) continue;
    fs::remove(at);
    fs::create_directory(at);
  }
}

void Folder::merge(const string& from, const string& to) const {
  namespace fs = std::filesystem;
  make_folders(to);
  const std::vector<fs::path> sources(fs::directory_iterator(path_ + "/" + from), {});
  for (const fs::path& source : sources) {
    const fs::path name = source.filename(), target = fs::path(path_) / to / name;
    const fs::file_status status = fs::symlink_status(source);
    if (fs::is_directory(status)) {
      merge(from / name, to / name);
    } else if (!fs::is_other(status)) {
      fs::remove_all(target);
      fs::rename(source, target);
    }
  }
}

layers::Fd Folder::create(const string& relative, bool executable) const {
  namespace fs = std::filesystem;
  make_folders(fs::path(relative).parent_path());
  const fs::path at = fs::path(path_) / relative;
  fs::remove_all(at);
  layers::Fd fd(::open(at.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, executable ? 0755 : 0644));
  if (!fd) fail_with_errno("cannot write " + relative);
  return fd;
}

}  // namespace ci
