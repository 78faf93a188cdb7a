#include "core/base/defaults_gen.h"
#include "core/module/wiring.h"
#include "core/modules/eventlog/backup.h"
#include "core/modules/eventlog/host.h"
#include "core/modules/eventlog/reader.h"
#include "core/modules/eventlog/writer.h"
#include "core/rt/timeout.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kListedLogTime = 3 * kSecond;  // then it is listed as unreachable

Result<Settings> checked(const LogOptions& options) {
  if (options.replicas > kReplicasMax) {
    return fail(Code::LIMIT_EXCEEDED, "a log cannot have {} replicas; at most {}", options.replicas,
                kReplicasMax);
  }
  if (options.sync_interval < 0 || options.sync_interval > kSyncIntervalMax) {
    return fail(Code::INVALID_ARGUMENT, "the sync interval is {} ms; it must be 0 to {} s",
                options.sync_interval / kMillisecond, kSyncIntervalMax / kSecond);
  }
  if (options.sync_interval > 0 && options.durability != Durability::interval) {
    return fail(Code::INVALID_ARGUMENT, "a sync interval needs the durability 'interval'; give both");
  }
  if (options.age_max < 0)
    return fail(Code::INVALID_ARGUMENT, "the age limit is negative; use 0 to leave it unchanged");
  return Settings{options};
}

Result<Append> checked(const std::vector<Bytes>& records, AppendOptions options) {
  if (records.size() > kBatchRecordsMax) {
    return fail(Code::LIMIT_EXCEEDED, "an append has {} records; at most {}, so split it", records.size(),
                kBatchRecordsMax);
  }
  size_t bytes = 0;
  for (const Bytes& record : records) bytes += record.size();
  if (bytes > kRecordBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "an append has {} bytes; at most {}, so split it or store a blob",
                bytes, kRecordBytesMax);
  }
  if (!options.producer.empty()) ASPEN_CHECK(module::check_name("producer name", options.producer));
  if (options.producer.empty() != (options.sequence == 0) ||
      options.sequence > UINT64_MAX - kBatchRecordsMax) {
    return fail(Code::INVALID_ARGUMENT,
                "a producer's append needs both its name and a sequence number, from 1 to {}",
                UINT64_MAX - kBatchRecordsMax);
  }
  const std::string& rule = options.changed_resend;
  ASPEN_CHECK(check_value(defaults::kChangedResend, rule));
  codec::Added<ChangedResend> on_change;
  if (!options.producer.empty() && !options.renumbered)
    on_change.emplace(rule == "refuse" ? ChangedResend::refuse : ChangedResend::skip);
  if (options.renumbered && rule == "refuse") on_change.emplace(ChangedResend::refuse_renumbered);
  wire::Writer packed;
  for (const Bytes& record : records) packed.bytes(record);
  return Append{static_cast<uint32_t>(records.size()),
                packed.take(),
                options.conditional ? std::optional(options.expected_offset) : std::nullopt,
                std::move(options.producer),
                options.sequence,
                on_change};
}

Info info_of(std::string name, uint64_t id, const Settings& settings, std::vector<NodeId> nodes) {
  return {.name = std::move(name),
          .id = id,
          .replicas = settings.replicas,
          .durability = settings.durability,
          .sync_interval = settings.sync_interval,
          .age_max = settings.age_max,
          .records_max = settings.records_max,
          .bytes_max = settings.bytes_max,
          .nodes = std::move(nodes)};
}

class Logs final : public EventLogs {
 public:
  Logs(const module::Context& context, Hosting hosting) : context_(context), hosting_(std::move(hosting)) {}

  std::vector<net::Subprotocol> subprotocols() override {
    return {{.id = module::kEventLog,
             .version_max = kGreetVersion,
             .required_roles = crypto::kRoleClient,
             .on_stream = [this](net::Stream& stream) { links_->accept(stream); }}};
  }

