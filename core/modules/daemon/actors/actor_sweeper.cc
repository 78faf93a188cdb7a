#include "core/modules/daemon/actors/actor_sweeper.h"

#include "core/modules/daemon/actors/actor_edits.h"
#include "core/rt/idle_time.h"

namespace aspen::daemon {
namespace {

constexpr DurationNs kFirstSweepDelay = 30 * kSecond;
constexpr DurationNs kSweepPeriod = 3600 * kSecond;
constexpr DurationNs kRestPerSweepTime = 4;
constexpr size_t kSweepTasksMax = 16;

// One pass.
class Sweep {
 public:
  Sweep(ActorServices& services, ActorKind& kind)
      : services_(services), store_(*services.daemons.node.store), kind_(kind) {}

  rt::Task<Result<>> actors(rt::Cx& cx) {
    Seen last;
    for (kv::RangeRequest range = keys_of(module::Area::actor); range.start < range.end;) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await store_.range(cx, range));
      range.start = page.more ? page.continuation : range.end;
      std::vector<Seen> seen;
      for (const kv::KeyRecord& row : page.entries) {
        const BytesView name = BytesView(row.key).substr(1, row.key.find('\0') - 1);
        if (name != last.name) seen.push_back(std::exchange(last, {std::string(name)}));
        const BytesView suffix = BytesView(row.key).substr(1 + name.size());
        if (suffix.empty()) last.exists = true;
        if (suffix == kActorHeaderSuffix) last.header_revision = row.record.mod_revision;
      }
      if (!page.more) seen.push_back(last);
      std::erase_if(seen, [this](const Seen& one) { return !is_candidate(one); });
      co_await examine_all(cx, seen);
    }
    co_return Result<>();
  }

  rt::Task<Result<>> keys(rt::Cx& cx) {
    uint64_t old_until = 0, young_from = UINT64_MAX;
    for (kv::RangeRequest range = keys_of(module::Area::actor_key); range.start < range.end;) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await store_.range(cx, range));
      range.start = page.more ? page.continuation : range.end;
      kv::Transaction transaction;
      for (const kv::KeyRecord& row : page.entries) {
        const uint64_t revision = row.record.mod_revision;
        if (revision > old_until && revision < young_from) {
          ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {row.key}));
          const auto reply =
              codec::decode<KeyedReply>(got.record.value_or(kv::Record{}).value, "keyed reply");
          if (reply) (reply->time < wall() - kActorKeyTime ? old_until : young_from) = revision;
        }
        if (revision > old_until) continue;
        transaction.compares.push_back(kv::mod_revision_is(row.key, revision));
        transaction.then.push_back({.kind = kv::Op::Kind::erase, .key = row.key, .nested = {}});
      }
      if (!transaction.then.empty()) ASPEN_CO_CHECK(co_await store_.write(cx, std::move(transaction)));
    }
    co_return Result<>();
  }

  bool is_own(const std::string& name) const {
    return place_actor(services_.daemons.mesh, {kind_.name, name}) == services_.daemons.id();
  }

 private:
  struct Seen {
    std::string name = {};
    bool exists = false;
    uint64_t header_revision = 0;
  };

  WallNs wall() const { return std::max<WallNs>(services_.daemons.node.executor.env().wall_now(), 0); }

  kv::RangeRequest keys_of(module::Area area) const {
    const Bytes start = module::system_key(area, kind_.name + '/');
    return {.start = start, .end = prefix_end(start), .limit = kPageRows, .keys_only = true};
  }

  bool is_candidate(const Seen& one) const {
    if (!one.exists)
      return one.header_revision != 0 && one.header_revision < young_tombstone_ && is_own(one.name);
    // Another host may have no expiry, and then records no reads.
    return kind_.options.idle_expiry != 0 && one.header_revision < young_actor_ && is_own(one.name);
  }

  rt::Task<> examine_all(rt::Cx& cx, const std::vector<Seen>& seen) {
    size_t next = 0;
    const auto work = [&](rt::Cx& task) -> rt::Task<Result<>> {
      while (next < seen.size() && !task.cancelled()) {
        const Seen& one = seen[next++];
        // An actor that is damaged or of another kind must not stop the others.
        if (is_candidate(one)) std::ignore = co_await examine(task, ActorName{kind_.name, one.name});
      }
      co_return Result<>();
    };
    rt::Region workers(cx);
    for (size_t i = 0; i < std::min(seen.size(), kSweepTasksMax); ++i) workers.spawn("actor sweep", work);
    co_await workers.close();
  }

  rt::Task<Result<>> examine(rt::Cx& cx, ActorName actor) {
    ASPEN_CO_TRY(const StoredActor stored, co_await read_actor(cx, store_, actor));
    const std::optional<ActorHeader>& header = stored.archive.header();
    if (stored.at.revision != 0) co_return co_await expire(cx, actor, stored);
    if (!header) co_return Result<>();
    if (header->time > wall() - kActorTombstoneTime) {
      young_tombstone_ = std::min(young_tombstone_, stored.archive.header_revision());
    } else {
      ASPEN_CO_CHECK(co_await store_.write(cx, actor_erasure(actor, stored, {}, wall())));
    }
    co_return Result<>();
  }

  rt::Task<Result<>> expire(rt::Cx& cx, const ActorName& actor, const StoredActor& stored) {
    const DurationNs idle = kind_.options.idle_expiry;
    if (idle == 0) co_return Result<>();
    const ActorHeader header = stored.archive.header().value_or(ActorHeader{});
    if (!header.expires && !header.doomed) {  // nobody has recorded its reads, so its time begins now
      ASPEN_CO_CHECK(co_await rewrite_actor(cx, services_.daemons, actor, stored, idle));
      co_return Result<>();
    }
    if (!has_idled(header.time, idle, wall()))
      young_actor_ = std::min(young_actor_, stored.archive.header_revision());
    ASPEN_CO_TRY(const Expiry expiry, co_await expire_actor(cx, services_.daemons, actor, stored, idle));
    if (expiry != Expiry::erased) co_return Result<>();
    ++services_.totals.expired;
    // A host may still have it loaded.
    if (idle < 2 * kActorIdleTime) std::ignore = co_await services_.caller.query(cx, actor, true);
    co_return Result<>();
  }

  ActorServices& services_;
  module::SystemStore& store_;
  ActorKind& kind_;
  uint64_t young_actor_ = UINT64_MAX;  // the lowest revision of a header that is known to be too young
  uint64_t young_tombstone_ = UINT64_MAX;
};

