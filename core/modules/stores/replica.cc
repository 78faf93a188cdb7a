#include "core/modules/stores/replica.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/roles.h"
#include "core/module/series.h"
#include "core/module/tasks.h"
#include "core/modules/stores/host.h"
#include "core/rt/backoff.h"

namespace aspen::stores {
namespace {

constexpr DurationNs kWatchPeriod = 200 * kMillisecond;
constexpr DurationNs kReopenPauseMax = 5 * kSecond;
constexpr DurationNs kConfirmTime = 2 * kSecond;
constexpr DurationNs kDutyTime = 5 * kSecond;
constexpr uint32_t kFirstClusterVersion = 4;

// Every founder computes the same state.
Result<> begin_empty(kv::StateMachine& machine, const Entry& entry, raft::Config founders) {
  ASPEN_TRY(const auto empty, kv::StateMachine::open(store::open_memory()));
  const kv::Command raise{.kind = kv::Command::Kind::raise_version, .cluster_version = kFirstClusterVersion};
  const raft::EntryPtr first =
      std::make_shared<const raft::Entry>(1, 1, raft::EntryKind::command, entry.created, kv::encode(raise));
  ASPEN_CHECK(empty->apply({&first, 1}));
  ASPEN_TRY(const auto source, empty->snapshot());
  ASPEN_TRY(const auto sink, machine.begin_with({node::first_revision_of_store(entry.id), 1,
                                                 std::move(founders), entry.created}));
  for (;;) {
    ASPEN_TRY(const Bytes chunk, source->next());
    if (chunk.empty()) return sink->finish();
    ASPEN_CHECK(sink->write(chunk));
  }
}

}  // namespace

void Replica::stop() {
  stopping_ = true;
  if (working_) working_->cancel({rt::CancelKind::shutdown, "the node is closing"});
}

void Replica::update(const Row* row) {
  if (row == nullptr || row->entry.id != entry().id) {
    doubted_ = true;
  } else if (row->revision > row_.revision) {
    row_ = *row;
    if (access_ != nullptr) access_->follow(entry());
  }
}

bool Replica::leads() {
  return serving_ && state_->group().leads() && state_->driver().core().reigns() &&
         !state_->driver().failure() && !state_->driver().replacing();
}

bool Replica::has_log() const {
  return host_.ground.node.logs()->writer().logs().peer(entry().group()).has_value();
}

rt::Task<Result<bool>> Replica::confirm(rt::Cx& cx) {
  std::vector<Row> rows;
  if (entry().name.empty()) {
    ASPEN_CO_TRY(rows, co_await host_.catalog.list(cx));
  } else {
    ASPEN_CO_TRY(std::optional<Row> found, co_await host_.catalog.find(cx, entry().name));
    if (found) rows.push_back(*std::move(found));
  }
  const auto row = std::ranges::find(rows, entry().id, [](const Row& one) { return one.entry.id; });
  doubted_ = false;
  gone_ = row == rows.end();
  if (!gone_) update(&*row);
  co_return !gone_;
}

// Closing takes steps that a cancelled task would skip, so only the waits between them are cancelled.
rt::Task<Result<>> Replica::interruptibly(rt::Cx& cx, module::Ordered<> work) {
  if (stopping_) co_return fail(Code::SHUTDOWN, "the node is closing");
  Result<> result = fail(Code::SHUTDOWN, "the node is closing");
  rt::Region region(cx);
  working_ = region.spawn("store replica work", [&](rt::Cx& task) -> rt::Task<Result<>> {
    result = co_await work(task);
    co_return Result<>();
  });
  co_await region.close();
  working_.reset();
  co_return result;
}

rt::Task<Result<>> Replica::run(rt::Cx& cx) {
  for (rt::Backoff pause(kWatchPeriod, kReopenPauseMax); !stopping_;) {
    const TimeNs began = cx.now();
    const Result<> ended = co_await live(cx);
    if (ended || stopping_) break;
    if (!failure_ || failure_->code != ended.error().code)
      log(LogLevel::error, "the replica of {} has stopped: {}", title(entry().name),
          ended.error().to_string());
    failure_ = ended.error();
    if (cx.now() - began > 2 * kReopenPauseMax) pause.reset();
    (void)co_await interruptibly(cx, [time = pause.next()](rt::Cx& task) -> rt::Task<Result<>> {
      co_return co_await task.sleep(time);
    });
    doubted_ = true;
  }
  co_return Result<>();
}

// Ends well when there is nothing more to do here.
rt::Task<Result<>> Replica::live(rt::Cx& cx) {
  const Result<> ended = co_await interruptibly(cx, [this](rt::Cx& task) { return take_part(task); });
  serving_ = false;
  if (access_ != nullptr) {
    access_->refuse({Code::SHUTDOWN, Applied::NO, "the replica is closing"});
    co_await access_->close(cx);
  }
  node::Groups& groups = *host_.ground.node.groups();
  if (groups.find(entry().group()) != nullptr) (void)co_await groups.close(cx, entry().group());
  if (stopping_ || (entry().network != host_.ground.context.identity.network && !gone_)) co_return ended;
  if (!ended && ended.error().code != Code::NOT_A_MEMBER) {
    const auto may_rebuild = [this](rt::Cx& task) { return others_serve(task); };
    if (ended.error().code != Code::CORRUPT || !co_await interruptibly(cx, may_rebuild)) co_return ended;
    log(LogLevel::warn, "the replica of {} is discarded, and will be copied from the others: {}",
        title(entry().name), ended.error().message);
  }
  co_return co_await interruptibly(cx, [this](rt::Cx& task) { return discard(task); });
}

rt::Task<Result<>> Replica::take_part(rt::Cx& cx) {
  const module::Identity& self = host_.ground.context.identity;
  const auto check = [this](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await confirm(task));
    co_return Result<>();
  };
  const bool anew = !has_log();
  if (anew || entry().name.empty()) {
    ASPEN_CO_CHECK(co_await check(cx));
  } else if (doubted_) {
    (void)co_await module::within(cx, kConfirmTime, check);  // the default store may have no quorum
  }
  if (gone_ || entry().network != self.network || (anew && !entry().places_on(self.id())))
    co_return Result<>();

