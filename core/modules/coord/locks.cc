#include "core/modules/coord/locks.h"

#include "core/module/activity.h"
#include "core/modules/coord/barrier_party.h"
#include "core/modules/coord/leader_observer.h"
#include "core/modules/coord/lock_listing.h"
#include "core/modules/coord/lock_rules.h"
#include "core/rt/timeout.h"

namespace aspen::coord {
namespace {

// For a try without a deadline, which must not hang while there is no quorum.
constexpr DurationNs kTryTimeout = 10 * kSecond;
// How long requests go without a claimant after an older cluster has refused one.
constexpr DurationNs kUnnamedTime = 5 * kSecond;

module::Activity hold_activity(const rt::Cx& cx, Kind kind, const LockRequest& request) {
  module::Activity hold{
      .kind = module::Activity::Kind::hold, .name = "election", .since = cx.now(), .origin = cx.origin};
  if (kind == Kind::lock) hold.name = request.count == kLockPermits ? "lock" : "read_lock";
  if (kind == Kind::semaphore) {
    hold.name = "semaphore";
    hold.units = request.count;
    hold.capacity = request.permits;
  }
  return hold;
}

class LockModule final : public Locks, public module::Inspected {
 public:
  LockModule(const module::Context& context, Client& client) : context_(context), client_(client) {}

  module::Counters status() const override {
    return {{"held", held_.size()},
            {"acquired", acquired_},
            {"observers", observers_.size()},
            {"barriers", barriers_.size()}};
  }
  void list_activities(module::Activities& into) override {
    for (const auto& [id, held] : held_) {
      if (held->released || held->hold->lost()) continue;
      for (const std::string& name : held->names) into.emplace_back(held->activity).object = name;
    }
  }

  rt::Task<Result<uint64_t>> lock(rt::Cx& cx, std::vector<std::string> names, DurationNs ttl, bool no_wait,
                                  bool shared) override {
    return acquire(cx, Kind::lock, std::move(names), {.count = shared ? 1 : kLockPermits, .waits = !no_wait},
                   ttl);
  }
  rt::Task<Result<uint64_t>> acquire_permits(rt::Cx& cx, std::string name, uint32_t permits, uint32_t count,
                                             DurationNs ttl, bool no_wait) override {
    return acquire(cx, Kind::semaphore, {std::move(name)}, {permits, count, !no_wait}, ttl);
  }
  rt::Task<Result<uint64_t>> campaign(rt::Cx& cx, std::string name, Bytes value, DurationNs ttl,
                                      bool no_wait) override {
    return acquire(cx, Kind::election, {std::move(name)}, {1, 1, !no_wait, std::move(value)}, ttl);
  }

  module::Ordered<HeldInfo> info(uint64_t id) override {
    const auto found = held_.find(id);
    return module::ready<HeldInfo>(found != held_.end() ? found->second->info() : HeldInfo{});
  }
  rt::Task<Result<HeldInfo>> wait_lost(rt::Cx& cx, uint64_t id) override {
    if (!held_.contains(id)) co_return HeldInfo{};
    const std::shared_ptr<Held> held = held_.at(id);
    ASPEN_CO_CHECK(co_await held->hold->wait_lost(cx));
    co_return held->info();
  }
  rt::Task<Result<>> release(rt::Cx& cx, uint64_t id) override {
    if (!held_.contains(id)) co_return Result<>();
    const std::shared_ptr<Held> held = held_.at(id);
    held->end();
    co_return co_await held->hold->release(cx);
  }
  void close_held(uint64_t id) override {
    if (const auto held = held_.extract(id)) held.mapped()->end();
  }
  rt::Task<Result<std::vector<LockClaim>>> list(rt::Cx& cx, std::string prefix, std::string after) override {
    return list_lock_claims(cx, context_, std::move(prefix), std::move(after));
  }

  rt::Task<Result<Leader>> leader(rt::Cx& cx, std::string name) override {
    ASPEN_CO_TRY(const Header header, co_await client_.read(cx, Kind::election, std::move(name)));
    co_return leader_of(header);
  }
  rt::Task<Result<uint64_t>> observe(rt::Cx& cx, std::string name) override {
    ASPEN_CO_CHECK(client_.check(Kind::election, name));
    const auto observer = std::make_shared<LeaderObserver>(*context_.store, std::move(name));
    ASPEN_CO_CHECK(co_await observer->read(cx));
    if (observers_.size() >= kObserversMax) {
      co_return fail(Code::OVERLOADED, "this node has {} observers, which is the limit; close some",
                     kObserversMax);
    }
    auto task = context_.background.spawn("observe", [observer](rt::Cx& own) { return observer->run(own); });
    observers_.emplace(++last_id_, Observing{observer, std::move(task)});
    co_return last_id_;
  }
  rt::Task<Result<std::vector<Leader>>> next_leader(rt::Cx& cx, uint64_t id) override {
    if (!observers_.contains(id)) co_return std::vector<Leader>();
    const std::shared_ptr<LeaderObserver> observer = observers_.at(id).observer;
    co_return co_await observer->next(cx);
  }
  void close_observer(uint64_t id) override {
    if (const auto observing = observers_.extract(id))
      observing.mapped().task.cancel({rt::CancelKind::user, "the observer was closed"});
  }

