#include "core/group/program_machine.h"

#include <algorithm>
#include <charconv>
#include <ranges>

#include "core/base/hash.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/raft/limits.h"

namespace aspen::node {
namespace {

constexpr const char* kDomain = "aspen/group-state/1";
constexpr uint64_t kStateKind = 1;
constexpr std::string_view kSuffix = ".state";
constexpr size_t kDigits = 16;
constexpr size_t kMetaBytesMax = 1u << 20;

std::string name_of(raft::GroupId group, raft::Index index) {
  return fmt::format("{:016x}-{:016x}{}", group, index, kSuffix);
}

// Where the file of the group stands; nothing for another's, or one that is not whole.
std::optional<raft::Index> index_of(std::string_view name, raft::GroupId group) {
  const std::string prefix = fmt::format("{:016x}-", group);
  if (name.size() != prefix.size() + kDigits + kSuffix.size() || !name.starts_with(prefix) ||
      !name.ends_with(kSuffix)) {
    return std::nullopt;
  }
  raft::Index index = 0;
  const char* digits = name.data() + prefix.size();
  const auto [end, error] = std::from_chars(digits, digits + kDigits, index, 16);
  if (error != std::errc() || end != digits + kDigits) return std::nullopt;
  return index;
}

std::string unfinished_name(raft::GroupId group) {
  return fmt::format("{:016x}.new", group);
}

struct StateFile {
  raft::Index index = 0;
  std::optional<raft::SnapshotMeta> restored = {};
  BytesView state = {};  // borrowed
};

Bytes encode(const StateFile& file) {
  wire::Writer writer;
  writer.begin(kStateKind);
  writer.u64(file.index);
  writer.bytes(file.restored ? raft::encode(*file.restored) : Bytes());
  writer.bytes(file.state);
  writer.end();
  Bytes bytes = writer.take();
  const Hash sum = hash(kDomain, {bytes});
  return bytes.append(hash_view(sum));
}

Result<StateFile> decode(BytesView bytes, std::string_view name) {
  const auto damaged = [name](std::string_view why) {
    return fail(Code::CORRUPT, "the state {} of a group is damaged: {}", name, why);
  };
  if (bytes.size() < sizeof(Hash)) return damaged("it is cut");
  const BytesView encoding = bytes.substr(0, bytes.size() - sizeof(Hash));
  if (hash_view(hash(kDomain, {encoding})) != bytes.substr(encoding.size()))
    return damaged("its hash is wrong");
  wire::Reader reader(encoding);
  StateFile file;
  if (reader.begin() != kStateKind) reader.refuse("another kind of file");
  file.index = reader.u64();
  const BytesView meta = reader.bytes(kMetaBytesMax, "snapshot meta");
  file.state = reader.bytes(encoding.size(), "state");
  reader.end();
  if (auto read = reader.finish("state"); !read) return damaged(read.error().message);
  if (meta.empty()) return file;
  Result<raft::SnapshotMeta> restored = raft::decode_snapshot_meta(meta);
  if (!restored) return damaged(restored.error().message);
  file.restored = *std::move(restored);
  return file;
}

Result<Bytes> read_all(const journal::File& file) {
  ASPEN_TRY(const uint64_t size, file.size());
  Bytes bytes(size, '\0');
  ASPEN_TRY(const size_t got, file.read(0, bytes));
  bytes.resize(got);
  return bytes;
}

}  // namespace

// The newest state as a file has it, in pieces: of the file, or, when that is newer, of what the program
// gave.
class ProgramMachine::Source final : public raft::SnapshotSource {
 public:
  explicit Source(const Saved& saved) : index_(saved.index), file_(saved.file) {}
  explicit Source(std::shared_ptr<const Fresh> fresh) : index_(fresh->index), fresh_(std::move(fresh)) {}
  std::optional<raft::Index> index() const override { return index_; }
  Result<Bytes> next() override {
    const uint64_t at = chunk_ * limits::kSnapshotChunkBytes;
    Bytes chunk;
    if (file_ != nullptr) {
      chunk.resize(limits::kSnapshotChunkBytes);
      ASPEN_TRY(const size_t got, file_->read(at, chunk));
      chunk.resize(got);
    } else if (at < encoded().size()) {
      chunk = encoded().substr(at, limits::kSnapshotChunkBytes);
    }
    if (!chunk.empty()) ++chunk_;
    return chunk;
  }
  Result<uint64_t> seek(uint64_t chunk) override {
    uint64_t size = 0;
    if (file_ != nullptr) {
      ASPEN_TRY(size, file_->size());
    } else {
      size = encoded().size();
    }
    return chunk_ = std::min(chunk, size / limits::kSnapshotChunkBytes);
  }

