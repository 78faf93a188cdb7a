// A folder as storage. An object is written into `.partial`, synced, and renamed.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "layers/offsite/storage.hpp"
#include "layers/support/process.hpp"

namespace offsite {
namespace {

namespace fs = std::filesystem;

constexpr const char* kPartialFolder = ".partial/";
constexpr int64_t kPartialAgeMaxMs = 3'600'000;

[[noreturn]] void fail_on(const string& action, const fs::path& path, int number = errno) {
  fail(number == EACCES ? Code::kPermissionDenied : Code::kIo,
       "cannot " + action + ' ' + path.string() + ": " + std::generic_category().message(number));
}

void sync_parent(const fs::path& path) {
  const layers::Fd folder(::open(path.parent_path().c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder || (::fsync(folder.get()) != 0 && errno != EINVAL)) fail_on("sync", path.parent_path());
}

void make_folder(const fs::path& path) {
  if (::mkdir(path.c_str(), 0700) == 0) return sync_parent(path);
  if (errno == ENOENT) fail(Code::kNotFound, "the parent directory of " + path.string() + " does not exist");
  if (errno != EEXIST) fail_on("make the folder", path);
}

bool move_file(const fs::path& from, const fs::path& to, IfPresent if_present) {
  if (if_present == IfPresent::kKeep) {
    // Some file systems have no hard links.
    if (::link(from.c_str(), to.c_str()) == 0 || ::access(to.c_str(), F_OK) == 0) return true;
  }
  return ::rename(from.c_str(), to.c_str()) == 0;
}

class Folder final : public Storage {
 public:
  explicit Folder(fs::path root) : root_(std::move(root)) {}

  std::optional<string> get(const Stop& stop, const string& name, std::optional<Range> range) override {
    check_stop(stop);
    const layers::Fd file(::open((root_ / name).c_str(), O_RDONLY | O_CLOEXEC));
    struct stat status = {};
    if (!file || ::fstat(file.get(), &status) != 0) return missing("read", name);
    const auto total = static_cast<uint64_t>(status.st_size);
    const auto [offset, length] = range.value_or(Range{0, kObjectBytesMax});
    string bytes(std::min(length, total - std::min(offset, total)), '\0');
    for (size_t done = 0; done < bytes.size();) {
      const ssize_t got =
          ::pread(file.get(), &bytes[done], bytes.size() - done, static_cast<off_t>(offset + done));
      if (got < 0) fail_on("read", root_ / name);
      if (got == 0) bytes.resize(done);
      done += static_cast<size_t>(got);
    }
    return bytes;
  }

  std::optional<uint64_t> size(const Stop&, const string& name) override {
    const std::optional<Listed> found = describe("", name);
    return found ? std::optional(found->bytes) : std::nullopt;
  }

  void put(const Stop& stop, const string& name, string_view bytes, IfPresent if_present) override {
    check_stop(stop);
    prepare(name);
    const fs::path partial = root_ / kPartialFolder / layers::random_hex(16), path = root_ / name;
    const layers::Fd file(::open(partial.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
    const bool stored = file && layers::write_all(file.get(), bytes) && ::fsync(file.get()) == 0 &&
                        move_file(partial, path, if_present);
    const int number = errno;
    ::unlink(partial.c_str());
    if (!stored) fail_on("write", path, number);
    sync_parent(path);
  }

  void remove(const Stop& stop, const string& name) override {
    check_stop(stop);
    if (::unlink((root_ / name).c_str()) == 0) return sync_parent(root_ / name);
    missing("delete", name);
  }

  std::vector<Listed> list(const Stop&, const string& folder) override {
    std::vector<Listed> all;
    std::error_code error;
    for (fs::directory_iterator each(root_ / folder, error), end; each != end; each.increment(error)) {
      if (auto found = describe(folder, each->path().filename())) all.push_back(*std::move(found));
    }
    if (error) missing("list", folder, error.value());
    return all;
  }

 private:
  // Throws unless the error means that only this object is missing.
  std::nullopt_t missing(const char* action, const string& name, int number = errno) const {
    if (number != ENOENT) fail_on(action, root_ / name, number);
    if (::access(root_.c_str(), F_OK) != 0) fail(Code::kNotFound, "there is no folder " + root_.string());
    return std::nullopt;
  }

  std::optional<Listed> describe(const string& folder, const string& name) const {
    struct stat status = {};
    if (::stat((root_ / folder / name).c_str(), &status) != 0) return missing("read", folder + name);
    return Listed{name, static_cast<uint64_t>(status.st_size), int64_t{status.st_mtime} * 1000};
  }

  // Makes the object's folders, and deletes what killed writers have left.
  void prepare(const string& name) {
    const std::lock_guard lock(preparing_);  // a folder that another thread has made is then durable too
    make_folder((root_ / kPartialFolder).parent_path());
    fs::path path = root_;
    for (const fs::path& part : fs::path(name).parent_path()) make_folder(path /= part);
    // Ages are by the file system's clock, which may be a server's.
    if (::utimensat(AT_FDCWD, (root_ / kPartialFolder).c_str(), nullptr, 0) != 0) return;
    const int64_t now_ms = describe(kPartialFolder, ".").value_or(Listed()).modified_ms;
    for (const Listed& left : list({}, kPartialFolder)) {
      if (left.modified_ms < now_ms - kPartialAgeMaxMs) remove({}, kPartialFolder + left.name);
    }
  }

  const fs::path root_;
  std::mutex preparing_;
};

}  // namespace

std::unique_ptr<Storage> open_folder(const string& path, bool create) {
  if (create) make_folder(path);
  return std::make_unique<Folder>(path);
}

}  // namespace offsite
