// An item is a record of an event log.
#include "core/lab/operations/part.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/eventlog/protocol.h"

namespace aspen::lab::operations {
namespace {

rt::Task<Result<>> add_record(rt::Cx& cx, Visit at, Item item) {
  ASPEN_CO_CHECK(co_await module_at<eventlog::EventLogs>(at).append(kOrdersLog, {item_text(item)}, {})(cx));
  co_return Result<>();
}

}  // namespace

const Part kLogPart{.name = "log",
                    .set_up = [](rt::Cx& cx, Visit at) { return create_log(cx, at, kOrdersLog); },
                    .add = add_record,
                    .audit = [](rt::Cx& cx, Visit at) { return read_log(cx, at, kOrdersLog); },
                    .check_copies = [](rt::Cx& cx, Visit at, Cluster& cluster,
                                       Items) { return check_log_copies(cx, at, cluster, kOrdersLog); }};

rt::Task<Result<>> create_log(rt::Cx& cx, Visit at, std::string name) {
  const eventlog::LogOptions options{.replicas = replicas_of(*at.world)};
  ASPEN_CO_CHECK(co_await module_at<eventlog::EventLogs>(at).configure(cx, name, options));
  co_return Result<>();
}

rt::Task<Result<Items>> read_log(rt::Cx& cx, Visit at, std::string name) {
  for (Items items;;) {
    ASPEN_CO_TRY(const std::vector<eventlog::Record> records,
                 co_await module_at<eventlog::EventLogs>(at).read(cx, name, {.offset = items.size()}));
    if (records.empty()) co_return items;
    for (const eventlog::Record& record : records) items.push_back(std::stoull(record.data));
  }
}

rt::Task<Result<>> check_log_copies(rt::Cx& cx, Visit at, Cluster& cluster, std::string name) {
  ASPEN_CO_TRY(const eventlog::Info info, co_await module_at<eventlog::EventLogs>(at).info(cx, name));
  if (at.dead()) co_return Result<>();
  co_return check_voters(cluster, eventlog::kFirstLogGroup + info.id, info.replicas);
}

}  // namespace aspen::lab::operations