  const bool founds = anew && (entry().may_found.contains(self.id()) || ASPEN_MUTANT("store-founded-again"));
  const auto until_gone = [&](rt::Cx& task) -> rt::Task<Result<>> {
    while (!gone_) {
      ASPEN_CO_CHECK(co_await task.sleep_until(next_multiple(task.now(), kWatchPeriod)));
      if (doubted_) (void)co_await module::within(task, kConfirmTime, check);
    }
    co_return Result<>();
  };
  const auto work = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await open(task, founds));
    co_return co_await serve(task);
  };
  co_return co_await module::first_of(cx, until_gone, work);
}

rt::Task<Result<>> Replica::open(rt::Cx& cx, bool founds) {
  module::Host& node = host_.ground.node;
  const Entry first = entry();
  ASPEN_CO_TRY(const raft::Config founders, raft::decode_config(first.founders));
  const raft::PeerId incarnation = node.incarnation();
  founds = founds && founders.find(incarnation) != nullptr;
  const bool alone = first.nodes == std::vector{host_.ground.context.identity.id()};
  const bool had_files = host_.add_files(first.id);
  node::GroupSpec spec{.id = first.group(),
                       .log_entries_max = node.options().log_entries_max,
                       .log_bytes_max = kStoreLogBytesMax,
                       .first_peer = [=] { return founds ? incarnation : raft::kNobody; },
                       .on_closed = [this](rt::Cx& task) { return release(task); }};
  spec.make = [&](bool anew) -> Result<std::unique_ptr<raft::StateMachine>> {
    if (anew && !founds && alone && had_files && founders.find(host_.ground.context.identity.id()) != nullptr)
      return fail(Code::CORRUPT, "its only replica has lost its journal; restore a backup");
    if (anew && !founds) ASPEN_CHECK(node.home()->erase_store(first.id));
    ASPEN_TRY(auto rows, node.home()->open_store(first.id, host_.cache_bytes()));
    ASPEN_TRY(auto machine, kv::StateMachine::open(std::move(rows), &node.modules().schema().extension()));
    // A founder has a state if it was restored from a backup, or interrupted here.
    if (anew && founds && machine->applied() == 0) ASPEN_CHECK(begin_empty(*machine, first, founders));
    if (machine->applied() == 0) ASPEN_CHECK(machine->flush());
    return machine;
  };
  co_return co_await node.groups()->open(cx, std::move(spec));
}