// Ends when either clock has passed the time, because rows age by the wall clock.
rt::Task<Result<>> rest_for(rt::Cx& cx, DurationNs time) {
  const TimeNs end = cx.after(time);
  const WallNs wall_end = cx.env().wall_now() + time;
  while (cx.now() < end && cx.env().wall_now() < wall_end)
    ASPEN_CO_CHECK(co_await rt::program_sleep(cx, std::min(end - cx.now(), kTimerRecheckPeriod),
                                              rt::ProgramTimer::Kind::lazy));
  co_return Result<>();
}

rt::Task<Result<>> keep_sweeping(rt::Cx& cx, ActorServices& services, ActorKind& kind) {
  const DurationNs idle = kind.options.idle_expiry;
  const DurationNs period = idle == 0 ? kSweepPeriod : std::min(kSweepPeriod, idle / kActorExpirySteps);
  ASPEN_CO_CHECK(co_await rest_for(cx, idle == 0 ? kFirstSweepDelay : std::min(period, kTimerRecheckPeriod)));
  for (WallNs keys_swept = 0;;) {
    const TimeNs began = cx.now();
    const WallNs wall = cx.env().wall_now();
    Sweep sweep(services, kind);
    if (services.has_claims) std::ignore = co_await sweep.actors(cx);
    const bool has_keys = services.has_claims && sweep.is_own(kind.name);
    if (has_keys && std::abs(wall - keys_swept) >= kSweepPeriod / 2 && co_await sweep.keys(cx))
      keys_swept = wall;
    ASPEN_CO_CHECK(co_await rest_for(
        cx, std::max(period, std::min(kSweepPeriod, kRestPerSweepTime * (cx.now() - began)))));
  }
}

}  // namespace

void sweep_actors(ActorServices& services, std::shared_ptr<ActorKind> kind) {
  kind->tasks.spawn("actor sweeper",
                    [&services, kind](rt::Cx& cx) { return keep_sweeping(cx, services, *kind); });
}

}  // namespace aspen::daemon
