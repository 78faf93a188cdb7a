#include "core/store/value_files.h"

#include <fcntl.h>
#include <sodium.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <ranges>
#include <span>
#include <system_error>

#include "core/base/crc32c.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/store/bad_sector.h"

namespace aspen::store {
namespace {

constexpr char kValuesFormat = 1;
constexpr size_t kMarkBytes = 16;
constexpr size_t kOpenValueFilesMax = 128;
constexpr uint64_t kWriteBackBytes = 1U << 20U;  // spreads the sync of a file over its writing
constexpr uint64_t kHoleBytes = 4096;
constexpr uint64_t kDeadPartMax = 8;  // less than this part of a file is not worth making holes
constexpr const char* kRewrittenFile = "/rewritten";
constexpr std::array kMarkFiles{"VALUES", "VALUES.copy"};  // without the mark, every value is lost

static_assert(sizeof(ValuePlace) == 24 && std::endian::native == std::endian::little);

std::unexpected<Error> file_error(const char* action, const std::string& path) {
  if (errno == ENOSPC || errno == EDQUOT)
    return fail(Code::OVERLOADED, "{}: the disk is full; make room", path);
  if (errno == ENOENT) return fail(Code::CORRUPT, "{} is missing", path);
  return fail(Code::IO, "cannot {} {}: {}", action, path, std::generic_category().message(errno));
}

Bytes mark_file_content(char format, BytesView mark) {
  Bytes content = format + Bytes(mark);
  const uint32_t crc = crc32c(content);
  return content.append(reinterpret_cast<const char*>(&crc), sizeof crc);
}

}  // namespace

class ValueFiles::Descriptor {
 public:
  Descriptor(std::string path, int fd) : path_(std::move(path)), fd_(fd) {}
  ~Descriptor() { ::close(fd_); }
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;

  static Result<std::shared_ptr<Descriptor>> open(const std::string& path, int flags) {
    const int fd = ::open(path.c_str(), flags | O_CLOEXEC, 0600);
    if (fd < 0) return file_error("open", path);
    return std::make_shared<Descriptor>(path, fd);
  }

  static Result<> sync_directory(const std::string& path) {
    ASPEN_TRY(const auto directory, open(path, O_RDONLY));
    return directory->sync();
  }

  Result<> read(uint64_t offset, std::span<char> into, bool may_wait) const {
    while (!into.empty()) {
      const iovec part{into.data(), into.size()};
      const ssize_t count = ::preadv2(fd_, &part, 1, static_cast<off_t>(offset), may_wait ? 0 : RWF_NOWAIT);
      if (count <= 0 && !may_wait) return fail(Code::UNAVAILABLE, "not cached");
      if (count == 0) return fail(Code::CORRUPT, "{} is cut short", path_);
      if (count < 0 && errno == EINTR) continue;
      if (count < 0 && is_bad_sector(errno))
        return fail(Code::CORRUPT, "cannot read {}: {}", path_, std::generic_category().message(errno));
      if (count < 0) return file_error("read", path_);
      offset += static_cast<size_t>(count);
      into = into.subspan(static_cast<size_t>(count));
    }
    return {};
  }

  Result<> append(BytesView bytes) const {
    while (!bytes.empty()) {
      const ssize_t count = ::write(fd_, bytes.data(), bytes.size());
      if (count < 0 && errno != EINTR) return file_error("write", path_);
      if (count > 0) bytes.remove_prefix(static_cast<size_t>(count));
    }
    return {};
  }

  Result<> move_to(uint64_t offset) const {
    return ::lseek(fd_, static_cast<off_t>(offset), SEEK_SET) >= 0 ? Result<>()
                                                                   : file_error("seek in", path_);
  }

  void begin_write_back(uint64_t from, uint64_t to) const {
    (void)::sync_file_range(fd_, static_cast<off_t>(from), static_cast<off_t>(to - from),
                            SYNC_FILE_RANGE_WRITE);
  }
  Result<> sync() const { return ::fsync(fd_) == 0 ? Result<>() : file_error("sync", path_); }
  uint64_t size() const { return static_cast<uint64_t>(std::max<off_t>(::lseek(fd_, 0, SEEK_END), 0)); }