rt::Task<Result<>> Replica::serve(rt::Cx& cx) {
  module::Host& node = host_.ground.node;
  rt::Executor& executor = cx.executor();
  node::Groups& groups = *node.groups();
  const node::NodeOptions& options = node.options();
  state_ = node::Replica::over(executor, *groups.find(entry().group()), groups.links(), host_.lanes(),
                               *node.home(),
                               {.member_reads = options.member_reads,
                                .history = options.history,
                                .schema = &node.modules().schema(),
                                .object_capacity_bytes = options.object_capacity_bytes});
  state_->version().may_raise = [this] { return host_.may_raise_version(); };
  state_->version().is_behind = [this] { return host_.has_newest_version(); };
  follows_outbox_ = false;
  access_ = std::make_unique<Access>(host_.ground, entry(), state_.get());
  ASPEN_CO_CHECK(co_await access_->start(cx));
  service_ = std::make_unique<node::Service>(
      executor, *state_, groups, [] { return "{}"; }, access_->modules().get<module::Audit>().make_auditor());
  rt::Region& background = access_->background();
  background.spawn("store", [this](rt::Cx& task) { return state_->keep(task); });
  background.spawn("steps", [this](rt::Cx& task) { return service_->steps().run(task); });
  for (const kv::Keyspace keyspace : kv::kKeyspaces) {
    watches_[keyspace] = std::make_unique<node::WatchService>(executor, *state_, keyspace);
    background.spawn("leases", [this, keyspace](rt::Cx& task) { return state_->leases(keyspace).run(task); });
  }
  serving_ = true;
  failure_.reset();

  while (!state_->driver().failure()) {
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), kWatchPeriod)));
    if (!leads()) {
      revocations_ = 0;
    } else if (const Result<> led =
                   co_await module::within(cx, kDutyTime, [this](rt::Cx& task) { return lead(task); });
               !led) {
      log(LogLevel::debug, "the upkeep of {} is put off: {}", title(entry().name), led.error().to_string());
    }
  }
  // Callers go elsewhere meanwhile, and a backup's session ends by itself.
  const auto in_use = [](const std::weak_ptr<Captured>& one) { return !one.expired(); };
  while (std::ranges::any_of(captures_, in_use)) ASPEN_CO_CHECK(co_await cx.sleep(kWatchPeriod));
  co_return std::unexpected(*state_->driver().failure());
}

// The group has closed, and has answered all that waited for it.
rt::Task<Result<>> Replica::release(rt::Cx& cx) {
  watches_ = {};
  service_.reset();
  access_.reset();
  if (state_ == nullptr) co_return Result<>();
  std::vector<std::unique_ptr<raft::SnapshotSource>> sources;
  for (const auto& weak : std::exchange(captures_, {})) {
    if (const auto captured = weak.lock()) sources.push_back(std::move(captured->source));
  }
  const node::Replica::Lanes& lanes = host_.lanes();
  for (const auto& lane : {lanes.background, lanes.reads, lanes.prefetch}) {
    while (!co_await lane->run(cx, [] { return Result<>(); }) && !cx.cancelled())
      (void)co_await cx.sleep(kMillisecond);
  }
  sources.clear();
  state_.reset();
  co_return Result<>();
}

// A linearizable read that succeeds without this replica shows that a leader has all that was committed.
rt::Task<Result<>> Replica::others_serve(rt::Cx& cx) {
  // After a failed write the journal can look damaged until a restart, and could not take a new replica.
  node::Groups& groups = *host_.ground.node.groups();
  ASPEN_CO_CHECK(co_await host_.lanes().background->run(cx, [&groups] { return groups.sync_journal(); }));
  access_ = std::make_unique<Access>(host_.ground, entry(), nullptr);
  const Result<> read = co_await module::within(cx, kDutyTime, [this](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await access_->router().indexes(task));
    co_return Result<>();
  });
  co_await access_->close(cx);
  access_.reset();
  co_return read;
}

rt::Task<Result<>> Replica::discard(rt::Cx& cx) {
  module::Host& node = host_.ground.node;
  const NodeId self = host_.ground.context.identity.id();
  while (!gone_ && entry().may_found.contains(self) && !ASPEN_MUTANT("store-founded-again")) {
    Entry next = entry();
    next.may_found.erase(self);
    ASPEN_CO_CHECK(co_await host_.catalog.replace(cx, row_.revision, std::move(next), node.roster()));
    ASPEN_CO_CHECK(co_await confirm(cx));
  }
  const auto erase = [home = node.home(), id = entry().id] { return home->erase_store(id); };
  if (has_log()) ASPEN_CO_CHECK(co_await node.groups()->leave(cx, entry().group()));
  ASPEN_CO_CHECK(co_await node.groups()->on_disk(cx, erase));
  host_.remove_files(entry().id);
  co_return Result<>();
}

void Replica::accept(net::Stream& stream) {
  switch (stream.subprotocol()) {
    case node::kStore:
      return service_->accept(stream, entry().name);
    case node::kWatch:
      return watches_.user->accept(stream, entry().name);
    case node::kSystemWatch:
      return watches_.system->accept(stream);
    default:
      return access_->accept(stream);
  }
}

void Replica::report(module::Counters& counters) {
  ++counters[serving_ ? "replicas" : failure_ ? "replicas_stopped" : "replicas_joining"];
  if (!serving_) return;
  counters["leading"] += leads() ? 1 : 0;
  counters["replicas_leaderless"] += state_->group().leader() == nullptr ? 1 : 0;
  counters[module::series("requests_total", "store", entry().name)] = service_->requests();
  counters[module::series("watches", "store", entry().name)] = watches_.user->watchers();
  counters[module::series("entries_total", "store", entry().name)] =
      state_->machine().applied() % node::kNamedRevisionsApart;
}

}  // namespace aspen::stores
