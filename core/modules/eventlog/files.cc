#include "core/modules/eventlog/files.h"

#include <charconv>
#include <cstring>

#include "core/base/assert.h"
#include "core/base/crc32c.h"
#include "core/base/mutant.h"

namespace aspen::eventlog {
namespace {

constexpr size_t kIdDigits = 14;
constexpr uint32_t kCheckpointVersion = 1;
constexpr size_t kUnsyncedSegmentsMax = 4;
constexpr const char* kCopies[] = {".0.state", ".1.state"};

struct CheckpointHeader {
  uint32_t checksum = 0;  // of the rest of the header, and of the state
  uint32_t version = kCheckpointVersion;
  uint32_t size = 0;
};

// The number that `text` begins with, if `end` follows it.
std::optional<uint64_t> number_before(std::string_view text, std::string_view end, int base) {
  uint64_t number = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), number, base);
  if (error != std::errc() || text.substr(static_cast<size_t>(rest - text.data())) != end)
    return std::nullopt;
  return number;
}

std::optional<uint64_t> id_of(std::string_view name) {
  return name.size() > kIdDigits ? number_before(name.substr(0, kIdDigits), "", 16) : std::nullopt;
}

std::unexpected<Error> not_written(const Error& error) {
  return fail(Code::OVERLOADED, "the disk is full or failing ({}); free some space, or trim or delete a log",
              error.message);
}

Bytes frame_checkpoint(BytesView state) {
  CheckpointHeader header{.size = static_cast<uint32_t>(state.size())};
  Bytes bytes = Bytes(reinterpret_cast<const char*>(&header), sizeof header).append(state);
  header.checksum = crc32c(BytesView(bytes).substr(sizeof header.checksum));
  std::memcpy(bytes.data(), &header, sizeof header);
  return bytes;
}

// Errors: CORRUPT, UNSUPPORTED.
Result<State> parse_checkpoint(BytesView bytes, const std::string& name) {
  CheckpointHeader header;
  if (bytes.size() >= sizeof header) std::memcpy(&header, bytes.data(), sizeof header);
  bytes = bytes.substr(0, sizeof header + header.size);
  if (bytes.size() == sizeof header + header.size &&
      header.checksum == crc32c(bytes.substr(sizeof header.checksum))) {
    if (header.version != kCheckpointVersion) {
      return fail(Code::UNSUPPORTED, "{}/{} has format version {}, and this build reads {}; upgrade it",
                  kFolder, name, header.version, kCheckpointVersion);
    }
    Result<State> state = codec::decode<State>(bytes.substr(sizeof header), "checkpoint");
    if (state && state->is_consistent()) return state;
  }
  return fail(Code::CORRUPT, "{} is damaged", name);
}

}  // namespace

Result<std::unique_ptr<Files>> Files::open(std::shared_ptr<journal::Directory> directory, uint64_t id) {
  ASPEN_TRY(const std::vector<std::string> names, directory->list());
  return open(std::move(directory), id, names);
}

std::unique_ptr<Files> Files::open(std::shared_ptr<journal::Directory> directory, uint64_t id,
                                   const std::vector<std::string>& names) {
  std::unique_ptr<Files> files(new Files(std::move(directory), id));
  for (const std::string& name : names) {
    if (id_of(name) != id) continue;
    const std::string_view rest = std::string_view(name).substr(kIdDigits + 1);
    if (const std::optional<uint64_t> segment = number_before(rest, ".pages", 10)) {
      files->segments_.insert(*segment);
    } else {
      files->names_.insert(name);
    }
  }
  return files;
}

Result<Files::Names> Files::list(const journal::Directory& directory) {
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  Names ids;
  for (const std::string& name : names) {
    if (const std::optional<uint64_t> id = id_of(name)) ids[*id].push_back(name);
  }
  return ids;
}

bool Files::has_checkpoint(const std::vector<std::string>& names) {
  return std::ranges::any_of(names, [](const std::string& name) { return name.ends_with(".state"); });
}

