#include "core/modules/daemon/host.h"

#include "core/base/crc32c.h"
#include "core/base/defaults_gen.h"
#include "core/base/utf8.h"
#include "core/module/peer_table.h"
#include "core/module/usage.h"
#include "core/modules/daemon/host_limits.h"
#include "core/modules/daemon/placement/placer.h"
#include "core/modules/daemon/row_access.h"
#include "core/net/limits.h"
#include "core/rt/idle_time.h"

namespace aspen::daemon {
namespace {

constexpr int kReconcileTasks = 4;

}  // namespace

Result<uint64_t> Host::add_kind(const std::string& kind, KindOptions options) {
  if (queue_of(kind)) {
    return fail(Code::ALREADY_EXISTS, "daemon kind {} is already registered on this node",
                aspen::quoted(kind, module::kNameBytesMax));
  }
  if (queues_.size() >= kKindsMax)
    return fail(Code::LIMIT_EXCEEDED, "a node can register at most {} daemon kinds", kKindsMax);
  const mesh::Offer offer = to_offer(kind, options);
  ASPEN_CHECK(services_.mesh.offer(offer));
  offers_[kind] = {offer};
  if (guards_versions()) {
    const mesh::Offer guard{offer.kind, kind, codec::encode(VersionGuard{options.compatible})};
    const Result<> offered = services_.mesh.offer(guard);
    if (!offered) withdraw(kind);
    ASPEN_CHECK(offered);
    offers_[kind].guard = guard;
  }
  queues_[++last_registration_] = std::make_shared<WorkQueue>(kind, std::move(options));
  // The new code may succeed where the old failed.
  for (auto& [name, failure] : failures_) failure.retry_at = 0;
  if (last_registration_ > 1) {
    persist("daemon scan", [this](rt::Cx& cx) { return scan(cx); });
    return last_registration_;
  }
  // Names are hashed to leases, so several are only half filled.
  const size_t leases = instances_max() <= kInstancesMax ? 1 : (2 * instances_max() / kInstancesMax) + 1;
  while (leases_.size() < leases) {
    module::Lease& lease =
        leases_.emplace_back(*services_.node.store, module::LeaseOptions{host_lease_ttl()});
    persist("daemon lease", [&lease](rt::Cx& cx) { return lease.keep(cx); });
  }
  for (const Bytes& names : services_.node.identity.membership.prefixes(crypto::Permission::daemon)) {
    persist("daemon watch", [this, names](rt::Cx& cx) { return watch_owners(cx, names); });
  }
  for (int i = 0; i < kReconcileTasks; ++i)
    persist("daemon reconcile", [this](rt::Cx& cx) { return run_scheduled(cx); });
  return last_registration_;
}

void Host::remove_kind(uint64_t registration) {
  const std::shared_ptr<WorkQueue> removed = queue(registration);
  if (!removed) return;
  queues_.erase(registration);
  removed->close();
  if (retiring_.erase(removed->kind()) == 0) withdraw(removed->kind());
  const Error why(kFenced, fmt::format("node {} no longer hosts its kind", services_.id().short_string()));
  for (const auto& [name, instance] : std::map(instances_)) {
    if (instance->kind() == removed->kind()) instance->end(why);
  }
  std::erase_if(crashed_, [&](const auto& one) { return one.second == removed->kind(); });
}

bool Host::begin_retiring(uint64_t registration) {
  const std::shared_ptr<WorkQueue> work = queue(registration);
  if (!work || !retiring_.emplace(work->kind(), registration).second) return false;
  withdraw(work->kind());
  return true;
}

bool Host::guards_versions() const {
  return std::string_view(services_.node.defaults.value(defaults::kOtherVersions)) == "refuse";
}

void Host::withdraw(const std::string& kind) {
  if (const auto& guard = offers_.at(kind).guard) services_.mesh.withdraw(*guard);
  services_.mesh.withdraw(offers_.extract(kind).mapped().offer);
}

void Host::avoid(const std::string& kind) {
  const std::shared_ptr<WorkQueue> work = queue_of(kind);
  if (!work || offers_.at(kind).avoided) return;
  const DurationNs time = offers_.at(kind).avoid_time.next();
  set_avoided(*work, true);
  services_.tasks.spawn("daemon kind avoided", [this, work, time](rt::Cx& cx) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await rt::program_sleep(cx, time));
    if (queue_of(work->kind()) == work) set_avoided(*work, false);
    co_return Result<>();
  });
}