 private:
  // Not before it is sent: that is on another thread than the engine's.
  const Bytes& encoded() {
    if (bytes_.empty()) bytes_ = encode({.index = index_, .restored = {}, .state = fresh_->state});
    return bytes_;
  }

  const raft::Index index_;
  const std::shared_ptr<const journal::File> file_ = {};
  const std::shared_ptr<const Fresh> fresh_ = {};
  Bytes bytes_;
  uint64_t chunk_ = 0;
};

class ProgramMachine::Sink final : public raft::SnapshotSink {
 public:
  Sink(ProgramMachine& machine, const raft::SnapshotMeta& meta) : machine_(machine), meta_(meta) {}
  Result<> write(BytesView chunk) override {
    if (bytes_.size() + chunk.size() > machine_.ways_.available_bytes() &&
        !ASPEN_MUTANT("replicas-move-where-it-does-not-fit"))
      return fail(Code::OVERLOADED, "the disk is full: the state of group {} does not fit", machine_.group_);
    bytes_ += chunk;
    return {};
  }
  Result<> finish() override {
    ASPEN_TRY(const StateFile sent, decode(bytes_, "that another member sent"));
    if (sent.index != meta_.index) {
      return fail(Code::CORRUPT, "the state that another member sent is of entry {}, not {}", sent.index,
                  meta_.index);
    }
    ASPEN_CHECK(machine_.replace(meta_.index, meta_, encode({meta_.index, meta_, sent.state})));
    machine_.queue_->push({.kind = Job::Kind::load, .index = meta_.index, .data = Bytes(sent.state)});
    machine_.applied_.store(meta_.index, std::memory_order_release);
    return {};
  }