std::string Files::name(std::string_view suffix) const {
  return fmt::format("{:0{}x}{}", id_, kIdDigits, suffix);
}

std::string Files::segment_name(uint64_t segment) const {
  return name(fmt::format("-{:08}.pages", segment));
}

Result<std::unique_ptr<journal::File>> Files::open_or_create(const std::string& name, bool exists) {
  if (failure_) return std::unexpected(*failure_);
  if (!exists) names_synced_ = false;
  auto file = exists ? directory_->open(name) : directory_->create(name);
  if (!file) return not_written(file.error());
  return file;
}

// A later sync that succeeds would prove nothing.
Result<> Files::durable(Result<> synced) {
  if (!synced && !failure_) failure_ = synced.error();
  return failure_ ? Result<>(std::unexpected(*failure_)) : Result<>();
}

Result<> Files::mark_left() {
  ASPEN_CHECK(open_or_create(name(".left"), has_left()));
  names_.insert(name(".left"));
  return durable(directory_->sync());
}

Result<> Files::erase(bool whole) {
  unsynced_.clear();
  reading_ = {};
  for (const std::string& one : std::set(names_)) {
    if (!whole && one == name(".left")) continue;
    ASPEN_CHECK(directory_->remove(one));
    names_.erase(one);
  }
  for (; !segments_.empty(); segments_.erase(segments_.begin())) {
    ASPEN_CHECK(directory_->remove(segment_name(*segments_.begin())));
  }
  return durable(directory_->sync());
}

Result<Files::Checkpoint> Files::read_checkpoint() {
  Checkpoint found;
  for (const int copy : {0, 1}) {
    const std::string file_name = name(kCopies[copy]);
    if (!names_.contains(file_name)) continue;
    ASPEN_TRY(const auto file, directory_->open(file_name));
    ASPEN_TRY(const uint64_t size, file->size());
    Bytes bytes(std::min<uint64_t>(size, sizeof(CheckpointHeader) + kStateBytesMax), '\0');
    bytes.resize(file->read(0, bytes).value_or(0));
    Result<State> state = parse_checkpoint(bytes, file_name);
    if (!state && state.error().code != Code::CORRUPT) return forward_error(std::move(state));
    if (!state || state->geometry.id != id_) {
      if (size > 0) found.damaged.push_back(file_name);
    } else if (!found.state || state->applied > found.state->applied) {
      found.state = *std::move(state);
      next_copy_ = copy ^ 1;
    }
  }
  return found;
}

// The copy that was read goes first: writing the same bytes cannot tear it.
Result<> Files::confirm(const Checkpoint& checkpoint) {
  next_copy_ ^= 1;
  return write_checkpoint(codec::encode(*checkpoint.state));
}

Result<> Files::write_checkpoint(BytesView state) {
  ASPEN_CHECK(sync_pages());
  ASPEN_TEST_ASSERT(state.size() <= kStateBytesMax);  // or it could not be read again
  const Bytes bytes = frame_checkpoint(state);
  for (int written = 0; written < 2; ++written, next_copy_ ^= 1) {
    const std::string file_name = name(kCopies[next_copy_]);
    ASPEN_TRY(const auto file, open_or_create(file_name, names_.contains(file_name)));
    names_.insert(file_name);
    if (const Result<> wrote = file->write(0, bytes); !wrote) return not_written(wrote.error());
    ASPEN_CHECK(durable(file->sync()));
  }
  return sync_pages();  // for the names of new copies
}