void Host::set_avoided(const WorkQueue& work, bool avoided) {
  Offered& offered = offers_.at(work.kind());
  offered.avoided = avoided;
  const mesh::Offer offer = to_offer(work.kind(), work.options(), avoided);
  if (services_.mesh.offer(offer)) services_.mesh.withdraw(std::exchange(offered.offer, offer));
}

std::vector<uint64_t> Host::registrations() const {
  std::vector<uint64_t> ids;
  for (const auto& [registration, one] : queues_) ids.push_back(registration);
  return ids;
}

rt::Task<Result<>> Host::close(rt::Cx& cx) {
  while (!queues_.empty()) remove_kind(queues_.begin()->first);
  for (module::Lease& lease : leases_) ASPEN_CO_CHECK(co_await lease.revoke(cx));
  co_return Result<>();
}

void Host::list_handlers(module::Activities& into) const {
  for (const auto& [registration, work] : queues_) work->list_handlers(into);
}

module::Counters Host::status() const {
  module::Counters counters{{"kinds", queues_.size()}, {"instances", instances_.size()}};
  for (const auto& [registration, one] : queues_)
    counters[module::series("running", "kind", one->kind())] = one->objects();
  module::note_use(counters, "daemons", instances_.size(), instances_max());
  const auto largest =
      std::ranges::max_element(instances_, {}, [](const auto& one) { return one.second->state_bytes(); });
  if (largest != instances_.end())
    module::note_use(counters, "daemon_state", largest->second->state_bytes(), state_bytes_max(),
                     largest->first);
  return counters;
}

std::shared_ptr<WorkQueue> Host::queue(uint64_t registration) const {
  const auto found = queues_.find(registration);
  return found == queues_.end() ? nullptr : found->second;
}

std::shared_ptr<WorkQueue> Host::queue_of(const std::string& kind) const {
  for (const auto& [registration, one] : queues_) {
    if (one->kind() == kind && !retiring(kind)) return one;
  }
  return nullptr;
}

std::shared_ptr<Instance> Host::find(const std::string& name) const {
  const auto found = instances_.find(name);
  return found == instances_.end() ? nullptr : found->second;
}

// An instance that is about to start may have read the rows before this change.
void Host::on_authority(const std::string& name, const std::string& pattern, const Authority& authority) {
  const std::shared_ptr<Instance> instance = find(name);
  if (instance ? !instance->has_authority(pattern, authority) : reconciling_.contains(name)) schedule(name);
}

Result<> Host::check_grant(const std::string& kind, const crypto::Membership& who) const {
  const std::shared_ptr<WorkQueue> work = queue_of(kind);
  if (!work || who.allows(crypto::Permission::job, work->options().pool)) return {};
  for (const crypto::Allow& lent : work->options().grant) {
    if (who.allows(lent.permission, lent.prefix)) continue;
    return fail(
        Code::PERMISSION_DENIED,
        "the daemon kind {:?} is deployed with the permission {:?}; use a ticket that has it, or `job` "
        "on the pool {:?}",
        kind, crypto::format_allow(lent), work->options().pool);
  }
  return {};
}

