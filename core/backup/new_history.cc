#include "core/backup/new_history.h"

#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"
#include "core/kv/state_machine.h"
#include "core/kv_service/cluster_version.h"

namespace aspen::node {
namespace {

constexpr WallNs kLinesBegin = 1'767'225'600 * kSecond;  // 2026
// A line crosses its range in 34 years. That is 131,072 revisions a second, or 4,096 in a named store.
constexpr uint64_t kLineSeconds = uint64_t{1} << 30;

constexpr uint64_t kSequenceLeap = uint64_t{1} << 36;  // one write can take a large block

uint64_t lowest_line(const RevisionRange& range, WallNs time) {
  const auto milliseconds = static_cast<uint64_t>(std::max<DurationNs>(time - kLinesBegin, 0) / kMillisecond);
  return range.first + (milliseconds * (range.size / kLineSeconds) / 1000);
}

}  // namespace

uint64_t restored_revision(const RevisionRange& range, uint64_t saved, const module::Gap& gap) {
  const uint64_t least = saved + range.leap;
  // No store keeps up with the default store's line, so that needs no second one. Then tokens also rise when
  // an older backup is restored after a newer one.
  const bool stays =
      range.size == kDefaultStoreRange.size && saved < lowest_line(range, gap.begin) && gap.length() > 0;
  const uint64_t lacking = stays ? 0 : least - std::min(least, lowest_line(range, gap.begin));
  const uint64_t on_line =
      lowest_line(range, gap.end) + ((lacking + range.leap - 1) / range.leap * range.leap);
  // A clock that is far ahead must not use up the range.
  const bool fits = on_line < range.first + (range.size / 4 * 3) && !ASPEN_MUTANT("restore-ignores-clock");
  return fits ? on_line : std::max(least, range.first);
}

bool numbers_leap(Defaults defaults) {
  return defaults.value(defaults::kRestoredNumbers) == std::string_view("leap");
}

module::History founded_history(const NodeId& network, const NodeId& first_member, uint64_t revision) {
  const Hash id = hash("aspen/history/1", {network.view(), first_member.view()});
  return {.id = to_hex(id).substr(0, 32), .since = revision};
}

Result<> raise_restored(kv::StateMachine& machine, bool is_held) {
  ASPEN_TRY(const kv::GetReply hold, machine.get({upgrade_hold_key()}, kv::Keyspace::system));
  const uint32_t version =
      is_held || hold.record ? kv::kClusterVersionSystemKeyspace : kv::kClusterVersionHistories;
  return machine.amend({{.kind = kv::Command::Kind::raise_version, .cluster_version = version}});
}

Result<> begin_history(kv::StateMachine& machine, std::string id, uint64_t saved, const module::Gap& gap,
                       bool leaps) {
  ASPEN_TRY(const kv::GetReply row, machine.get({module::history_key()}, kv::Keyspace::system));
  const module::History old = row.record ? module::decode_history(row.record->value) : module::History();
  const module::History history{.id = std::move(id),
                                .parent = old.id,
                                .first_revision = leaps ? machine.applied() : old.first_revision,
                                .leapt = old.leapt + (leaps ? machine.applied() - saved + kSequenceLeap : 0),
                                .gap = gap};
  return machine.amend(
      {{.transaction = {.then = {{.key = module::history_key(), .value = codec::encode(history)}}},
        .keyspace = kv::Keyspace::system}});
}

Result<> begin_restored_history(kv::StateMachine& machine, std::string id, uint64_t saved,
                                const module::Gap& gap, bool leaps) {
  ASPEN_CHECK(begin_history(machine, std::move(id), saved, gap, leaps));
  std::vector<kv::Command> commands;
  const auto write = [&](kv::Op change) {
    commands.push_back({.transaction = {.then = {std::move(change)}}, .keyspace = kv::Keyspace::system});
  };
  write({.key = module::restore_key(), .value = codec::encode(gap)});
  const Bytes owners = module::system_key(module::Area::daemon_owner, {});
  for (kv::RangeReply page{{}, true, owners}; page.more && !ASPEN_MUTANT("restore-keeps-daemon-owners");) {
    ASPEN_TRY(page,
              machine.range({.start = page.continuation, .end = prefix_end(owners)}, kv::Keyspace::system));
    for (const kv::KeyRecord& row : page.entries) write({.kind = kv::Op::Kind::erase, .key = row.key});
  }
  return machine.amend(commands);
}

}  // namespace aspen::node
