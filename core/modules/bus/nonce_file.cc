#include "core/modules/bus/nonce_file.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstring>

#include "core/base/base32.h"
#include "core/base/fork.h"
#include "core/base/hash.h"
#include "core/rt/env.h"

namespace aspen::bus {
namespace {

constexpr std::string_view kNoncePrefix = "aspennonce1";
constexpr size_t kNonceBytes = 15;

bool write_durably(int fd, const std::string& path, std::string_view text) {
  if (::write(fd, text.data(), text.size()) != std::ssize(text) || ::fsync(fd) != 0) return false;
  const std::string parent = path.substr(0, path.rfind('/') + 1) + ".";
  const int directory = ::open(parent.c_str(), O_RDONLY | O_CLOEXEC);
  const bool synced = directory >= 0 && ::fsync(directory) == 0;
  if (directory >= 0) ::close(directory);
  return synced;
}

}  // namespace

std::string random_nonce() {
  Bytes bytes(kNonceBytes, '\0');
  rt::system_env().random(bytes.data(), bytes.size());
  return base32_encode(bytes);
}

std::string simulated_nonce(std::string_view host, std::string_view path) {
  const Hash digest = hash("aspen/lab/nonce", {host, path});
  return base32_encode(hash_view(digest).substr(0, kNonceBytes));
}

Result<std::unique_ptr<NonceFile>> NonceFile::open(const std::string& path) {
  const auto io_error = [&path] {
    return fail(Code::IO, "cannot use the nonce file {}: {}", path, std::strerror(errno));
  };
  const auto foreign = [&path] {
    return fail(Code::INVALID_ARGUMENT, "{} is not a nonce file; name a new file to have one made", path);
  };
  struct stat info{};
  if (::stat(path.c_str(), &info) == 0 && !S_ISREG(info.st_mode)) return foreign();
  const int mode = info.st_size > 0 ? O_RDONLY : O_RDWR | O_CREAT;
  const int fd = open_private([&] { return ::open(path.c_str(), mode | O_CLOEXEC, 0644); });
  if (fd < 0) return io_error();
  std::unique_ptr<NonceFile> file(new NonceFile(fd));
  if (::flock(fd, LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK) return io_error();
    return fail(Code::IN_USE, "the nonce file {} is in use by another producer; give each its own", path);
  }
  std::string text(256, '\0');
  const ssize_t size = ::read(fd, text.data(), text.size());
  if (size < 0) return io_error();
  text.resize(static_cast<size_t>(size));
  if (text.empty()) {
    text = fmt::format("{}{}\n", kNoncePrefix, random_nonce());
    if (!write_durably(fd, path, text)) return io_error();
  }
  if (text.starts_with("\xef\xbb\xbf")) text.erase(0, 3);
  std::erase_if(text, [](char c) { return std::string_view(" \t\r\n").contains(c); });
  if (!text.starts_with(kNoncePrefix)) return foreign();
  file->nonce_ = text.substr(kNoncePrefix.size());
  if (base32_decode(file->nonce_, "nonce").value_or("").size() != kNonceBytes) return foreign();
  return file;
}

NonceFile::~NonceFile() {
  ::flock(fd_, LOCK_UN);  // a forked child may share the descriptor
  close_private(fd_);
}

}  // namespace aspen::bus