Result<std::shared_ptr<Instance>> Host::start(Instance::Start how, const std::string& name, Stored from) {
  ASPEN_ASSERT(!instances_.contains(name));
  ASPEN_CHECK(check_daemon(services_.node.identity.membership, name));
  std::shared_ptr<WorkQueue> work = queue_of(from.record.kind);
  if (how == Instance::Start::restart && retiring(from.record.kind))
    work = queue(retiring_.at(from.record.kind));
  if (!work) {
    return fail(Code::NOT_FOUND, "node {} has not registered the daemon kind {}",
                services_.id().short_string(), aspen::quoted(from.record.kind, module::kNameBytesMax));
  }
  if (instances_.size() >= instances_max()) {
    return fail(
        Code::LIMIT_EXCEEDED,
        "node {} hosts the maximum of {} daemons; use another host, or raise host_daemons in ASPEN_LIMITS",
        services_.id().short_string(), instances_max());
  }
  if (const Result<> offered = check_offered(work->options().names, name); !offered)
    return fail(offered.error().code, "node {} {}", services_.id().short_string(), offered.error().message);
  if (how != Instance::Start::restart) from.record.reads = {snapshot_version(from.record)};
  const Result<> understood =
      check_understands(from.record.reads, work->version(), work->options().compatible);
  if (!understood && guards_versions() && how != Instance::Start::courier)
    return fail(understood.error().code, "node {} {}", services_.id().short_string(),
                understood.error().message);
  // In a stored authority, only the last principal is certain.
  Share share = kMembersShare;
  if (const auto own = from.authorities.find(""); own != from.authorities.end()) {
    if (const std::vector<Principal>& all = own->second.principals; !all.empty())
      share = services_.share_of((how == Instance::Start::spawn ? all.front() : all.back()).share);
  }
  ASPEN_CHECK(
      check_share(share, shares_.use(share, instances_max()), "the host's daemons", Code::LIMIT_EXCEEDED));
  shares_.add(share);
  auto instance = std::make_shared<Instance>(services_, leases_[crc32c(name) % leases_.size()],
                                             std::move(work), ++last_instance_, name, std::move(from), share);
  if (guards_versions()) instance->limit_lookahead();
  instances_[name] = instance;
  crashed_.erase(name);
  instance->start(how, [this](const Instance& one, const Error& why) { ended(one, why); });
  if (how == Instance::Start::standby) schedule(name, kRecheckPeriod);
  return instance;
}

void Host::ended(const Instance& instance, const Error& why) {
  const std::string name = instance.name();
  const bool owned = instance.stage() >= Instance::Stage::acquired;
  if (instance.stage() == Instance::Stage::running) failures_.erase(name);
  if ((owned || instance.following() || instance.is_courier()) && why.code != kFenced) {
    log(LogLevel::warn, "{} cannot run on this node: {:?}", label(name), why.message);
    Failure& failure = failures_[name];
    failure.error = why.code == kDiverged ? Error(code::REMOTE_ERROR, Applied::NO, why.message) : why;
    // Without a version, the replay may have raised for a passing reason.
    const bool final =
        why.code == kDiverged && (instance.version() != 0 || failure.delay == kRestartDelayMax);
    failure.delay = failure.backoff.next();
    failure.retry_at = final ? kNever : services_.node.executor.now() + failure.delay;
  }
  // Its supervisor may have ended it for a sibling's crash.
  if (owned && why.code == kFenced && !instance.moves_on()) crashed_[name] = instance.kind();
  if (instance.failed_to_start()) avoid(instance.kind());
  schedule(name, owned ? 0 : kRetryDelayMax);
  shares_.remove(instance.share());
  instances_.erase(name);
}

void Host::persist(const char* name, module::Ordered<> attempt) {
  services_.tasks.spawn(name, [attempt = std::move(attempt)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
    while (!co_await attempt(cx)) ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
    co_return Result<>();
  });
}

rt::Task<Result<>> Host::watch_owners(rt::Cx& cx, Bytes names) {
  const auto on_row = [this](const Bytes& name, const kv::Record* row) {
    std::optional<Owner> owner;
    if (row != nullptr) owner = codec::decode<Owner>(row->value, "owner").value_or(Owner{});
    observe(name, owner);
  };
  module::Mirror owners(*services_.node.store, Span::names(module::Area::daemon_owner, names),
                        {.on_row = on_row});
  ASPEN_CO_CHECK(co_await owners.refresh(cx));
  if (first_revision_ == 0) first_revision_ = owners.revision();
  for (const auto& [name, instance] : instances_) schedule(name);
  ASPEN_CO_CHECK(co_await scan(cx));  // finds the daemons that have no owner
  co_return co_await owners.follow(cx);
}

rt::Task<Result<>> Host::scan(rt::Cx& cx) {
  const std::vector<Bytes> names = services_.node.identity.membership.prefixes(crypto::Permission::daemon);
  for (std::string after;;) {
    ASPEN_CO_TRY(const Listing page, co_await list_stored(cx, *services_.node.store, names, after));
    if (page.empty()) co_return Result<>();
    for (const auto& [name, stored] : page) observe(name, stored.owner);
    after = page.rbegin()->first;
  }
}

