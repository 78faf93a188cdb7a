#include "core/lab/workloads/eventlog_load.h"

#include <fmt/ranges.h>

#include "core/base/codes.h"
#include "core/modules/eventlog/files.h"
#include "core/modules/eventlog/limits.h"
#include "core/rt/timeout.h"

namespace aspen::lab {
namespace {

using eventlog::Durability;
using eventlog::EventLogs;
using eventlog::From;

constexpr const char* kLogFolder = "node/logs";
constexpr DurationNs kLogSyncInterval = 300 * kMillisecond;
constexpr DurationNs kLogRecoveryTime = 90 * kSecond;
constexpr uint64_t kCappedLogBytes = 20'000;

// In the other runs files rot, always on the same member, so that they stay a minority's.
bool members_take_turns(const World& world) {
  return world.seed() % 4 == 0;
}

// Some records span several of the lab's pages.
Bytes record_data(size_t append, size_t index) {
  Random random(append * 16 + index);
  Bytes filler(random.below(random.chance(0.15) ? 4000 : 300), '\0');
  random.fill(filler.data(), filler.size());
  return fmt::format("{} {} {}", append, index, filler);
}

Result<> flip_log_bit(Disk& disk, Random& random) {
  ASPEN_TRY(const auto directory, disk.look()->open_directory(kLogFolder));
  ASPEN_TRY(const std::vector<std::string> names, directory->list());
  if (names.empty()) return {};
  const std::string& name = names[random.below(names.size())];
  // Sometimes both copies of a checkpoint, which costs the replica.
  const bool both = name.ends_with(".state") && random.chance(0.3);
  for (const std::string& one : names) {
    if (one != name && !(both && one.ends_with(".state") && one.starts_with(name.substr(0, name.find('.')))))
      continue;
    ASPEN_TRY(const auto file, directory->open(one));
    ASPEN_TRY(const uint64_t size, file->size());
    const uint64_t at = random.below(size + 1);
    Bytes byte(1, '\0');
    ASPEN_TRY(const size_t read, file->read(at, byte));
    byte[0] = static_cast<char>(byte[0] ^ (1 << random.below(8)));
    if (read == 1) ASPEN_CHECK(file->write_synced(at, byte));
  }
  return {};
}

// After a power cut, a replica of an interval log may have to be rebuilt. If another member is wiped
// meanwhile, a majority is lost.
bool has_group_without_majority(Cluster& cluster) {
  for (size_t i = 0; i < cluster.size(); ++i) {
    node::Engine* engine = cluster.member(i).engine();
    for (const node::Group* group :
         engine != nullptr ? engine->groups()->all() : std::vector<const node::Group*>()) {
      const raft::Config& config = group->driver().core().config();
      const auto voters = std::ranges::count(config.members, raft::MemberRole::voter, &raft::Member::role);
      if (voters == 2 && group->leader() == nullptr && !config.removed.empty()) return true;
    }
  }
  return false;
}

void cut_all_power(Cluster& cluster) {
  for (size_t i = 0; i < cluster.size(); ++i) cluster.crash(i, DiskCrash::power_cut);
}

}  // namespace

void strike_logs(World& world, Cluster& cluster, Random& random) {
  if (random.chance(0.004)) return cut_all_power(cluster);
  Machine& machine = cluster.member(cluster.expendable.value_or(0));
  if (members_take_turns(world) || cluster.size() < 3 || !machine.disk().mounted() || !random.chance(0.08))
    return;
  world.note(machine.index(), "flip", "{}", kLogFolder);
  std::ignore = flip_log_bit(machine.disk(), random);
}

EventLogLoad::EventLogLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {
  logs_ = {{"whole", {.durability = Durability::synced}},
           {"capped", {.durability = Durability::synced, .bytes_max = kCappedLogBytes}},
           {"interval", {.durability = Durability::interval, .sync_interval = kLogSyncInterval}},
           {"memory", {.durability = Durability::memory, .records_max = 100}}};
  for (Log& log : logs_)
    log.options.replicas = static_cast<uint32_t>(std::min<size_t>(cluster.size(), eventlog::kReplicasMax));
  cluster.expendable = world.random("expendable").below(cluster.size());
}

void EventLogLoad::visit(Random& random) {
  if (members_take_turns(world_) && random.chance(0.1) && cluster_.all_have_data() &&
      find_weakness().empty()) {
    cluster_.expendable = random.below(cluster_.size());
  }
  Log& log = logs_[random.chance(0.3) ? 0 : random.below(logs_.size())];
  lab::visit(world_, cluster_, random, "log user", [this, &log](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    const Result<> done = co_await act(cx, at, log);
    if (done || at.dead()) co_return done;
    const Code code = done.error().code;
    const bool expected = (is_circumstance(done.error()) && (code != Code::CORRUPT || cluster_.size() < 3)) ||
                          code == code::FENCED || code == Code::COMPACTED || code == Code::UNSUPPORTED ||
                          (!log.is_synced() && (code == Code::NOT_FOUND || code == Code::INVALID_ARGUMENT));
    if (!expected) lost(log, done.error().to_string());
    co_return done;
  });
}

rt::Task<Result<>> EventLogLoad::act(rt::Cx& cx, Visit at, Log& log) {
  auto& logs = at.engine->modules().get<EventLogs>();
  if (!log.created) {
    ASPEN_CO_CHECK(co_await logs.configure(cx, log.name, log.options));
    if (at.dead()) co_return Result<>();
    log.created = true;
  }
  const double choice = at.random.unit();
  const uint64_t somewhere = at.random.below(log.end + 1);
  if (choice < 0.6) co_return co_await append(cx, at, log);
  if (choice < 0.7 && !appends_.empty()) {
    // A producer that has restarted, perhaps elsewhere, sends a batch again.
    const size_t number = appends_.size() - 1 - at.random.below(std::min<size_t>(appends_.size(), 20));
    const Append& earlier = appends_[number];
    if (earlier.options.producer.empty() || earlier.log != &log) co_return Result<>();
    co_return co_await send(cx, at, number);
  }
  if (choice < 0.85) co_return co_await read(cx, at, log, {.offset = somewhere});
  if (choice < 0.92) co_return co_await read(cx, at, log, {.from = From::end, .follow = true});
  if (choice < 0.99) {
    const std::string cursor = std::to_string(at.random.next());
    ASPEN_CO_CHECK(co_await logs.save_cursor(cx, log.name, cursor, somewhere));
    if (!at.dead()) log.cursors[cursor] = somewhere;
    co_return Result<>();
  }
  log.trimmed = std::max(log.trimmed, somewhere / 2);
  ASPEN_CO_CHECK(co_await logs.trim(cx, log.name, somewhere / 2));
  co_return Result<>();
}

rt::Task<Result<>> EventLogLoad::append(rt::Cx& cx, Visit at, Log& log) {
  eventlog::AppendOptions options;
  if (at.random.chance(0.3)) {
    options = {.producer = std::to_string(appends_.size()), .sequence = 1, .changed_resend = "refuse"};
  } else if (!settled_ && at.random.chance(0.2)) {
    options = {.conditional = true, .expected_offset = log.end};
  }
  appends_.push_back({&log, 1 + at.random.below(6), options, log.end});
  return send(cx, at, appends_.size() - 1);
}

rt::Task<Result<>> EventLogLoad::send(rt::Cx& cx, Visit at, size_t number) {
  Append& sent = appends_[number];
  std::vector<Bytes> records;
  for (size_t i = 0; i < sent.count; ++i) records.push_back(record_data(number, i));
  auto appending =
      at.engine->modules().get<EventLogs>().append(sent.log->name, std::move(records), sent.options);
  const Result<eventlog::Appended> done = co_await appending(cx);
  if (at.dead()) co_return Result<>();
  sent.refused = !done && done.error().applied == Applied::NO && sent.options.producer.empty();
  if (sent.refused && sent.offset)
    lost(*sent.log, fmt::format("append {} was read, and then refused", number));
  if (!done) co_return std::unexpected(done.error());
  place(number, done->offset);
  sent.log->end = std::max(sent.log->end, done->end);
  if (!sent.log->is_synced()) sent.log->end = done->end;
  co_return Result<>();
}

rt::Task<Result<>> EventLogLoad::read(rt::Cx& cx, Visit at, Log& log, eventlog::ReadOptions options) {
  auto& logs = at.engine->modules().get<EventLogs>();
  const uint64_t floor = log.end;
  options.count_max = static_cast<uint32_t>(1 + at.random.below(200));
  ASPEN_CO_TRY(const uint64_t reader, co_await logs.open_reader(cx, log.name, options));
  std::optional<uint64_t> next;
  if (options.from == From::offset) next = options.offset;
  Result<std::vector<eventlog::Record>> batch;
  while (!at.dead() && (batch = co_await logs.next_records(cx, reader)) && !batch->empty() && !at.dead()) {
    for (const eventlog::Record& record : *batch) {
      if (next ? record.offset != *next : options.from == From::end && record.offset < floor) {
        lost(log, fmt::format("a reader got offset {} out of turn", record.offset));
      }
      on_record(log, record);
      next = record.offset + 1;
    }
  }
  if (at.dead()) co_return Result<>();
  logs.close_reader(reader);
  if (batch && next && *next < floor)
    lost(log, fmt::format("a read ended at {}, after {} was acknowledged", *next, floor));
  co_return batch ? Result<>() : std::unexpected(batch.error());
}

void EventLogLoad::on_record(Log& log, const eventlog::Record& record) {
  char* rest = nullptr;
  const size_t number = std::strtoull(record.data.c_str(), &rest, 10);
  const size_t index = std::strtoull(rest, nullptr, 10);
  if (number >= appends_.size() || appends_[number].log != &log ||
      record.data != record_data(number, index)) {
    return world_.violate("no wrong bytes",
                          fmt::format("log {}: nobody appended the record at {}", log.name, record.offset));
  }
  if (appends_[number].refused)
    lost(log, fmt::format("append {} was refused, and is at {}", number, record.offset));
  place(number, record.offset - index);
  if (log.is_synced()) log.end = std::max(log.end, record.offset + 1);
}

void EventLogLoad::place(size_t number, uint64_t offset) {
  Append& sent = appends_[number];
  Log& log = *sent.log;
  if (sent.offset == offset || (!log.is_synced() && !settled_)) return;
  if (sent.offset && !may_be_forgotten(sent, *sent.offset, offset))
    lost(log, fmt::format("append {} is at {} and at {}", number, *sent.offset, offset));
  if (offset < sent.floor || (sent.options.conditional && offset != sent.options.expected_offset)) {
    if (log.is_synced())
      lost(log,
           fmt::format("append {} is at {}, but began when the log ended at {}", number, offset, sent.floor));
  }
  sent.offset = offset;
  for (size_t i = 0; i < sent.count; ++i) {
    const auto [known, fresh] = log.records.try_emplace(offset + i, number, i);
    if (!fresh && known->second != std::pair(number, i))
      lost(log, fmt::format("offset {} has appends {} and {}", offset + i, known->second.first, number));
  }
}

bool EventLogLoad::may_be_forgotten(const Append& sent, uint64_t one, uint64_t other) const {
  size_t producers = 0;
  for (uint64_t offset = std::min(one, other) + sent.count; offset < std::max(one, other); ++offset) {
    const auto known = sent.log->records.find(offset);
    if (known == sent.log->records.end()) {
      ++producers;  // nobody has seen this record yet
    } else if (const auto [number, index] = known->second; index == 0) {
      producers += appends_[number].options.producer.empty() ? 0 : 1;
    }
  }
  return !sent.options.producer.empty() && producers >= eventlog::producers_max();
}

void EventLogLoad::lost(const Log& log, const std::string& what) {
  if (log.is_synced() || (settled_ && log.options.durability == Durability::interval)) {
    world_.violate("no record lost", fmt::format("log {}: {}", log.name, what));
  }
}

rt::Task<Result<>> EventLogLoad::audit(rt::Cx& cx, Visit at, Log& log) {
  auto& logs = at.engine->modules().get<EventLogs>();
  if (log.options.durability == Durability::interval && log.records.empty()) {
    const auto ask = [&](rt::Cx& task) { return logs.info(task, log.name); };
    const bool serves = (co_await rt::timeout(cx, kLogRecoveryTime / 3, ask)).has_value();
    if (at.dead()) co_return Result<>();
    if (!serves && has_group_without_majority(cluster_)) ASPEN_CO_CHECK(co_await logs.erase(cx, log.name));
  }
  ASPEN_CO_TRY(const eventlog::Info info, co_await logs.configure(cx, log.name, log.options));
  if (!log.is_synced() && log.records.empty()) log.end = 0;
  const bool capped = log.options.bytes_max > 0 && info.bytes + 5000 > kCappedLogBytes;
  if (info.end < log.end || (info.first > log.trimmed && !capped) ||
      (capped && info.bytes > kCappedLogBytes)) {
    lost(log, fmt::format("it has offsets {} to {} in {} bytes, after {} was acknowledged", info.first,
                          info.end, info.bytes, log.end));
  }
  if (!log.is_synced()) log.end = info.end;
  ASPEN_CO_CHECK(co_await read(cx, at, log, {.offset = info.first}));
  if (at.dead()) co_return Result<>();
  ASPEN_CO_TRY(const std::vector<eventlog::Cursor> cursors, co_await logs.cursors(cx, log.name));
  for (const auto& [name, offset] : log.cursors) {
    const auto found = std::ranges::find(cursors, name, &eventlog::Cursor::name);
    if (log.is_synced() && (found == cursors.end() || found->offset != offset))
      lost(log, "a cursor is not as it was saved");
  }
  co_return co_await append(cx, at, log);
}

std::string EventLogLoad::find_weakness() {
  for (size_t i = 0; i < cluster_.size(); ++i) {
    Machine& machine = cluster_.member(i);
    if (machine.engine() == nullptr || !machine.disk().mounted())
      return fmt::format("member {} is off", i + 1);
    if (cluster_.size() > eventlog::kReplicasMax) continue;
    module::Counters counts = machine.engine()->modules().get<EventLogs>().status();
    const uint64_t weak = counts["replicas_joining"] + counts["replicas_stopped"] +
                          counts["under_replicated"] + counts["damaged_pages"];
    if (counts["replicas"] != logs_.size() || weak > 0) return fmt::format("member {} has {}", i + 1, counts);
    std::string damage;
    const auto note = [&damage](const Error& problem) { damage = problem.message; };
    auto directory = machine.disk().look()->open_directory(kLogFolder);
    if (directory) std::ignore = eventlog::verify_files(*std::move(directory), note, [] { return false; });
    if (!damage.empty()) return fmt::format("member {}: {}", i + 1, damage);
  }
  return "";
}

bool EventLogLoad::audit_all() {
  for (Log& log : logs_) {
    const auto outcome = std::make_shared<std::optional<Result<>>>();
    const auto body = [this, &log, outcome](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      Result<> audited = co_await audit(cx, at, log);
      // A log in memory may begin anew in the midst of it.
      if (!audited && !at.dead() && log.options.durability == Durability::memory)
        audited = co_await audit(cx, at, log);
      *outcome = std::move(audited);
      co_return Result<>();
    };
    lab::visit(world_, cluster_, cluster_.member(0), Random(appends_.size()), kLogRecoveryTime, "log audit",
               body);
    world_.run_until([&] { return outcome->has_value(); }, 2 * kLogRecoveryTime);
    const Result<> audited = outcome->value_or(fail(Code::INTERNAL, "the audit did not end"));
    if (!audited)
      world_.violate("logs recover", fmt::format("log {}: {}", log.name, audited.error().to_string()));
    if (world_.violation()) return false;
  }
  return true;
}

void EventLogLoad::finish() {
  world_.run_for(6 * kSecond);  // longer than any visit
  settled_ = true;
  if (!audit_all()) return;
  for (DurationNs waited = 0; !find_weakness().empty() && !world_.violation(); waited += kSecond) {
    if (waited >= kLogRecoveryTime) return world_.violate("logs recover", find_weakness());
    world_.run_for(kSecond);
  }
  world_.run_for(kLogSyncInterval + kSecond / 2);
  cut_all_power(cluster_);
  cluster_.repair_mean = 50 * kMillisecond;
  if (cluster_.settle()) audit_all();
}

}  // namespace aspen::lab