Result<> Files::write_pages(const Geometry& geometry, uint64_t number, BytesView pages) {
  ASPEN_TEST_ASSERT(pages.size() % geometry.page_bytes == 0);
  while (!pages.empty()) {
    const uint64_t segment = number / geometry.segment_pages;
    if (!unsynced_.contains(segment)) {
      if (unsynced_.size() >= kUnsyncedSegmentsMax) ASPEN_CHECK(sync_pages());
      ASPEN_TRY(auto file, open_or_create(segment_name(segment), segments_.contains(segment)));
      segments_.insert(segment);
      unsynced_.emplace(segment, std::move(file));
    }
    const uint64_t place = number % geometry.segment_pages;
    const BytesView part = pages.substr(0, (geometry.segment_pages - place) * geometry.page_bytes);
    const Result<> wrote = unsynced_[segment]->write(place * geometry.page_bytes, part);
    if (!wrote) return not_written(wrote.error());
    pages.remove_prefix(part.size());
    number += part.size() / geometry.page_bytes;
  }
  return {};
}

Result<> Files::sync_pages() {
  for (const auto& [segment, file] : std::exchange(unsynced_, {})) {
    if (!ASPEN_MUTANT("eventlog-pages-not-synced")) ASPEN_CHECK(durable(file->sync()));
  }
  return durable(std::exchange(names_synced_, true) ? Result<>() : directory_->sync());
}

Result<Page> Files::read_page(const Geometry& geometry, uint64_t number) {
  const uint64_t segment = number / geometry.segment_pages;
  const char* fault = "is missing";
  if (segments_.contains(segment)) {
    if (reading_.second == nullptr || reading_.first != segment) {
      ASPEN_TRY(reading_.second, directory_->open(segment_name(segment)));
      reading_.first = segment;
    }
    Bytes page(geometry.page_bytes, '\0');
    const Result<size_t> size = reading_.second->read(number % geometry.segment_pages * page.size(), page);
    const bool whole = size && *size == page.size();
    if (whole && (is_intact(geometry, number, page) || ASPEN_MUTANT("eventlog-page-unchecked"))) {
      return std::make_shared<const Bytes>(std::move(page));
    }
    fault = whole ? "does not match its checksum" : "cannot be read";
  }
  auto failure = fail(Code::CORRUPT, "page {} in {}/{} {}", number, kFolder, segment_name(segment), fault);
  failure.error().revision = number;
  return failure;
}

Result<> Files::remove_before(const Geometry& geometry, uint64_t number) {
  while (has_pages() && *segments_.begin() < number / geometry.segment_pages) {
    const uint64_t segment = *segments_.begin();
    unsynced_.erase(segment);
    if (reading_.first == segment) reading_ = {};
    ASPEN_CHECK(directory_->remove(segment_name(segment)));
    segments_.erase(segment);
  }
  return {};
}

Result<uint64_t> verify_files(const std::shared_ptr<journal::Directory>& directory,
                              const std::function<void(const Error&)>& problem,
                              const std::function<bool()>& stop) {
  ASPEN_TRY(const auto ids, Files::list(*directory));
  uint64_t logs = 0;
  for (const auto& [id, names] : ids) {
    const auto files = Files::open(directory, id, names);
    ASPEN_TRY(const Files::Checkpoint checkpoint, files->read_checkpoint());
    for (const std::string& name : checkpoint.damaged) {
      problem(Error(Code::CORRUPT,
                    fmt::format("{}/{} is damaged; the node restores it from {}", kFolder, name,
                                checkpoint.state ? "its second copy" : "another replica, if any")));
    }
    if (!checkpoint.state) continue;
    ++logs;
    std::optional<Error> first;
    uint64_t damaged = 0;
    for (uint64_t page = checkpoint.state->first_page(); page < checkpoint.state->end_page(); ++page) {
      if (stop()) return fail(Code::CANCELLED, "the check was cancelled");
      const Result<Page> read = files->read_page(checkpoint.state->geometry, page);
      if (!read && damaged++ == 0) first = read.error();
    }
    if (!first) continue;
    problem(
        Error(first->code, fmt::format("{} (damaged pages of this event log: {}); a running member repairs "
                                       "them from other replicas, if there are any",
                                       first->message, damaged)));
  }
  return logs;
}

}  // namespace aspen::eventlog