 private:
  ProgramMachine& machine_;
  const raft::SnapshotMeta meta_;
  Bytes bytes_;
};

Result<std::unique_ptr<ProgramMachine>> ProgramMachine::open(std::unique_ptr<journal::Directory> directory,
                                                             raft::GroupId group,
                                                             std::shared_ptr<JobQueue> queue, Ways ways) {
  std::unique_ptr<ProgramMachine> machine(
      new ProgramMachine(std::move(directory), group, std::move(queue), std::move(ways)));
  auto answered = [raw = machine.get()](const Job& job, Result<Bytes> answer) {
    raw->answered(job, std::move(answer));
  };
  if (!machine->queue_->attach(answered)) {
    return fail(Code::INVALID_ARGUMENT, "the state machine has served a group before; make another one");
  }
  ASPEN_CHECK(machine->load());
  return machine;
}

ProgramMachine::~ProgramMachine() {
  queue_->end(Error(Code::SHUTDOWN, "the group is closed on this node"));
}

Result<> ProgramMachine::erase(journal::Directory& directory, raft::GroupId group) {
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  for (const std::string& name : names) {
    if (index_of(name, group) || name == unfinished_name(group)) ASPEN_CHECK(directory.remove(name));
  }
  return directory.sync();
}

Result<std::unique_ptr<raft::SnapshotSource>> ProgramMachine::saved_state(journal::Directory& directory,
                                                                          raft::GroupId group) {
  ASPEN_TRY(const std::vector<std::string> names, directory.list());
  for (const std::string& name : names | std::views::reverse) {
    const std::optional<raft::Index> index = index_of(name, group);
    if (!index) continue;
    ASPEN_TRY(std::shared_ptr<const journal::File> file, directory.open(name));
    return std::make_unique<Source>(Saved{.index = *index, .file = std::move(file)});
  }
  return nullptr;
}

Result<> ProgramMachine::check_state(journal::Directory& directory, raft::GroupId group, raft::Index index) {
  ASPEN_TRY(const auto newest, saved_state(directory, group));
  const raft::Index found = newest != nullptr ? *newest->index() : 0;
  if (found < index) return fail(Code::CORRUPT, "the state of group {} is missing", group);
  if (newest == nullptr) return {};
  ASPEN_TRY(const auto file, directory.open(name_of(group, found)));
  ASPEN_TRY(const Bytes bytes, read_all(*file));
  ASPEN_CHECK(decode(bytes, name_of(group, found)));
  return {};
}

uint64_t ProgramMachine::saved_bytes() const {
  const Saved newest = saved();
  return newest.file != nullptr ? newest.file->size().value_or(0) : 0;
}

Result<> ProgramMachine::restore_state(std::unique_ptr<journal::Directory> directory, raft::GroupId group,
                                       BytesView chunks) {
  ASPEN_TRY(const StateFile file, decode(chunks, "in the backup"));
  ProgramMachine machine(std::move(directory), group, std::make_shared<JobQueue>(), {});
  return machine.replace(file.index, std::nullopt, encode({.index = file.index, .state = file.state}));
}

Result<> ProgramMachine::load() {
  ASPEN_TRY(const std::vector<std::string> names, directory_->list());
  std::vector<std::string> found;  // by index, as the names are sorted
  for (const std::string& name : names) {
    if (index_of(name, group_)) found.push_back(name);
    if (name == unfinished_name(group_)) ASPEN_CHECK(directory_->remove(name));
  }
  if (found.empty()) return {};
  ASPEN_TRY(std::shared_ptr<const journal::File> file, directory_->open(found.back()));
  ASPEN_TRY(const Bytes bytes, read_all(*file));
  ASPEN_TRY(const StateFile state, decode(bytes, found.back()));
  found.pop_back();
  for (const std::string& name : found) ASPEN_CHECK(directory_->remove(name));
  saved_ = {state.index, state.restored, std::move(file)};
  applied_ = state.index;
  queue_->push({.kind = Job::Kind::load, .index = state.index, .data = Bytes(state.state)});
  return {};
}

Result<> ProgramMachine::replace(raft::Index index, std::optional<raft::SnapshotMeta> restored,
                                 BytesView bytes) {
  constexpr size_t kWritten = 1u << 20;  // at a time
  const std::string unfinished = unfinished_name(group_), name = name_of(group_, index);
  ASPEN_TRY(const std::vector<std::string> names, directory_->list());
  if (std::ranges::binary_search(names, unfinished)) ASPEN_CHECK(directory_->remove(unfinished));
  ASPEN_TRY(std::shared_ptr<journal::File> file, directory_->create(unfinished));
  for (size_t at = 0; at < bytes.size(); at += kWritten) {
    ASPEN_CHECK(file->write(at, bytes.substr(at, kWritten)));
  }
  ASPEN_CHECK(file->sync());
  ASPEN_CHECK(directory_->rename(unfinished, name));
  ASPEN_CHECK(directory_->sync());
  for (const std::string& old : names) {
    if (index_of(old, group_) && old != name) ASPEN_CHECK(directory_->remove(old));
  }
  std::lock_guard lock(mutex_);
  saved_ = {index, std::move(restored), std::move(file)};
  if (fresh_ && fresh_->index <= index) fresh_.reset();
  return {};
}

ProgramMachine::Saved ProgramMachine::saved() const {
  std::lock_guard lock(mutex_);
  return saved_;
}

// --- the program's work ---

Result<> ProgramMachine::check_program() const {
  if (queue_->abandoned()) return fail(Code::UNAVAILABLE, "the program has given up its state machine");
  std::lock_guard lock(mutex_);
  if (refused_) return std::unexpected(*refused_);
  return {};
}

Result<std::vector<Bytes>> ProgramMachine::apply(std::span<const raft::EntryPtr> entries) {
  ASPEN_CHECK(check_program());
  std::vector<Job> jobs;
  std::vector<std::pair<size_t, Reply>> wanted;
  for (const raft::EntryPtr& entry : entries) {
    if (entry->kind != raft::EntryKind::command) continue;
    if (auto reply = expected_.extract(entry->index))
      wanted.emplace_back(jobs.size(), std::move(reply.mapped()));
    jobs.push_back(
        {.kind = Job::Kind::apply, .index = entry->index, .time = entry->time, .data = entry->data});
  }
  const raft::Index last = entries.back()->index;
  const uint64_t first = queue_->push(std::move(jobs), last);
  for (auto& [place, reply] : wanted) replies_.emplace(first + place, std::move(reply));
  applied_.store(last, std::memory_order_release);
  return std::vector<Bytes>(entries.size());
}

void ProgramMachine::query(Bytes question, Reply reply) {
  if (Result<> well = check_program(); !well) return reply(std::unexpected(well.error()));
  replies_.emplace(queue_->push({.kind = Job::Kind::query, .data = std::move(question)}), std::move(reply));
}

void ProgramMachine::give_up_answers(const Error& error) {
  if (error.code == Code::SHUTDOWN) {
    std::lock_guard lock(mutex_);
    closing_ = true;
  }
  for (auto& [index, reply] : std::exchange(expected_, {})) reply(std::unexpected(error));
  for (auto& [number, reply] : std::exchange(replies_, {})) reply(std::unexpected(error));
}

// On the program's thread. Nobody waits for most answers: those of commands that others proposed.
void ProgramMachine::answered(const Job& job, Result<Bytes> answer) {
  if (job.kind == Job::Kind::save) {
    std::lock_guard lock(mutex_);
    asked_ = false;
    answered_last_.notify_all();
    if (!answer) {
      log(LogLevel::warn, "the program did not give the state of group {}: {}", group_,
          answer.error().to_string());
    } else if (job.index > saved_.index && !refused_) {  // else a snapshot has replaced it
      fresh_ = std::make_shared<const Fresh>(job.index, *std::move(answer));
    }
    return;
  }
  if (job.kind == Job::Kind::load) {
    if (answer) return;
    const Error why(Code::UNAVAILABLE,
                    "the program did not take the group's state: " + answer.error().message);
    std::lock_guard lock(mutex_);
    refused_ = why;
    return ways_.post([this, alive = std::weak_ptr(alive_), why] {
      // They are committed, and others carry them out.
      if (!alive.expired()) give_up_answers(Error(why.code, Applied::MAYBE, why.message));
    });
  }
  ways_.post(
      [this, alive = std::weak_ptr(alive_), number = job.number, answer = std::move(answer)]() mutable {
        if (alive.expired()) return;
        if (auto reply = replies_.extract(number)) reply.mapped()(std::move(answer));
      });
}

void ProgramMachine::check_files(journal::Directory& directory,
                                 const std::function<void(const Error&)>& found) {
  auto names = directory.list();
  if (!names) return found(names.error());
  for (const std::string& name : *names) {
    if (!name.ends_with(kSuffix)) continue;
    auto file = directory.open(name);
    auto bytes = file ? read_all(**file) : Result<Bytes>(std::unexpected(file.error()));
    const Result<StateFile> state = bytes ? decode(*bytes, name) : std::unexpected(bytes.error());
    if (!state) found(state.error());
  }
}

Result<std::optional<raft::SnapshotMeta>> ProgramMachine::restored_in(raft::SnapshotSource& saved) {
  for (Bytes bytes;;) {
    ASPEN_TRY(const Bytes chunk, saved.next());
    bytes += chunk;
    if (!chunk.empty()) continue;
    ASPEN_TRY(StateFile file, decode(bytes, "on this member"));
    return std::move(file.restored);
  }
}

// --- its state ---

// What the program has given since the last time; and asks for more, which is there the next time.
Result<raft::Index> ProgramMachine::flush() {
  std::shared_ptr<const Fresh> fresh;
  {
    std::unique_lock lock(mutex_);
    if (closing_ && ways_.patience > 0 && !refused_) {
      lock.unlock();
      ask_for_state();
      lock.lock();
      answered_last_.wait_for(lock, std::chrono::nanoseconds(ways_.patience), [this] { return !asked_; });
    }
    fresh = fresh_;
  }
  if (fresh == nullptr) {
    ask_for_state();
    return saved().index;
  }
  const std::optional<raft::SnapshotMeta> restored = saved().restored;
  // A small state may use the store's reserve, because saving it shortens the log.
  constexpr size_t kSmallBytes = 1u << 20;
  const auto fits = [&] { return fresh->state.size() < ways_.available_bytes(); };
  if (fresh->state.size() <= kSmallBytes || fits()) {
    const Result<> replaced = replace(fresh->index, restored, encode({fresh->index, restored, fresh->state}));
    if (replaced) return fresh->index;
    if (fits() || ASPEN_MUTANT("node-full-disk-stops-a-machine")) return std::unexpected(replaced.error());
    (void)directory_->remove(unfinished_name(group_));
  }
  return fail(Code::OVERLOADED, "the disk is too full to save the {} bytes of group {}; make room",
              fresh->state.size(), group_);
}

void ProgramMachine::ask_for_state() {
  // Not under our lock, which answered() takes within the queue's.
  if (queue_->abandoned()) return;
  {
    std::lock_guard lock(mutex_);
    if (asked_ || applied() <= saved_.index) return;
    asked_ = true;
  }
  queue_->push({.kind = Job::Kind::save});
}

std::optional<raft::SnapshotMeta> ProgramMachine::restored() const {
  return saved().restored;
}

Result<std::unique_ptr<raft::SnapshotSource>> ProgramMachine::snapshot() {
  std::unique_lock lock(mutex_);
  if (fresh_ != nullptr) return std::make_unique<Source>(fresh_);
  if (saved_.file != nullptr) return std::make_unique<Source>(saved_);
  lock.unlock();
  ask_for_state();
  return fail(Code::UNAVAILABLE, "the program is asked for its state");
}

Result<std::unique_ptr<raft::SnapshotSink>> ProgramMachine::restore(const raft::SnapshotMeta& meta) {
  return std::make_unique<Sink>(*this, meta);
}

Result<Bytes> ProgramMachine::fingerprint() {
  const Saved newest = saved();
  if (newest.file == nullptr) return Bytes();
  ASPEN_TRY(const Bytes bytes, read_all(*newest.file));
  ASPEN_TRY(const StateFile file, decode(bytes, name_of(group_, newest.index)));
  return Bytes(hash_view(hash(kDomain, {file.state})));
}

}  // namespace aspen::node