void Host::on_suspected(const NodeId& node) {
  if (queues_.empty() ||
      std::ranges::count(services_.node.peers.members(), node, &crypto::TicketPeer::node) == 0)
    return;
  if (std::exchange(scan_until_, services_.node.executor.now() + limits::kIdleTimeout + limits::kKeepAlive) !=
      0)
    return;
  persist("daemon scan", [this](rt::Cx& cx) -> rt::Task<Result<>> {
    while (cx.now() < scan_until_) {
      ASPEN_CO_CHECK(co_await scan(cx));
      ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
    }
    scan_until_ = 0;
    co_return Result<>();
  });
}

// What was observed may be stale, so it only decides whether to read the current rows.
void Host::observe(const std::string& name, const std::optional<Owner>& owner) {
  const std::shared_ptr<Instance> instance = find(name);
  if (!owner || crashed_.contains(name) ||
      (instance ? instance->owner() != *owner : owner->host == services_.id()))
    schedule(name);
}

void Host::schedule(const std::string& name, DurationNs delay) {
  TimeNs& at = scheduled_.try_emplace(name, kNever).first->second;
  scheduled_by_time_.erase({at, name});
  at = std::min(at, services_.node.executor.now() + delay);
  scheduled_by_time_.emplace(at, name);
  schedule_changed_.notify_all();
}

rt::Task<Result<>> Host::run_scheduled(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(cx.checkpoint());
    const TimeNs due = scheduled_.empty() ? kNever : scheduled_by_time_.begin()->first;
    if (due > cx.now()) {
      ASPEN_CO_CHECK(co_await wait_until(cx, schedule_changed_, due));
      continue;
    }
    const std::string name = scheduled_by_time_.extract(scheduled_by_time_.begin()).value().second;
    scheduled_.erase(name);
    const auto entry = reconciling_.insert(name);
    const Result<> done = co_await reconcile(cx, name);
    reconciling_.erase(entry);
    if (!done) schedule(name, done.error().retryable() ? kRetryDelayMax : kRestartDelayMin);
  }
}

rt::Task<Result<>> Host::reconcile(rt::Cx& cx, std::string name) {
  const std::shared_ptr<Instance> instance = find(name);
  const Instance::Stage stage = instance ? instance->stage() : Instance::Stage::preparing;
  Storage storage = services_.storage(name);
  ASPEN_CO_TRY(Stored stored, co_await storage.read(cx));
  const Record& record = stored.record;
  const bool is_due = record.phase == Phase::exited ? !has_ended(record) && guards_versions()
                                                    : queue_of(record.kind) || retiring(record.kind);
  if (!instance && (!stored.exists() || record.host != services_.id() || stored.owner || !is_due))
    crashed_.erase(name);
  if (find(name) != instance) {
    schedule(name);
  } else if (instance && instance->following()) {
    co_return co_await verify_follower(cx, instance, std::move(stored));
  } else if (instance) {
    verify(*instance, stage, stored);
  } else if (has_ended(record)) {
    co_return co_await adopt_outbox(cx, std::move(name), std::move(stored));
  } else if (stored.exists()) {
    co_return co_await adopt(cx, std::move(name), std::move(stored));
  } else {
    failures_.erase(name);
    // The node that began to stop the daemon may have crashed.
    if (stored.stray_notes || (stored.life != 0 && !stored.owner && queue_of(stored.record.kind)))
      co_return co_await storage.erase(cx, stored.revision);
  }
  co_return Result<>();
}

// `before` is the instance's stage from before `stored` was read.
void Host::verify(Instance& instance, Instance::Stage before, const Stored& stored) {
  const bool standing_by = instance.migration() != 0 && instance.stage() == Instance::Stage::preparing;
  if (before >= Instance::Stage::acquired) {
    if (stored.owner != instance.owner()) return instance.end({kFenced, kDisowned});
    instance.update_authorities(stored);
  } else if (standing_by && (!stored.owner || stored.record.migration != instance.migration())) {
    instance.end({kFenced, "the migration was abandoned"});
  } else {
    schedule(instance.name(), kRecheckPeriod);
  }
}

