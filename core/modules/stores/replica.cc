#include "core/modules/stores/replica.h"

#include "core/backup/new_history.h"
#include "core/backup/replayed_state.h"
#include "core/base/mutant.h"
#include "core/module/roles.h"
#include "core/module/series.h"
#include "core/modules/stores/host.h"
#include "core/raft/sole_voter.h"

namespace aspen::stores {
namespace {

Result<> begin_from(kv::StateMachine& machine, kv::StateMachine& other, const raft::SnapshotMeta& meta) {
  ASPEN_TRY(const auto source, other.snapshot());
  ASPEN_TRY(const auto sink, machine.begin_with(meta));
  for (;;) {
    ASPEN_TRY(const Bytes chunk, source->next());
    if (chunk.empty()) return sink->finish();
    ASPEN_CHECK(sink->write(chunk));
  }
}

// Every founder computes the same state.
Result<> begin_empty(kv::StateMachine& machine, const Entry& entry, raft::Config founders) {
  ASPEN_TRY(const auto empty, kv::StateMachine::open(store::open_memory()));
  const kv::Command raise{.kind = kv::Command::Kind::raise_version,
                          .cluster_version = kv::kClusterVersionStores};
  const raft::EntryPtr first =
      std::make_shared<const raft::Entry>(1, 1, raft::EntryKind::command, entry.created, kv::encode(raise));
  ASPEN_CHECK(empty->apply({&first, 1}));
  const node::RevisionRange range = node::range_of_store(entry.id);
  if (entry.id < node::kStoreIdsAfterRestore)
    return begin_from(machine, *empty, {range.first, 1, std::move(founders), entry.created});
  const uint64_t revision = node::restored_revision(range, range.first, {entry.created, entry.created});
  ASPEN_CHECK(begin_from(machine, *empty, {revision, 1, std::move(founders), entry.created}));
  return node::begin_history(machine, {}, range.first, {});
}

// As in a restore, the revision leaps. Otherwise the lost writes' revisions, lease ids and fencing tokens
// would be given out again, and a watch would pass over the new ones.
Result<> begin_alone(kv::StateMachine& machine, const raft::Durable& log, const raft::SnapshotMeta& alone) {
  ASPEN_TRY(const auto whole, node::replay(machine.store().snapshot(), machine.extension(), log.entries));
  const uint64_t leap = ASPEN_MUTANT("store-recovery-repeats-revisions") ? 1 : node::kStoreRestoreLeap;
  ASPEN_CHECK(
      begin_from(machine, *whole, {whole->applied() + leap, alone.term, alone.config, whole->last_time()}));
  return node::begin_restored_history(machine, {}, whole->applied(), {});
}

}  // namespace

Replica::Replica(Host& host, const replicas::Entry& entry)
    : replicas::Replica(host, entry), host_(host), store_(store_of(entry)) {}

void Replica::on_update() {
  store_ = store_of(entry_);
  if (access_ != nullptr) access_->follow(store_);
}

void Replica::restart_alone(raft::Term term) {
  const raft::Member self{open_group()->peer(), context_.identity.id(), node_.address(),
                          raft::MemberRole::voter};
  alone_ = {.term = term, .config = raft::sole_voter_of(open_group()->driver().core().config(), self)};
  reopen();
}

rt::Task<Result<>> Replica::close(rt::Cx& cx) {
  serving_ = false;
  if (access_ != nullptr) {
    access_->refuse({Code::SHUTDOWN, Applied::NO, "the replica is closing"});
    co_await access_->close(cx);
  }
  co_return co_await node_.groups()->close(cx, entry_.group);
}

rt::Task<Result<>> Replica::open(rt::Cx& cx, node::GroupSpec spec) {
  module::Host& node = node_;
  const Entry first = entry();
  ASPEN_CO_TRY(const raft::Config founders, raft::decode_config(first.founders));
  const raft::PeerId incarnation = node.incarnation();
  const bool founds =
      (ASPEN_MUTANT("store-founded-again") ? founders : entry_.founders).find(incarnation) != nullptr;
  const std::optional<raft::SnapshotMeta> alone = std::exchange(alone_, {});
  spec.log_entries_max = node.options().log_entries_max;
  spec.log_bytes_max = kStoreLogBytesMax;
  spec.first_peer = [=] { return founds ? incarnation : raft::kNobody; };
  spec.on_closed = [this](rt::Cx& task) { return release(task); };
  spec.make = [&](bool anew) -> Result<std::unique_ptr<raft::StateMachine>> {
    ASPEN_TRY(auto rows, node.home()->open_store(first.id, host_.cache_bytes()));
    ASPEN_TRY(auto machine, kv::StateMachine::open(std::move(rows), &node.modules().schema().extension()));
    if (anew && !founds && machine->applied() > 0) return fail(Code::CORRUPT, "it has lost its journal");
    if (alone) {
      ASPEN_TRY(const raft::Durable log, node.logs()->writer().logs().load(first.group()));
      ASPEN_CHECK(begin_alone(*machine, log, *alone));
    }
    // A founder has a state if it was restored from a backup, or interrupted here.
    if (anew && founds && machine->applied() == 0) ASPEN_CHECK(begin_empty(*machine, first, founders));
    if (machine->applied() == 0) ASPEN_CHECK(machine->flush());
    return machine;
  };
  co_return co_await node.groups()->open(cx, std::move(spec));
}

rt::Task<Result<>> Replica::serve(rt::Cx& cx, node::GroupSpec spec) {
  ASPEN_CO_CHECK(co_await open(cx, std::move(spec)));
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
  state_->version().is_behind = [this] { return host_.has_version_max(); };
  state_->version().newest = [this] { return host_.version_max(); };
  follows_outbox_ = false;
  access_ = std::make_unique<Access>(host_.ground, entry(), state_.get());
  ASPEN_CO_CHECK(co_await access_->start(cx));
  service_ = std::make_unique<node::Service>(
      executor, *state_, groups, [] { return "{}"; }, access_->modules().get<module::Audit>().make_auditor());
  rt::Region& background = access_->background();
  background.spawn("store", [this](rt::Cx& task) { return state_->keep(task); });
  background.spawn("scrubber", [this](rt::Cx& task) {
    return state_->scrubber().run(task, node_.groups()->members(),
                                  [this] { return host_.by_group().size(); });
  });
  background.spawn("steps", [this](rt::Cx& task) { return service_->steps().run(task); });
  for (const kv::Keyspace keyspace : kv::kKeyspaces) {
    watches_[keyspace] = std::make_unique<node::WatchService>(executor, *state_, keyspace);
    background.spawn("leases", [this, keyspace](rt::Cx& task) { return state_->leases(keyspace).run(task); });
  }
  serving_ = true;
  failure_.reset();

  // After a failure, callers go elsewhere, and a backup's session ends by itself.
  const auto in_use = [](const std::weak_ptr<Captured>& one) { return !one.expired(); };
  while (!state_->driver().failure() || std::ranges::any_of(captures_, in_use))
    ASPEN_CO_CHECK(co_await cx.sleep_until(next_multiple(cx.now(), replicas::kUpkeepPeriod)));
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

rt::Task<Result<uint64_t>> Replica::verify(rt::Cx& cx, uint64_t from) {
  if (const std::optional<Error>& damage = state_->scrubber().damage()) co_return std::unexpected(*damage);
  const store::Store& rows = state_->machine().store();
  const Result<uint64_t> next =
      co_await host_.lanes().background->run(cx, [&rows, from] { return rows.verify(from); });
  if (!next && next.error().code == Code::CORRUPT && serving_) state_->scrubber().note(next.error());
  co_return next;
}

rt::Task<Result<>> Replica::forbid_founding(rt::Cx& cx) {
  replicas::Entry next = entry_;
  const auto is_self = [this](const raft::Member& one) { return one.node == context_.identity.id(); };
  if (std::erase_if(next.founders.members, is_self) == 0) co_return Result<>();
  co_return co_await host_.store(cx, next);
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
  replicas::Replica::report(counters);
  if (!serving_) return;
  ++counters["replicas"];
  counters[module::series("requests_total", "store", entry().name)] = service_->requests();
  counters[module::series("watches", "store", entry().name)] = watches_.user->watchers();
  counters[module::series("entries_total", "store", entry().name)] =
      state_->machine().applied() % node::kNamedRevisionsApart;
}

}  // namespace aspen::stores