  // Of the whole blocks in between, so that no block of a live value is written again.
  bool make_hole(uint64_t from, uint64_t to) const {
    const auto start = static_cast<off_t>((from + kHoleBytes - 1) / kHoleBytes * kHoleBytes);
    const auto end = static_cast<off_t>(to / kHoleBytes * kHoleBytes);
    return end <= start ||
           ::fallocate(fd_, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, start, end - start) == 0;
  }

 private:
  const std::string path_;
  const int fd_;
};

Result<std::unique_ptr<ValueFiles>> ValueFiles::open(const std::string& directory) {
  std::unique_ptr<ValueFiles> files(new ValueFiles(directory));
  std::error_code error;
  for (std::filesystem::directory_iterator at(directory, error); !error && at != end(at);
       at.increment(error)) {
    const std::string name = at->path().filename();
    if (std::ranges::count(kMarkFiles, name) > 0) files->has_mark_file_ = true;
    const uint64_t number = std::strtoull(name.c_str(), nullptr, 10);
    if (!files->path_of(number).ends_with("/" + name)) continue;
    struct stat facts{};
    if (::stat(at->path().c_str(), &facts) != 0) return file_error("look at", at->path());
    files->uses_[number] = {static_cast<uint64_t>(facts.st_blocks) * S_BLKSIZE,
                            static_cast<uint64_t>(facts.st_size)};
    files->bytes_ += files->uses_[number].bytes;
    files->next_file_ = std::max<uint64_t>(files->next_file_, number + 1);
  }
  if (error) return fail(Code::IO, "cannot list {}: {}", directory, error.message());
  files->mark_.resize(kMarkBytes);
  randombytes_buf(files->mark_.data(), kMarkBytes);
  if (!files->has_mark_file_ && files->uses_.empty()) return files;
  const Result<> first = files->read_mark(kMarkFiles[0]);
  if (!first && first.error().code != Code::CORRUPT) return std::unexpected(first.error());
  const Result<> second = files->read_mark(kMarkFiles[1]);
  if (!first && !second) return std::unexpected(first.error());
  if (!first) log(LogLevel::error, "{}; its copy is used", first.error().message);
  files->lacks_mark_file_ = !first || !second;
  return files;
}

Result<> ValueFiles::read_mark(const char* name) {
  const std::string path = fmt::format("{}/{}", directory_, name);
  ASPEN_TRY(const auto file, Descriptor::open(path, O_RDONLY));
  Bytes content = mark_file_content(kValuesFormat, mark_);
  ASPEN_CHECK(file->read(0, content, true));
  const Bytes mark = content.substr(1, kMarkBytes);
  if (content != mark_file_content(content[0], mark)) return fail(Code::CORRUPT, "{} is damaged", path);
  mark_ = mark;
  if (content[0] == kValuesFormat) return {};
  return fail(Code::UNSUPPORTED, "{} has format {:d}; this build reads format {:d}", path, content[0],
              kValuesFormat);
}

Result<bool> ValueFiles::prepare() {
  if (makes_holes_) return *makes_holes_;
  const std::string unfinished = directory_ + "/VALUES.unfinished";
  bool makes_holes = false;
  for (const char* name : kMarkFiles) {
    ASPEN_TRY(const auto file, Descriptor::open(unfinished, O_WRONLY | O_CREAT | O_TRUNC));
    makes_holes = file->make_hole(0, kHoleBytes);
    ASPEN_CHECK(file->append(mark_file_content(kValuesFormat, mark_)));
    ASPEN_CHECK(file->sync());
    if (::rename(unfinished.c_str(), fmt::format("{}/{}", directory_, name).c_str()) != 0)
      return file_error("rename", unfinished);
  }
  ASPEN_CHECK(Descriptor::sync_directory(directory_));
  has_mark_file_ = true;
  makes_holes_ = makes_holes;
  return makes_holes;
}

std::string ValueFiles::path_of(uint64_t file) const {
  return fmt::format("{}/{:06}.values", directory_, file);
}

std::optional<ValueReference> ValueFiles::parse(BytesView stored) const {
  if (stored.size() < sizeof(ValuePlace) + kMarkBytes || !stored.ends_with(mark_)) return std::nullopt;
  ValueReference reference{stored.substr(0, stored.size() - sizeof(ValuePlace) - kMarkBytes), {}};
  std::memcpy(&reference.rest, &stored[reference.head.size()], sizeof(ValuePlace));
  return reference;
}

Bytes ValueFiles::encode(const ValueReference& reference) const {
  return Bytes(reference.head).append(reinterpret_cast<const char*>(&reference.rest), sizeof(ValuePlace)) +
         mark_;
}

Result<std::shared_ptr<ValueFiles::Descriptor>> ValueFiles::open_file(uint64_t file, bool may_wait) const {
  decltype(open_)::node_type evicted;  // closed without the lock
  std::unique_lock lock(mutex_);
  if (const auto found = open_.find(file); found != open_.end()) return found->second;
  lock.unlock();
  if (!may_wait) return fail(Code::UNAVAILABLE, "not cached");
  ASPEN_TRY(auto opened, Descriptor::open(path_of(file), O_RDONLY));
  lock.lock();
  if (open_.size() >= kOpenValueFilesMax)
    evicted = open_.extract(std::next(open_.begin(), static_cast<ptrdiff_t>(file % open_.size())));
  open_.emplace(file, opened);
  return opened;
}

Result<> ValueFiles::read(const ValueReference& reference, bool may_wait, Bytes& value) const {
  const auto& [head, rest] = reference;
  ASPEN_TRY(const auto file, open_file(rest.file, may_wait));
  const size_t size = head.size() + rest.size;
  value = head;
  value.resize_and_overwrite(size, [size](char* /*bytes*/, size_t /*capacity*/) { return size; });
  ASPEN_CHECK(file->read(rest.offset, std::span(value).subspan(head.size()), may_wait));
  if (crc32c(BytesView(value).substr(head.size())) == rest.crc) return {};
  return fail(Code::CORRUPT, "{}: the value at byte {} does not match its checksum", path_of(rest.file),
              rest.offset);
}

// Writing.

ValueFiles::Writer::~Writer() {
  if (file_) (void)::unlink(files_.path_of(number_).c_str());
}

Result<ValuePlace> ValueFiles::Writer::append(BytesView bytes) {
  if (!file_) {
    number_ = files_.next_file_++;
    ASPEN_TRY(file_, Descriptor::open(files_.path_of(number_), O_WRONLY | O_CREAT | O_EXCL));
  }
  const ValuePlace place{number_, size_, static_cast<uint32_t>(bytes.size()), crc32c(bytes)};
  ASPEN_CHECK(file_->append(bytes));
  size_ += bytes.size();
  if (const uint64_t whole = size_ - (size_ % kWriteBackBytes); whole > written_back_)
    file_->begin_write_back(std::exchange(written_back_, whole), whole);
  return place;
}

Result<> ValueFiles::Writer::sync() {
  if (!file_) return {};
  ASPEN_CHECK(file_->sync());
  return Descriptor::sync_directory(files_.directory_);
}

ValueFiles::Written ValueFiles::Writer::keep() {
  file_ = nullptr;
  return {number_, size_};
}

void ValueFiles::list(const Written& written) {
  if (written.bytes == 0) return;
  const std::lock_guard lock(mutex_);
  uses_[written.file] = {written.bytes, written.bytes};
  bytes_ += written.bytes;
}

// Freeing.

ValueFiles::Pin::Pin(const ValueFiles& files) : files_(files) {
  const std::lock_guard lock(files_.mutex_);
  view_ = files_.views_.insert(files_.views_.end(), {.number = files_.pins_made_++});
}

ValueFiles::Pin::~Pin() {
  const std::lock_guard lock(files_.mutex_);
  files_.views_.erase(view_);
}

void ValueFiles::Pin::taken() const {
  const std::lock_guard lock(files_.mutex_);
  view_->files_below = files_.next_file_;
}

std::vector<uint64_t> ValueFiles::list() const {
  const std::lock_guard lock(mutex_);
  const auto numbers = std::views::keys(uses_);
  return {numbers.begin(), numbers.end()};
}

uint64_t ValueFiles::pins_made() const {
  const std::lock_guard lock(mutex_);
  return pins_made_;
}

Result<> ValueFiles::make_holes(uint64_t file, const std::vector<ValuePlace>& live) const {
  ASPEN_TRY(const auto opened, Descriptor::open(path_of(file), O_WRONLY));
  uint64_t from = 0;
  bool made = true;
  for (const ValuePlace& place : live)
    made &= opened->make_hole(std::exchange(from, place.offset + place.size), place.offset);
  return made && opened->make_hole(from, opened->size()) ? Result<>() : file_error("shrink", path_of(file));
}

// The bytes are copied unchecked, so a damaged value stays as it is. A crash leaves either file, and both
// have the values.
Result<> ValueFiles::rewrite(uint64_t file, const std::vector<ValuePlace>& live) const {
  const std::string path = directory_ + kRewrittenFile;
  const auto copy = [&]() -> Result<> {
    ASPEN_TRY(const auto from, Descriptor::open(path_of(file), O_RDONLY));
    ASPEN_TRY(const auto to, Descriptor::open(path, O_WRONLY | O_CREAT | O_EXCL));
    Bytes value;
    for (const ValuePlace& place : live) {
      value.resize(place.size);
      ASPEN_CHECK(from->read(place.offset, value, true));
      ASPEN_CHECK(to->move_to(place.offset));
      ASPEN_CHECK(to->append(value));
    }
    if (!ASPEN_MUTANT("store-rewritten-values-not-synced")) ASPEN_CHECK(to->sync());
    if (::rename(path.c_str(), path_of(file).c_str()) != 0) return file_error("rename", path);
    return Descriptor::sync_directory(directory_);
  };
  (void)::unlink(path.c_str());
  const Result<> copied = copy();
  if (!copied) (void)::unlink(path.c_str());
  return copied;
}

// What cannot be freed now stays listed, so the next sweep tries again.
bool ValueFiles::free(uint64_t file, std::vector<ValuePlace> live, uint64_t pins, bool urgent) {
  std::ranges::sort(live, {}, &ValuePlace::offset);
  live.erase(std::ranges::unique(live, {}, &ValuePlace::offset).begin(), live.end());
  Use after;
  for (const ValuePlace& place : live) after.bytes += place.size;
  std::unique_lock lock(mutex_);
  const Use before = uses_.at(file);
  const bool is_mostly_dead = after.bytes < before.written / 2;
  const bool has_shrunk = after.bytes <= before.bytes - (before.bytes / kDeadPartMax);
  if (!has_shrunk && !(urgent && is_mostly_dead)) return true;
  const auto may_read = [&](const View& view) { return view.number < pins && file < view.files_below; };
  if (std::ranges::any_of(views_, may_read) && !ASPEN_MUTANT("store-values-freed-under-reader")) return false;
  lock.unlock();

  if (live.empty()) {
    if (::unlink(path_of(file).c_str()) != 0 && errno != ENOENT) return true;
  } else if (is_mostly_dead && rewrite(file, live)) {
    after.written = after.bytes;
  } else if (has_shrunk && make_holes(file, live)) {
    after.written = before.written;
  } else {
    return true;
  }

  decltype(open_)::node_type descriptor;  // closed without the lock
  const std::lock_guard relock(mutex_);
  descriptor = open_.extract(file);
  bytes_ += after.bytes - before.bytes;
  uses_[file] = after;
  if (live.empty()) uses_.erase(file);
  return true;
}

}  // namespace aspen::store