bool Host::is_standby(const Stored& stored) const {
  const std::shared_ptr<WorkQueue> work = queue_of(stored.record.kind);
  return stored.exists() && std::ranges::count(stored.record.policy.standbys, services_.id()) > 0 && work &&
         work->version() == stored.record.notes.version;
}

rt::Task<Result<>> Host::verify_follower(rt::Cx& cx, std::shared_ptr<Instance> follower, Stored stored) {
  if (!is_standby(stored) || !is_alive(stored)) {
    follower->end({kFenced, "this node is no longer its standby"});
  } else if (!stored.owner) {
    const std::string& name = follower->name();
    const DurationNs delay =
        co_await services_.placer->promotion_delay(cx, name, stored, follower->processed());
    if (delay == 0) follower->promote(std::move(stored));
    schedule(name, delay == 0 ? kRecheckPeriod : delay);
  }
  co_return Result<>();
}

// Any host of the kind can be its courier, also under a freeze. The store decides between them.
rt::Task<Result<>> Host::adopt_outbox(rt::Cx& cx, std::string name, Stored stored) {
  Storage storage = services_.storage(name);
  const Peers self{services_.mesh.peer(services_.id())};
  if (stored.owner && stored.owner->session == services_.node.identity.session)
    co_return co_await storage.release(cx, std::move(stored));
  if (stored.owner || !queue_of(stored.record.kind) || !eligible(self, name, stored.record, {}))
    co_return Result<>();
  ASPEN_CO_TRY(const std::optional<StoredOutbox> outbox, co_await storage.find_outbox(cx, stored.record));
  if (!outbox || find(name)) co_return Result<>();
  if (services_.placer->rules().state(services_.id()) == NodeState::draining ||
      (failures_.contains(name) && failures_.at(name).retry_at > cx.now())) {
    schedule(name, kRestartDelayMin);
  } else {
    ASPEN_CO_CHECK(start(Instance::Start::courier, name, std::move(stored)));
  }
  co_return Result<>();
}

// For a daemon that has no instance here.
rt::Task<Result<>> Host::adopt(rt::Cx& cx, std::string name, Stored stored) {
  Record& record = stored.record;
  if (!is_alive(stored) || !authorize_record(services_.node.identity.membership, record))
    co_return Result<>();
  const Failure failure = failures_.contains(name) ? failures_.at(name) : Failure{};
  const std::optional<Owner> owner = stored.owner;
  // An earlier run of this node need not wait out its lease. A later one is left alone, so that two
  // processes with one key do not take turns.
  const bool this_run = owner && owner->session == services_.node.identity.session;
  const bool mine =
      owner && owner->host == services_.id() && (this_run || stored.owner_revision <= first_revision_);
  const bool lost =
      (!owner || (mine && !this_run)) && record.policy.supervised && record.phase != Phase::recovering;
  if (mine || lost) {
    record.phase = Phase::recovering;
    record.failure = failure.error;
    if (lost)
      mark_exited(record, ExitKind::lost, fmt::format("its host {} is gone", record.host.short_string()));
    if (mine && !this_run) record.host = services_.placer->writer_of(name, record).value_or(record.host);
    co_return co_await services_.storage(name).release(cx, std::move(stored));
  }
  if (owner && !is_standby(stored)) {
    if (record.phase == Phase::running) failures_.erase(name);
    co_return Result<>();
  }
  const bool rescues =
      !owner && retiring(record.kind) && crashed_.contains(name) && record.host == services_.id();
  if (!queue_of(record.kind) && !rescues) co_return Result<>();
  if (!owner) {
    ASPEN_CO_TRY(record.reads, co_await services_.storage(name).reads_of_restart(cx, record));
    if (find(name)) co_return Result<>();
  }
  DurationNs delay = owner || rescues ? 0 : services_.placer->claim_delay(name, stored);
  // Otherwise the daemon has run since, or an operator wants another try.
  if (owner || record.failure)
    delay = failure.retry_at == kNever ? kNever : std::max(delay, failure.retry_at - cx.now());
  if (delay == 0) {
    ASPEN_CO_CHECK(
        start(owner ? Instance::Start::follower : Instance::Start::restart, name, std::move(stored)));
  } else if (delay != kNever) {
    schedule(name, delay);
  }
  co_return Result<>();
}

}  // namespace aspen::daemon
