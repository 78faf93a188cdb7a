// A consumer copies each record of the log to a key, and then saves its cursor. So the cursor is never ahead
// of the keys, and the keys are never ahead of the log.
#include "core/lab/operations/part.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::lab::operations {
namespace {

constexpr const char* kCursor = "copier";
constexpr const char* kCopiedKeys = "~copied/";

rt::Task<Result<>> copy_records(rt::Cx& cx, Visit at) {
  auto& logs = module_at<eventlog::EventLogs>(at);
  const eventlog::ReadOptions from{.from = eventlog::From::cursor, .cursor = kCursor, .count_max = 16};
  ASPEN_CO_TRY(const std::vector<eventlog::Record> records, co_await logs.read(cx, kOrdersLog, from));
  if (records.empty()) co_return Result<>();
  kv::Command command;
  for (const eventlog::Record& record : records) {
    command.transaction.then.push_back(
        {.key = fmt::format("{}{:08}", kCopiedKeys, record.offset), .value = record.data});
  }
  ASPEN_CO_CHECK(co_await at.router().write(cx, command));
  co_return co_await logs.save_cursor(cx, kOrdersLog, kCursor, records.back().offset + 1);
}

rt::Task<Result<Items>> audit_cursor(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const auto cursors, co_await module_at<eventlog::EventLogs>(at).cursors(cx, kOrdersLog));
  ASPEN_CO_TRY(const auto keys, co_await read_keys(cx, at, kCopiedKeys));
  ASPEN_CO_TRY(const Items records, co_await read_log(cx, at, kOrdersLog));
  if (!cursors.empty() && cursors[0].offset > keys.size()) {
    co_return fail(Code::INTERNAL, "the cursor is at {}, but its consumer has written {} keys",
                   cursors[0].offset, keys.size());
  }
  for (size_t offset = 0; offset < keys.size(); ++offset) {
    if (offset >= records.size() || keys[offset].record.value != item_text(records[offset]))
      co_return fail(Code::INTERNAL, "key {} refers to a record that the log does not have",
                     keys[offset].key);
  }
  co_return Items();
}

}  // namespace

const Part kCursorPart{.name = "cursor", .consume = copy_records, .audit = audit_cursor};

}  // namespace aspen::lab::operations
