// Loads the input, a series of rows with a length byte each, as a run's log. Then it replays a function that
// issues the stored commands, with and without a review. No log may crash the worker or keep it busy.
#include "core/modules/jobs/runs/turns.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::jobs;
  const BytesView input = as_bytes(data, size);
  std::ignore = digest_of({Bytes(input), true});
  for (const bool reviews : {false, true}) {
    RunLog log(0);
    std::vector<Command> commands;
    for (size_t at = 0; at < size; at += 1 + size_t{data[at]}) {
      const BytesView bytes = input.substr(at + 1, data[at]);
      ASPEN_ASSERT(codec::refused_or_canonical<board::EntriesRow>(bytes));
      Result<board::EntriesRow> row = codec::decode<board::EntriesRow>(bytes, "row");
      if (!row) std::ignore = log.inherit(bytes, {Bytes(bytes)});
      if (!row) continue;
      for (const Entry& entry : row->entries) {
        if (!entry.is_command()) continue;
        commands.push_back({.number = commands.size() + 1,
                            .kind = static_cast<CommandKind>(entry.kind),
                            .name = entry.key.substr(entry.key.rfind(' ') + 1),
                            .target = "kind/1",
                            .compensable = entry.turn % 2 == 0});
      }
      log.load(*std::move(row));
    }
    OpenWaits waits;
    const RunIdentity identity;
    Turns turns({log, waits, identity}, "", {.rules = {.strict = size % 2 == 0}, .reviews = reviews});
    for (Command& command : commands) {
      turns.issue(std::move(command), {});
      for (const Action& action : turns.next(0, INT64_MAX))
        turns.open_commands().complete(
            {action.command, action.number, static_cast<TryEnd>(action.command % 3)});
    }
    turns.end(size % 3 == 0, 1);
    std::ignore = turns.next(0, INT64_MAX);
    std::ignore = turns.compensations();
    std::ignore = turns.failure_action(false);
    std::ignore = turns.last_polls();
  }
  return 0;
}
