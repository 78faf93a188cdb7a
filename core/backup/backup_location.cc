#include "core/backup/backup_location.h"

#include <sys/socket.h>

#include <charconv>
#include <ranges>

namespace aspen::node {
namespace {

constexpr std::string_view kFetchScheme = "fd://";
constexpr size_t kAnswerLineBytesMax = 16u << 10;
constexpr uint64_t kFetchedBytesMax = 2 * kBackupFileBytes;

// Removes the text up to the separator, and the separator.
std::string_view take_word(std::string_view& text, char separator) {
  const std::string_view word = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(word.size() + 1, text.size()));
  return word;
}

Result<uint64_t> fetched_number(std::string_view word) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(word.begin(), word.end(), number);
  if (error == std::errc() && end == word.end() && number <= kFetchedBytesMax) return number;
  return fail(Code::PROTOCOL, "the source of the backup has an invalid number");
}

std::unexpected<Error> only_fetched() {
  return fail(Code::UNSUPPORTED, "a fetched backup can only be read");
}

Result<Bytes> receive_exactly(int socket, size_t size) {
  Bytes bytes(size, '\0');
  for (size_t at = 0; at < size;) {
    const ssize_t got = ::recv(socket, &bytes[at], size - at, MSG_WAITALL);
    if (got < 0 && errno == EINTR) continue;
    if (got <= 0) return fail(Code::IO, "the process that fetches the backup has ended");
    at += static_cast<size_t>(got);
  }
  return bytes;
}

Result<Bytes> fetch(int socket, const std::string& request) {
  // If this fails, so does the receiving.
  std::ignore = ::send(socket, (request + '\n').data(), request.size() + 1, MSG_NOSIGNAL);
  std::string line;
  while (line.size() < kAnswerLineBytesMax) {
    ASPEN_TRY(const Bytes next, receive_exactly(socket, 1));
    if (next == "\n") break;
    line += next;
  }
  ASPEN_TRY(const uint64_t size, decode_fetch_answer(line));
  return receive_exactly(socket, size);
}

// It is fetched by its first read.
class FetchedFile final : public journal::File {
 public:
  FetchedFile(int socket, std::string name, uint64_t size)
      : socket_(socket), name_(std::move(name)), size_(size) {}

  Result<uint64_t> size() const override { return size_; }
  Result<size_t> read(uint64_t offset, std::span<char> into) const override {
    if (content_.empty()) {
      ASPEN_TRY(content_, fetch(socket_, "get " + name_));
    }
    return content_.copy(into.data(), into.size(), std::min<uint64_t>(offset, content_.size()));
  }
  Result<> write(uint64_t /*offset*/, BytesView /*bytes*/) override { return only_fetched(); }
  Result<> write_synced(uint64_t /*offset*/, BytesView /*bytes*/) override { return only_fetched(); }
  Result<> sync() override { return only_fetched(); }

 private:
  const int socket_;
  const std::string name_;
  const uint64_t size_;
  mutable Bytes content_;
};

class FetchedDirectory final : public journal::Directory {
 public:
  FetchedDirectory(int socket, std::map<std::string, uint64_t> sizes)
      : socket_(socket), sizes_(std::move(sizes)) {}

  Result<std::vector<std::string>> list() const override {
    const auto names = std::views::keys(sizes_);
    return std::vector<std::string>(names.begin(), names.end());
  }
  Result<std::unique_ptr<journal::File>> open(const std::string& name) override {
    if (!sizes_.contains(name)) return fail(Code::NOT_FOUND, "the backup has no file {}", name);
    return std::make_unique<FetchedFile>(socket_, name, sizes_.at(name));
  }
  Result<std::unique_ptr<journal::File>> create(const std::string& /*name*/) override {
    return only_fetched();
  }
  Result<> rename(const std::string& /*from*/, const std::string& /*to*/) override { return only_fetched(); }
  Result<> remove(const std::string& /*name*/) override { return only_fetched(); }
  Result<> sync() override { return only_fetched(); }

 private:
  const int socket_;
  const std::map<std::string, uint64_t> sizes_;
};

}  // namespace

Result<uint64_t> decode_fetch_answer(std::string_view line) {
  const std::string_view verdict = take_word(line, ' ');
  if (verdict == "ok") return fetched_number(line);
  if (verdict != "error") return fail(Code::PROTOCOL, "the source of the backup has an invalid answer");
  const std::string_view name = take_word(line, ' ');
  for (const Code code : {Code::NOT_FOUND, Code::CORRUPT, Code::PERMISSION_DENIED, Code::INVALID_ARGUMENT,
                          Code::UNAVAILABLE, Code::UNSUPPORTED}) {
    if (name == Error(code, "").name()) return fail(code, "{}", line);
  }
  return fail(Code::IO, "{}", line);
}

Result<std::map<std::string, uint64_t>> decode_fetch_list(std::string_view lines) {
  std::map<std::string, uint64_t> sizes;
  while (!lines.empty()) {
    std::string_view line = take_word(lines, '\n');
    ASPEN_TRY(const uint64_t size, fetched_number(take_word(line, ' ')));
    sizes.emplace(line, size);
  }
  return sizes;
}

Result<> check_backup_path(const std::string& path) {
  const size_t mark = path.find("://");
  if (mark == std::string::npos || path.find('/') < mark) return {};
  return fail(Code::INVALID_ARGUMENT,
              "{}://... is a URL, and the library takes only directories; use the `aspen` command",
              path.substr(0, mark));
}

bool is_fetched_backup(const std::string& location) {
  return location.starts_with(kFetchScheme);
}

std::string backup_name(const std::string& location) {
  return is_fetched_backup(location) ? location.substr(location.find('/', kFetchScheme.size()) + 1)
                                     : location;
}

Result<std::unique_ptr<BackupReader>> open_backup(const std::string& location,
                                                  const OpenFolder& open_folder) {
  if (!is_fetched_backup(location)) {
    ASPEN_CHECK(check_backup_path(location));
    ASPEN_TRY(auto folder, open_folder(location));
    return BackupReader::open(std::move(folder), location);
  }
  std::string_view rest = std::string_view(location).substr(kFetchScheme.size());
  ASPEN_TRY(const uint64_t number, fetched_number(take_word(rest, '/')));
  const int socket = static_cast<int>(number);
  ASPEN_TRY(const Bytes lines, fetch(socket, "list"));
  ASPEN_TRY(auto sizes, decode_fetch_list(lines));
  return BackupReader::open(std::make_unique<FetchedDirectory>(socket, std::move(sizes)),
                            backup_name(location));
}

}  // namespace aspen::node