  rt::Task<Result<>> start(rt::Cx& /*cx*/) override {
    region_.emplace(context_.background);
    Links::Handler handler;
    if (context_.disk->has_home()) {
      handler = [this](rt::Cx& cx, const module::Caller& caller, const std::string& name,
                       const Request& request) { return host_->handle(cx, caller, name, request); };
    }
    links_.emplace(context_, *region_, std::move(handler));
    router_.emplace(context_, *links_);
    if (context_.disk->has_home()) host_.emplace(context_, hosting_, *region_, *links_, *router_);
    co_return Result<>();
  }

  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    region_->cancel({rt::CancelKind::shutdown, "the node is closing"});
    if (host_) co_await host_->stop();
    co_await region_->close();
    co_return Result<>();
  }

  module::Counters status() const override {
    module::Counters counters{
        {"readers", readers_.size()}, {"appended_total", appended_}, {"read_total", read_}};
    if (host_) host_->report(counters);
    return counters;
  }

  module::Custodian* custodian() override { return host_ ? &*host_ : nullptr; }

  rt::Task<Result<>> back_up(rt::Cx& cx, module::Backup& backup) override {
    return back_up_logs(cx, *router_, backup);
  }

  rt::Task<Result<>> restore(rt::Cx& cx, const module::BackupSource& source) override {
    restore_lane_ = context_.disk->open_lane();
    return restore_logs(cx, *context_.disk, *restore_lane_, source);
  }

  rt::Task<Result<Info>> configure(rt::Cx& cx, std::string name, LogOptions options) override {
    ASPEN_CO_TRY(const Settings settings, checked(options));
    if (options.first_offset > kNumberMax / 2)
      co_return fail(Code::INVALID_ARGUMENT, "the first offset is at most 2^61");
    ASPEN_CO_TRY(Info info, co_await change(cx, name, Configure{settings}));
    if (options.first_offset == 0) co_return info;
    Result<Info> begun = co_await change(cx, std::move(name), BeginAt{options.first_offset});
    if (begun || begun.error().code != Code::PROTOCOL) co_return begun;
    co_return fail(Code::UNSUPPORTED, "a first offset needs cluster version 5; upgrade all members");
  }

  rt::Task<Result<Info>> trim(rt::Cx& cx, std::string name, uint64_t before, uint64_t log_id) override {
    return change(cx, std::move(name), Trim{before}, log_id);
  }

  rt::Task<Result<Info>> info(rt::Cx& cx, std::string name) override {
    ASPEN_CO_TRY(Description found, expect<Description>(co_await router_->call(cx, name, Describe{})));
    Info info = info_of(std::move(name), found.id, found.settings, std::move(found.voters));
    info.first = found.first;
    info.end = found.end;
    info.bytes = found.bytes;
    info.leader = found.leader;
    co_return info;
  }

  rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) override {
    if (!after.empty()) ASPEN_CO_CHECK(module::check_name("log name", after));
    ASPEN_CO_TRY(const Entries page, expect<Entries>(co_await router_->call(cx, "", List{std::move(after)})));
    std::vector<Info> infos;
    infos.reserve(page.entries.size());
    for (const Entry& entry : page.entries)
      infos.push_back(info_of(entry.name, entry.id(), entry.settings, entry.nodes));
    rt::Region asking(cx);
    for (Info& one : infos) {
      const auto ask = [this, &one](rt::Cx& task) -> rt::Task<Result<>> {
        ASPEN_CO_TRY(one, co_await info(task, one.name));
        co_return Result<>();
      };
      asking.spawn("describe log", ask, cx.now() + std::min(kListedLogTime, (cx.deadline() - cx.now()) / 2));
    }
    co_await asking.close();
    ASPEN_CO_CHECK(cx.checkpoint());
    co_return infos;
  }

  rt::Task<Result<>> erase(rt::Cx& cx, std::string name) override {
    ASPEN_CO_CHECK(authorize(context_.identity.membership, name, Request(Erase{})));
    ASPEN_CO_TRY(const Entries found, expect<Entries>(co_await router_->call(cx, name, List{})));
    if (found.entries.empty()) co_return no_such_log(name);
    const uint64_t id = found.entries[0].id();
    const bool awaited = found.entries[0].network == NodeId();  // it has no replica to seal
    Result<Reply> reply = co_await rt::timeout(
        cx, kForceEraseTime, [&](rt::Cx& task) { return router_->call(task, name, Erase{id, awaited}); });
    if (!reply && !cx.cancelled()) {
      reply = co_await router_->call(cx, name, Erase{id, true});
      if (!reply) reply.error().applied = Applied::MAYBE;
    }
    ASPEN_CO_CHECK(std::move(reply));
    co_return Result<>();
  }

  module::Ordered<Appended> append(const std::string& name, std::vector<Bytes> records,
                                   AppendOptions options) override {
    const uint64_t log_id = options.log_id;
    if (options.changed_resend.empty() && !options.renumbered)
      options.changed_resend = hosting_.node.options().defaults.value(defaults::kChangedResend);
    Result<Append> item = checked(records, std::move(options));
    if (!item) return module::ready<Appended>(forward_error(std::move(item)));
    return submit(name, *std::move(item), log_id);
  }

  rt::Task<Result<Producer>> producer(rt::Cx& cx, std::string name, std::string producer) override {
    ASPEN_CO_CHECK(module::check_name("producer name", producer));
    ASPEN_CO_TRY(const Description found, co_await describe(cx, std::move(name), {producer}));
    co_return Producer{std::move(producer), found.sequence};
  }

  rt::Task<Result<std::vector<Record>>> read(rt::Cx& cx, std::string name, ReadOptions options) override {
    ASPEN_CO_TRY(Reader reader, Reader::make(*router_, origins_, std::move(name), options));
    co_return counted(co_await reader.next(cx));
  }

  rt::Task<Result<uint64_t>> open_reader(rt::Cx& cx, std::string name, ReadOptions options) override {
    ASPEN_CO_TRY(Reader reader, Reader::make(*router_, origins_, std::move(name), options));
    ASPEN_CO_CHECK(co_await reader.open(cx));
    if (readers_.size() >= kReadersMax) {
      co_return fail(Code::LIMIT_EXCEEDED, "this node has {} readers of logs open, its limit; close some",
                     kReadersMax);
    }
    readers_.emplace(++last_reader_, std::make_shared<OpenReader>(std::move(reader)));
    co_return last_reader_;
  }

  rt::Task<Result<std::vector<Record>>> next_records(rt::Cx& cx, uint64_t id) override {
    const auto found = readers_.find(id);
    if (found == readers_.end()) co_return std::vector<Record>();
    const std::shared_ptr<OpenReader> open = found->second;
    if (open->waiting != nullptr)
      co_return fail(Code::INVALID_ARGUMENT, "another call waits on this reader; use one at a time");
    rt::Region waiting(cx);
    open->waiting = &waiting;
    auto task = waiting.spawn("read log", [&open](rt::Cx& inner) { return open->reader.next(inner); });
    Result<std::vector<Record>> records = (co_await task.wait(cx)).result();
    open->waiting = nullptr;
    co_await waiting.close();
    co_return readers_.contains(id) ? counted(std::move(records)) : std::vector<Record>();
  }

  void close_reader(uint64_t id) override {
    const auto open = readers_.extract(id);
    if (open && open.mapped()->waiting != nullptr)
      open.mapped()->waiting->cancel({rt::CancelKind::user, "the reader was closed"});
  }

  rt::Task<Result<>> save_cursor(rt::Cx& cx, std::string name, std::string cursor, uint64_t offset,
                                 uint64_t log_id) override {
    if (log_id == 0 && offset > 0) log_id = origins_.find(name, cursor);
    module::Ordered<Appended> saving = submit(name, SetCursor{cursor, offset}, log_id);
    const Result<Appended> saved = co_await saving(cx);
    if (saved) co_return Result<>();
    // An older member has saved it in the successor. Without the cursor, the consumer skips nothing there.
    if (saved.error().code == Code::NOT_FOUND && saved.error().revision != 0)
      (void)co_await erase_cursor(cx, std::move(name), std::move(cursor));
    co_return std::unexpected(saved.error());
  }

  rt::Task<Result<std::vector<Cursor>>> cursors(rt::Cx& cx, std::string name) override {
    ASPEN_CO_TRY(const Description found, co_await describe(cx, std::move(name), {.cursors = true}));
    co_return std::vector<Cursor>(found.cursors.begin(), found.cursors.end());
  }

  rt::Task<Result<>> erase_cursor(rt::Cx& cx, std::string name, std::string cursor) override {
    module::Ordered<Appended> erasing = submit(name, SetCursor{std::move(cursor)});
    const Result<Appended> erased = co_await erasing(cx);
    if (!erased && erased.error().code != Code::NOT_FOUND) co_return std::unexpected(erased.error());
    co_return Result<>();
  }

 private:
  struct OpenReader {
    Reader reader;
    rt::Region* waiting = nullptr;
  };

  module::Ordered<Appended> submit(const std::string& name, Item item, uint64_t log_id = 0) {
    Result<> allowed = authorize(context_.identity.membership, name, item);
    if (region_->state() != rt::Region::State::open) {
      allowed = std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closing"));
    }
    if (!allowed) return module::ready<Appended>(forward_error(std::move(allowed)));
    auto found = writers_.find(name);
    if (found == writers_.end()) {
      if (writers_.size() >= 2 * logs_max())
        std::erase_if(writers_, [](const auto& one) { return one.second->idle(); });
      if (writers_.size() >= 2 * logs_max()) {
        return module::ready<Appended>(
            fail(Code::OVERLOADED, "this node is writing to {} logs; wait for them", writers_.size()));
      }
      found = writers_.emplace(name, std::make_shared<Writer>(*region_, *router_, name, appended_)).first;
    }
    return found->second->submit(std::move(item), log_id);
  }

  rt::Task<Result<Info>> change(rt::Cx& cx, std::string name, Item item, uint64_t log_id = 0) {
    module::Ordered<Appended> changed = submit(name, std::move(item), log_id);
    ASPEN_CO_CHECK(co_await changed(cx));
    Result<Info> after = co_await info(cx, std::move(name));
    if (!after) after.error().applied = Applied::MAYBE;
    co_return after;
  }

  // A log that does not exist is described as empty.
  rt::Task<Result<Description>> describe(rt::Cx& cx, std::string name, Describe wanted) {
    Result<Description> found =
        expect<Description>(co_await router_->call(cx, std::move(name), std::move(wanted)));
    if (!found && found.error().code == Code::NOT_FOUND) co_return Description{};
    co_return found;
  }

  Result<std::vector<Record>> counted(Result<std::vector<Record>> records) {
    if (records) read_ += records->size();
    return records;
  }

  const module::Context context_;
  const Hosting hosting_;
  std::unique_ptr<rt::Lane> restore_lane_;
  // From start() on.
  std::optional<rt::Region> region_;
  std::optional<Links> links_;
  std::optional<Router> router_;
  std::optional<Host> host_;

  std::map<std::string, std::shared_ptr<Writer>> writers_;
  std::map<uint64_t, std::shared_ptr<OpenReader>> readers_;
  CursorOrigins origins_;
  uint64_t last_reader_ = 0;
  uint64_t appended_ = 0;
  uint64_t read_ = 0;
};

}  // namespace

std::unique_ptr<EventLogs> make_event_logs(const module::Context& context, Hosting hosting) {
  return std::make_unique<Logs>(context, std::move(hosting));
}

}  // namespace aspen::eventlog
