#include "core/node/key_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "core/base/base32.h"
#include "core/base/fork.h"

namespace aspen::node {
namespace {

constexpr std::string_view kPrefix = "aspenkey1";
constexpr size_t kFileBytesMax = 256;

class LockedKeyFile final : public KeyFile {
 public:
  explicit LockedKeyFile(int fd) : fd_(fd) {}
  // Unlocks explicitly, because a forked child may share the descriptor.
  ~LockedKeyFile() override {
    ::flock(fd_, LOCK_UN);
    close_private(fd_);
  }

 private:
  int fd_;
};

std::unexpected<Error> key_file_error(const char* verb, const std::string& path) {
  return fail(Code::IO, "cannot {} the key file {}: {}", verb, path, std::strerror(errno));
}

std::optional<crypto::Seed> parse_seed(std::string text) {
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  std::erase_if(text, [](char c) { return std::string_view(" \t\r\n").contains(c); });
  if (!text.starts_with(kPrefix)) return std::nullopt;
  const auto bytes = base32_decode(text.substr(kPrefix.size()), "key");
  if (!bytes || bytes->size() != crypto::kSeedBytes) return std::nullopt;
  crypto::Seed seed{};
  std::ranges::copy(*bytes, seed.begin());
  return seed;
}

Result<crypto::Seed> write_new_seed(int fd, const std::string& path) {
  const crypto::Seed seed = crypto::KeyPair::generate().seed();
  const std::string text = fmt::format("{}{}\n", kPrefix, base32_encode(as_bytes(seed.data(), seed.size())));
  if (::fchmod(fd, 0600) != 0 || ::write(fd, text.data(), text.size()) != std::ssize(text) ||
      ::fsync(fd) != 0) {
    return key_file_error("write", path);
  }
  return seed;
}

}  // namespace

Result<std::unique_ptr<KeyFile>> open_key_file(const std::string& path) {
  struct stat info{};
  if (::stat(path.c_str(), &info) == 0 && !S_ISREG(info.st_mode)) {
    return fail(Code::INVALID_ARGUMENT, "the key file {} is not a regular file; name a file", path);
  }
  // An existing key may be on a read-only mount.
  const int fd = open_private([&] {
    return ::open(path.c_str(), O_CLOEXEC | (info.st_size > 0 ? O_RDONLY : O_RDWR | O_CREAT), 0600);
  });
  if (fd < 0) return key_file_error("open", path);
  auto file = std::make_unique<LockedKeyFile>(fd);
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return key_file_error("lock", path);
    return fail(Code::IN_USE, "the key file {} is in use by another node; give each node its own", path);
  }
  std::string text(kFileBytesMax, '\0');
  const ssize_t size = ::read(fd, text.data(), text.size());
  if (size < 0) return key_file_error("read", path);
  if (size == 0) {
    ASPEN_TRY(file->seed, write_new_seed(fd, path));
  } else if (const auto seed = parse_seed(text.substr(0, static_cast<size_t>(size)))) {
    file->seed = *seed;
  } else {
    return fail(Code::INVALID_ARGUMENT, "{} is not an aspen key file; name a new file to have a key made",
                path);
  }
  return file;
}

}  // namespace aspen::node