  rt::Task<Result<uint64_t>> join_barrier(rt::Cx& cx, std::string name, uint32_t parties,
                                          DurationNs ttl) override {
    auto party = std::make_shared<BarrierParty>(client_, std::move(name), parties, ttl);
    ASPEN_CO_CHECK(co_await party->join(cx));
    barriers_.emplace(++last_id_, std::move(party));
    co_return last_id_;
  }
  rt::Task<Result<BarrierRound>> wait_barrier(rt::Cx& cx, uint64_t id) override {
    if (!barriers_.contains(id))
      co_return fail(Code::INVALID_ARGUMENT, "the barrier is closed; open it again");
    const std::shared_ptr<BarrierParty> party = barriers_.at(id);
    ASPEN_CO_TRY(const uint64_t round, co_await party->wait(cx));
    co_return BarrierRound{round};
  }
  void close_barrier(uint64_t id) override {
    if (const auto party = barriers_.extract(id)) party.mapped()->close();
  }

 private:
  struct Held {
    std::unique_ptr<Hold> hold;
    std::vector<std::string> names;
    module::Activity activity;
    uint64_t token = 0;
    bool released = false;  // before it was lost

    HeldInfo info() const { return {names.front(), token, !released && hold->lost()}; }
    void end() {
      released = !info().lost;
      hold->drop();
    }
  };
  struct Observing {
    std::shared_ptr<LeaderObserver> observer;
    rt::Join<void> task;
  };

  rt::Task<Result<uint64_t>> acquire(rt::Cx& cx, Kind kind, std::vector<std::string> names,
                                     LockRequest request, DurationNs ttl) {
    if (names.empty() || names.size() > kLockNamesMax) {
      co_return fail(names.empty() ? Code::INVALID_ARGUMENT : Code::LIMIT_EXCEEDED,
                     "cannot take {} locks at once; name 1 to {}", names.size(), kLockNamesMax);
    }
    if (request.count == 0 || request.count > request.permits) {
      co_return fail(Code::INVALID_ARGUMENT,
                     "cannot take {} of {} permits; take at least one and at most all", request.count,
                     request.permits);
    }
    auto held = std::make_shared<Held>();
    for (const std::string& name : names) ASPEN_CO_CHECK(client_.check(kind, name));
    if (cx.now() >= unnamed_until_)
      request.claimant.emplace(context_.identity.id(), context_.identity.process);
    const auto take = [&](rt::Cx& task) -> rt::Task<Result<Bytes>> {
      for (;; request.claimant.reset()) {
        std::vector<Step> steps;
        steps.reserve(names.size());
        for (const std::string& name : names) steps.push_back({kind, name, codec::encode(request)});
        ASPEN_CO_TRY(held->hold, co_await client_.hold(task, ttl));
        Result<Bytes> sent = co_await held->hold->acquire(task, std::move(steps));
        if (sent || sent.error().code != Code::UNSUPPORTED || !request.claimant) co_return sent;
        unnamed_until_ = task.after(kUnnamedTime);
      }
    };
    const bool unbounded_try = !request.waits && cx.deadline() == kNever;
    Result<Bytes> outcome = co_await (unbounded_try ? rt::timeout(cx, kTryTimeout, take) : take(cx));
    if (!outcome) outcome.error().applied = Applied::NO;  // the request is withdrawn
    if (!outcome && held->hold != nullptr && held->hold->left_line() && is_overdue(cx, outcome.error())) {
      Explain look = [&](rt::Cx& task) { return describe_holders(task, context_, kind, names); };
      const Result<std::string> why = co_await client_.explain(cx, std::move(look));
      outcome.error().message += "; " + (why ? *why : why.error().message);
    }
    ASPEN_CO_CHECK(outcome);
    ASPEN_CO_TRY(const LockGrant grant, codec::decode<LockGrant>(*outcome, "lock grant"));
    held->token = grant.token;
    held->names = std::move(names);
    held->activity = hold_activity(cx, kind, request);
    held_.emplace(++last_id_, std::move(held));
    ++acquired_;
    co_return last_id_;
  }

  const module::Context context_;
  Client& client_;
  std::map<uint64_t, std::shared_ptr<Held>> held_;
  std::map<uint64_t, Observing> observers_;
  std::map<uint64_t, std::shared_ptr<BarrierParty>> barriers_;
  uint64_t last_id_ = 0;
  uint64_t acquired_ = 0;
  TimeNs unnamed_until_ = 0;
};

}  // namespace

std::unique_ptr<Locks> Locks::make(const module::Context& context, Client& client) {
  return std::make_unique<LockModule>(context, client);
}

}  // namespace aspen::coord
