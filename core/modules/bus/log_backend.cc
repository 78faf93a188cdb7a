// Each shard is an event log, named NAME:SHARD-of-SHARDS, whose records are the events as they are.
#include <charconv>
#include <span>

#include "core/base/loss.h"
#include "core/modules/bus/backend.h"
#include "core/modules/bus/limits.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::bus {
namespace {

class LogBackend final : public Backend {
 public:
  LogBackend(eventlog::EventLogs& logs, bool refuses_changes)
      : logs_(logs), refuses_changes_(refuses_changes) {}

  rt::Task<Result<Layout>> open(rt::Cx& cx, Settings settings) override {
    settings_ = std::move(settings);
    ASPEN_CO_TRY(uint32_t existing, co_await find_shards(cx));
    if (existing == 0) {
      ASPEN_CO_CHECK(co_await prepare(cx, 0));
      ASPEN_CO_TRY(existing, co_await find_shards(cx));  // another node may have created it meanwhile
    }
    if (existing != 0) settings_.shards = existing;
    for (uint32_t shard = 0; shard < settings_.shards; ++shard) ASPEN_CO_CHECK(co_await prepare(cx, shard));
    highest_.resize(settings_.shards);
    co_return Layout{.shards = settings_.shards, .compares = true};
  }

  // A log numbers the records of an append consecutively, but a shard's sequence numbers have gaps. So the
  // duplicates are removed here, and the others get numbers that end at the last event's.
  rt::Task<Result<uint64_t>> append(rt::Cx& cx, uint32_t shard, Batch batch) override {
    ASPEN_CO_CHECK(accepting());
    std::span<const Outgoing> events = *batch;
    uint64_t stored = 0;
    if (!highest_[shard]) {
      // Unlike a read, this append is ordered after those that a killed predecessor left in flight.
      ASPEN_CO_TRY(stored, co_await send(cx, shard, events.first(1)));
      ASPEN_CO_TRY(const auto producer, co_await logs_.producer(cx, log_name(shard), settings_.nonce));
      highest_[shard] = producer.sequence;
    }
    events = events.subspan(stored);
    size_t old = 0;
    while (old < events.size() && events[old].sequence <= *highest_[shard]) ++old;
    if (old > 0 && !reported_) ASPEN_CO_CHECK(co_await compare(cx, shard, events.first(old)));
    ASPEN_CO_CHECK(accepting());
    events = events.subspan(old);
    if (events.empty()) co_return stored;
    ASPEN_CO_TRY(const uint64_t others, co_await send(cx, shard, events));
    co_return stored + others;
  }

  rt::Task<Result<Page>> read(rt::Cx& cx, uint32_t shard, uint64_t offset, size_t count) override {
    ASPEN_CO_TRY(const eventlog::Info info, co_await logs_.info(cx, log_name(shard)));
    if (!info.leader)
      co_return fail(Code::UNAVAILABLE, "the event log {} has no reachable leader", info.name);
    Page page{info.id + 1, std::max(offset, info.first), info.end};
    if (count == 0 || page.start >= page.end) co_return page;
    auto records = co_await logs_.read(
        cx, log_name(shard),
        {.offset = page.start, .count_max = static_cast<uint32_t>(count), .log_id = info.id});
    if (!records && records.error().code != Code::COMPACTED) co_return forward_error(std::move(records));
    if (!records) page.start = records.error().revision;
    for (eventlog::Record& record : std::move(records).value_or(std::vector<eventlog::Record>()))
      page.events.push_back(
          {record.offset, static_cast<uint64_t>(record.time / kMillisecond), std::move(record.data)});
    page.end = std::max(page.end, page.start + page.events.size());
    co_return page;
  }

 private:
  std::string log_name(uint32_t shard) const {
    return fmt::format("{}:{}-of-{}", settings_.name, shard, settings_.shards);
  }

  // 0 if the bus does not exist.
  rt::Task<Result<uint32_t>> find_shards(rt::Cx& cx) {
    const std::string prefix = settings_.name + ":0-of-";
    ASPEN_CO_TRY(const auto page, co_await logs_.list(cx, prefix));
    uint32_t shards = 0;
    if (!page.empty() && page[0].name.starts_with(prefix))
      std::from_chars(page[0].name.data() + prefix.size(), page[0].name.data() + page[0].name.size(), shards);
    co_return shards <= kShardsMax ? shards : 0;
  }

  // Writes only if something must change, so that a ticket for reading is enough to open a bus.
  rt::Task<Result<>> prepare(rt::Cx& cx, uint32_t shard) {
    auto info = co_await logs_.info(cx, log_name(shard));
    if (!info && info.error().code != Code::NOT_FOUND) co_return forward_error(std::move(info));
    if (!info || (settings_.events_max != 0 && settings_.events_max != info->records_max))
      ASPEN_CO_CHECK(co_await logs_.configure(cx, log_name(shard), {.records_max = settings_.events_max}));
    co_return Result<>();
  }

  Result<> accepting() const { return refusal_ ? Result<>(std::unexpected(*refusal_)) : Result<>(); }

  // Sends duplicates, so that the log looks for their originals.
  rt::Task<Result<>> compare(rt::Cx& cx, uint32_t shard, std::span<const Outgoing> events) {
    const Result<uint64_t> sent = co_await send(cx, shard, events, "refuse");
    if (sent) co_return Result<>();
    const bool differ = sent.error().code == Code::ALREADY_EXISTS;
    if (!differ && sent.error().code != Code::COMPACTED && sent.error().code != Code::QUOTA_EXCEEDED)
      co_return std::unexpected(sent.error());
    const std::string finding = fmt::format(
        "events with old sequence numbers, from {}, that {} the originals; new events need higher numbers or "
        "a "
        "new nonce file",
        events.front().sequence, differ ? "differ from" : "it cannot compare with");
    if (differ && refuses_changes_) {
      refusal_ = Error(Code::ALREADY_EXISTS, fmt::format("the bus {} refuses {}", settings_.name, finding));
    } else if (!std::exchange(reported_, true)) {
      report_loss("the bus {} skips {}", settings_.name, finding);
    }
    co_return Result<>();
  }

  rt::Task<Result<uint64_t>> send(rt::Cx& cx, uint32_t shard, std::span<const Outgoing> events,
                                  const char* changed_resend = "") {
    std::vector<Bytes> records;
    for (const Outgoing& event : events) records.push_back(event.data);
    auto sent = logs_.append(log_name(shard), std::move(records),
                             {.producer = settings_.nonce,
                              .sequence = events.back().sequence + 1 - events.size(),
                              .changed_resend = changed_resend,
                              .renumbered = true});
    ASPEN_CO_TRY(const eventlog::Appended appended, co_await sent(cx));
    co_return appended.records;
  }

  eventlog::EventLogs& logs_;
  const bool refuses_changes_;
  std::optional<Error> refusal_;
  bool reported_ = false;  // then it stops comparing, because each failed search reads much of the log
  Settings settings_;
  std::vector<std::optional<uint64_t>> highest_;  // that each shard had from earlier runs
};

}  // namespace

std::unique_ptr<Backend> make_log_backend(eventlog::EventLogs& logs, bool refuses_changes) {
  return std::make_unique<LogBackend>(logs, refuses_changes);
}

}  // namespace aspen::bus
