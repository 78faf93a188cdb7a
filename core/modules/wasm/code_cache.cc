#include "core/modules/wasm/code_cache.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>

#include "core/base/hash.h"
#include "core/base/log.h"
#include "core/base/paths.h"
#include "core/modules/wasm/limits.h"

namespace aspen::wasm {
namespace {

constexpr std::string_view kCodeFilePrefix = "aspen-code-";  // no other file is ever removed

std::string default_cache_directory() {
  for (const auto& [name, below] : {std::pair("ASPEN_WASM_CACHE", ""),
                                    {"XDG_CACHE_HOME", "/aspen/wasm"},
                                    {"HOME", "/.cache/aspen/wasm"}}) {
    const char* value = ::secure_getenv(name);
    if (value != nullptr && *value != '\0') return std::string(value) + below;
  }
  return "off";
}

Hash code_checksum(const std::string& name, BytesView code) {
  return hash("aspen compiled module", {name, code});
}

}  // namespace

CodeCache::CodeCache(std::string directory) {
  if (directory.empty()) directory = default_cache_directory();
  if (directory == "off") return;
  std::error_code error;
  if (std::filesystem::create_directories(directory, error)) ::chmod(directory.c_str(), S_IRWXU);
  struct stat status = {};
  if (::stat(directory.c_str(), &status) == 0 && S_ISDIR(status.st_mode) && status.st_uid == ::geteuid() &&
      (status.st_mode & (S_IWGRP | S_IWOTH)) == 0) {
    directory_ = resolve_path(directory);
    return;
  }
  log(LogLevel::warn,
      "compiled modules are not cached, because {} is not a directory that only this user can write; set the "
      "host's `cache`",
      directory);
}

std::optional<Bytes> CodeCache::read(const std::string& name) const {
  if (directory_.empty()) return {};
  const std::string path = fmt::format("{}/{}{}", directory_, kCodeFilePrefix, name);
  std::error_code error;
  const uintmax_t size = std::filesystem::file_size(path, error);
  if (error || size < sizeof(Hash) || size > kCodeCacheBytesMax) return {};
  Bytes checksum(sizeof(Hash), '\0'), code(size - sizeof(Hash), '\0');
  std::ifstream file(path, std::ios::binary);
  file.read(checksum.data(), std::ssize(checksum)).read(code.data(), std::ssize(code));
  if (!file || checksum != hash_view(code_checksum(name, code))) return {};
  ::utimensat(AT_FDCWD, path.c_str(), nullptr, 0);
  return code;
}

void CodeCache::write(const std::string& name, BytesView code) const {
  std::error_code error;
  if (directory_.empty() || std::filesystem::space(directory_, error).available < kCodeCacheFreeBytesMin)
    return;
  const std::string path = fmt::format("{}/{}{}", directory_, kCodeFilePrefix, name);
  std::string unfinished = path + ".XXXXXX";
  const int fd = ::mkostemp(unfinished.data(), O_CLOEXEC);
  if (fd < 0) return;
  const Hash checksum = code_checksum(name, code);
  const bool written = ::write(fd, checksum.data(), checksum.size()) == std::ssize(checksum) &&
                       ::write(fd, code.data(), code.size()) == std::ssize(code);
  if (::close(fd) != 0 || !written || ::rename(unfinished.c_str(), path.c_str()) != 0)
    ::unlink(unfinished.c_str());
  trim();
}

void CodeCache::trim() const {
  namespace fs = std::filesystem;
  std::multimap<fs::file_time_type, fs::path, std::greater<>> files;
  std::error_code error, ignored;
  for (fs::directory_iterator at(directory_, error); !error && at != fs::directory_iterator();
       at.increment(error)) {
    if (at->path().filename().native().starts_with(kCodeFilePrefix))
      files.emplace(at->last_write_time(ignored), at->path());
  }
  uintmax_t total = 0;
  for (const auto& [time, path] : files) {
    const uintmax_t size = fs::file_size(path, error);
    total += error ? 0 : size;
    if (total > kCodeCacheBytesMax) fs::remove(path, ignored);
  }
}

}  // namespace aspen::wasm
