#include "core/modules/daemon/actors/actors.h"

#include "core/base/defaults_gen.h"
#include "core/module/disk.h"
#include "core/module/wiring.h"
#include "core/modules/daemon/actors/actor_edits.h"
#include "core/modules/daemon/actors/actor_host.h"
#include "core/modules/daemon/actors/actor_problems.h"
#include "core/modules/daemon/actors/dead_letters.h"

namespace aspen::daemon {
namespace {

class ActorModule final : public Actors, public module::Inspected {
 public:
  ActorModule(Services& daemons, module::Host& node) : daemons_(daemons), node_(node) {
    services_.stores = [&node]() -> ActorStores& { return node.modules().get<ActorStores>(); };
    services_.stray_calls = node.options().defaults.value(defaults::kStrayCalls);
    services_.keeps_stopped =
        node.options().defaults.value(defaults::kStoppedEffects) == std::string_view("keep");
    daemons_.serve_actor = std::bind_front(&ActorHost::handle, &host_);
    daemons_.hand_over_actors = [this](rt::Cx& cx) { return host_.hand_over(cx); };
    daemons_.mesh.listen([this](const mesh::Change& change) {
      if (change.peer.state == mesh::State::suspect) services_.caller.on_suspected(change.peer.id());
    });
  }

  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    host_.close();
    co_return Result<>();
  }

  module::Counters status() const override { return host_.status(); }

  rt::Task<module::Counters> measure(rt::Cx& cx, DurationNs patience) override {
    if (node_.replica() == nullptr || patience <= 0 || cx.now() < measure_at_) co_return gauges_;
    measure_at_ = cx.after(kActorGaugePeriod);
    const auto count = [this](rt::Cx& task) { return count_actor_problems(task, daemons_, gauges_); };
    std::ignore = co_await within(cx, patience, count);
    co_return gauges_;
  }

  ActorCaller& actor_caller() override { return services_.caller; }

  void list_activities(module::Activities& into) override {
    for (const auto& [work, actor] : services_.running) into.push_back(actor->handler_of(work));
    services_.abandoned.list(into);
  }

  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override {
    module::Diagnosis found{"actors", ""};
    const auto search = [&](rt::Cx& task) { return find_actor_problems(task, daemons_, found.problems); };
    if (patience > 0) std::ignore = co_await within(cx, patience, search);
    co_return std::vector<module::Diagnosis>(found.problems.empty() ? 0 : 1, found);
  }

  rt::Task<Result<uint64_t>> register_kind(rt::Cx& cx, std::string kind, ActorKindOptions options) override {
    ASPEN_CO_CHECK(check_actor(kind, "x"));
    ASPEN_CO_CHECK(check_daemon(membership(), kind + '/'));
    if (options.retry_for < 0 || options.retry_for > kTimerDelayMax)
      co_return aspen::fail(Code::INVALID_ARGUMENT, "the time for retries must be between 0 and 10 years");
    if (options.idle_expiry != 0) {
      if (options.idle_expiry < kActorExpiryMin || options.idle_expiry > kTimerDelayMax)
        co_return aspen::fail(Code::INVALID_ARGUMENT, "the idle expiry must be between 1 s and 10 years");
      ASPEN_CO_CHECK(co_await require_claims(cx, kind + '/', "an idle expiry"));
    }
    ASPEN_CO_TRY(const bool has_claims, co_await services_.learn_claims(cx, kind + '/'));
    if (!has_claims && !daemons_.stores_headers) {
      // Actors came with the same cluster version as headers, and older members do not know their areas.
      Storage probe = daemons_.storage(kind + '/');
      const Result<> stores = co_await probe.check_stores_headers(cx);
      if (!stores && !module::is_disk_full(stores.error())) co_return std::unexpected(stores.error());
      daemons_.stores_headers = daemons_.stores_headers || stores.has_value();
    }
    ASPEN_CO_TRY(const uint64_t registration, host_.add_kind(kind, std::move(options)));
    Result<> announced = co_await daemons_.mesh.sync(cx);
    if (announced) co_return registration;
    host_.retire(registration);
    co_return forward_error(std::move(announced));
  }

  rt::Task<Result<std::vector<ActorWork>>> next_work(rt::Cx& cx, uint64_t registration) override {
    const std::shared_ptr<ActorKind> kind = host_.kind(registration);
    std::vector<ActorWork> items;
    if (!kind) co_return items;
    kind->pace.note_request(cx.now());
    size_t bytes = 0;
    for (bool more = true;
         more && !kind->tasks.cancelled() && items.size() < kWorkBatchItems && bytes < kBatchBytes;) {
      if (kind->ready.empty()) {
        if (!items.empty()) break;
        ASPEN_CO_CHECK(co_await kind->changed.wait(cx));
        continue;
      }
      std::vector<ActorWork> batch = kind->ready.pop(cx.now());
      const auto found = services_.running.find(batch.front().id);
      const std::shared_ptr<Activation> actor = found != services_.running.end() ? found->second : nullptr;
      if (!actor || actor->drop_expired_batch()) continue;
      const TimeNs deadline = actor->batch_deadline();
      for (ActorWork& work : batch) {
        more = kind->pace.give(cx.now(), deadline);
        bytes += work.params.size() + work.state.size();
        items.push_back(std::move(work));
      }
    }
    co_return items;
  }

  void answer(uint64_t registration, uint64_t work, Bytes reply, Bytes state) override {
    if (const std::shared_ptr<Activation> actor = end_work(registration, work))
      actor->answer(work, std::move(reply), std::move(state));
  }

  void fail(uint64_t registration, uint64_t work, std::string message) override {
    size_t size = std::min(message.size(), kReasonBytesMax - (4 * module::kNameBytesMax));
    while (size > 0 && size < message.size() && (static_cast<uint8_t>(message[size]) & 0xc0U) == 0x80U)
      --size;
    if (const std::shared_ptr<Activation> actor = end_work(registration, work))
      actor->raise(work, message.substr(0, size));
  }

  void emit(uint64_t /*registration*/, uint64_t work, ActorEffect effect, std::string target, std::string id,
            std::string method, Bytes data, DurationNs delay, DurationNs period) override {
    const auto found = services_.running.find(work);
    if (found == services_.running.end()) return;
    const bool tells = effect == ActorEffect::tell;
    const bool sets = effect == ActorEffect::set_timer;
    if (sets && target.empty()) target = method;
    found->second->emit(work, {effect, std::move(target), tells ? std::move(id) : std::string(),
                               tells || sets ? std::move(method) : std::string(), std::move(data),
                               sets ? delay : 0, sets ? period : 0});
  }

  void retire(uint64_t registration) override { host_.retire(registration); }

  rt::Task<Result<Bytes>> call(rt::Cx& cx, std::string kind, std::string id, std::string method,
                               Bytes arguments, ActorCallOptions options) override {
    const ActorName actor = ActorName::of(kind, id);
    ASPEN_CO_CHECK(check_call(actor, id, method, arguments));
    ASPEN_CO_CHECK(module::check_headers(options.headers));
    ActorCall request{.kind = std::move(kind),
                      .method = std::move(method),
                      .arguments = std::move(arguments),
                      .headers = std::move(options.headers)};
    if (const size_t size = options.idempotency_key.size(); size > kActorKeyBytesMax) {
      co_return aspen::fail(Code::LIMIT_EXCEEDED, "the idempotency key is {} bytes; at most {}", size,
                            kActorKeyBytesMax);
    } else if (size > 0) {
      ASPEN_CO_CHECK(co_await require_claims(cx, actor.name, "an idempotency key"));
      request.claim.emplace(ActorClaim::Kind::key, std::move(options.idempotency_key));
    }
    const auto found = services_.running.find(options.caller);
    if (found == services_.running.end())
      co_return co_await services_.caller.call(cx, actor, std::move(request));
    request.chain = found->second->chain(options.caller);
    co_return co_await call_nested(cx, found->second, actor, std::move(request));
  }

  Result<> check(const module::RecordedCall& call) const override {
    return check_call(ActorName::of(call.kind, call.id), call.id, call.method, call.arguments);
  }

  rt::Task<Result<module::CallRecord>> call_once(rt::Cx& cx, module::RecordedCall call) override {
    return services_.caller.call_once(cx, std::move(call));
  }

  rt::Task<Result<ActorInfo>> info(rt::Cx& cx, std::string kind, std::string id) override {
    const ActorName actor = ActorName::of(kind, id);
    ASPEN_CO_CHECK(check_actor(kind, id));
    ASPEN_CO_CHECK(check_daemon_or_admin(membership(), actor.name));
    ASPEN_CO_CHECK(co_await daemons_.mesh.sync(cx));
    ASPEN_CO_TRY(StoredActor stored, co_await read_actor_row(cx, *daemons_.node.store, actor));
    if (!stored.row.state)
      co_return aspen::fail(Code::NOT_FOUND, "{} does not exist; its first call creates it",
                            actor_label(actor.name));
    ActorInfo described = describe_actor(actor.name, stored.row);
    if (check_daemon(membership(), actor.name)) described.state = std::move(*stored.row.state);
    co_return described;
  }

  rt::Task<Result<>> remove(rt::Cx& cx, std::string kind, std::string id, uint64_t caller) override {
    const ActorName actor = ActorName::of(kind, id);
    ASPEN_CO_CHECK(check_actor(kind, id));
    ASPEN_CO_CHECK(check_daemon_or_admin(membership(), actor.name));
    if (const auto found = services_.running.find(caller);
        found != services_.running.end() &&
        std::ranges::count(found->second->chain(caller), actor.name) > 0) {
      co_return aspen::fail(Code::INVALID_ARGUMENT,
                            "{} cannot be deleted by its own call, which would then run again; tell another "
                            "actor to delete it, or give the kind an idle expiry",
                            actor_label(actor.name));
    }
    ASPEN_CO_TRY(const bool has_claims, co_await services_.learn_claims(cx, actor.name));
    ASPEN_CO_CHECK(co_await erase_actor(cx, daemons_, actor, has_claims));
    // Otherwise the next method would run on the old state, be fenced, and run again.
    std::ignore = co_await services_.caller.query(cx, actor, true);
    co_return Result<>();
  }

  rt::Task<Result<>> set_state(rt::Cx& cx, std::string kind, std::string id, Bytes state,
                               ActorStateOptions options) override {
    const ActorName actor = ActorName::of(kind, id);
    ASPEN_CO_CHECK(check_actor(kind, id));
    ASPEN_CO_CHECK(check_daemon(membership(), actor.name));
    if (state.size() > kActorStateBytesMax) {
      co_return aspen::fail(Code::LIMIT_EXCEEDED, "the state for {} is {} bytes; at most {}",
                            actor_label(actor.name), state.size(), kActorStateBytesMax);
    }
    ASPEN_CO_CHECK(co_await replace_actor_state(cx, daemons_, actor, std::move(state), options));
    std::ignore = co_await services_.caller.query(cx, actor, true);
    co_return Result<>();
  }

  rt::Task<Result<std::vector<ActorDeadLetter>>> dead_letters(rt::Cx& cx, std::string after,
                                                              std::string kind) override {
    return list_dead_letters(cx, daemons_, std::move(after), std::move(kind));
  }

  rt::Task<Result<>> retry(rt::Cx& cx, std::string letter) override {
    return retry_dead_letter(cx, daemons_, services_.caller, std::move(letter));
  }

  rt::Task<Result<>> discard(rt::Cx& cx, std::string letter) override {
    return discard_dead_letter(cx, daemons_, std::move(letter));
  }

  rt::Task<Result<std::vector<ActorInfo>>> list(rt::Cx& cx, std::string after, std::string kind) override {
    const Bytes first = module::system_key(module::Area::actor, after + '\1');
    ASPEN_CO_TRY(const auto spans, listed_spans(membership(), module::Area::actor, kind, first));
    ASPEN_CO_CHECK(co_await daemons_.mesh.enter(cx));
    std::vector<ActorInfo> infos;
    for (const module::Span& span : spans) {
      kv::RangeRequest range{span.start, span.end, kPageRows};
      while (infos.empty() && range.start < range.end) {
        ASPEN_CO_TRY(const kv::RangeReply page, co_await daemons_.node.store->range(cx, range));
        range.start = page.more ? page.continuation : range.end;
        for (const kv::KeyRecord& entry : page.entries) {
          // An unreadable row must not hide the others; using it by name reports the error.
          const std::string name = entry.key.substr(1);
          const Result<StoredActor> stored = parse_actor(name, entry.record);
          if (stored && stored->row.state && name.starts_with(stored->row.kind + '/') &&
              (kind.empty() || stored->row.kind == kind) && module::check_name("actor name", name))
            infos.push_back(describe_actor(name, stored->row));
        }
      }
    }
    co_return infos;
  }

  rt::Task<Result<std::vector<module::Belonging>>> made_by(rt::Cx& cx, std::string ticket_id,
                                                           size_t count_max) override {
    std::vector<module::Belonging> found;
    const Bytes area = module::system_key(module::Area::actor_alarm, {});
    kv::RangeRequest range{.start = area, .end = prefix_end(area), .limit = kPageRows, .keys_only = true};
    while (found.size() < count_max && range.start < range.end) {
      const Result<kv::RangeReply> page = co_await daemons_.node.store->range(cx, range);
      if (!page && page.error().code == Code::PERMISSION_DENIED) break;  // the leader knows no actors
      if (!page) co_return std::unexpected(page.error());
      range.start = page->more ? page->continuation : range.end;
      for (const kv::KeyRecord& entry : page->entries) {
        const std::optional<ActorAlarm> alarm = parse_actor_alarm(entry.key);
        if (!alarm) continue;
        const Bytes key = module::system_key(module::Area::actor, alarm->name);
        ASPEN_CO_TRY(const kv::GetReply got, co_await daemons_.node.store->get(cx, {key}));
        const StoredActor stored =
            parse_actor(alarm->name, got.record.value_or(kv::Record{})).value_or(StoredActor{});
        for (const ActorMessage& timer : stored.row.timers) {
          if (Authority{timer.authors}.depends_on(ticket_id) && found.size() < count_max)
            found.push_back({"actor timer", fmt::format("{} of {}", timer.target, alarm->name), fate()});
        }
        for (const ActorMessage& output : stored.row.outputs) {
          if (Authority{output.authors}.depends_on(ticket_id) && found.size() < count_max)
            found.push_back(
                {"actor output", fmt::format("{} to {}", alarm->name, output.destination()), fate()});
        }
      }
    }
    co_return found;
  }

 private:
  // Null if the work has timed out, or its registration has closed.
  std::shared_ptr<Activation> end_work(uint64_t registration, uint64_t work) {
    if (auto entry = services_.running.extract(work)) return std::move(entry.mapped());
    services_.abandoned.answered(work);
    if (const std::shared_ptr<ActorKind> kind = host_.kind(registration)) kind->overdue.erase(work);
    return nullptr;
  }

  rt::Task<Result<>> require_claims(rt::Cx& cx, std::string name, const char* what) {
    ASPEN_CO_TRY(const bool has_claims, co_await services_.learn_claims(cx, std::move(name)));
    if (has_claims) co_return Result<>();
    co_return aspen::fail(Code::UNSUPPORTED, "{} needs cluster version {}; upgrade all members", what,
                          kv::kClusterVersionOrderedRuns);
  }

  Result<> check_call(const ActorName& actor, const std::string& id, const std::string& method,
                      BytesView arguments) const {
    ASPEN_CHECK(check_actor(actor.kind, id));
    ASPEN_CHECK(check_daemon(membership(), actor.name));
    ASPEN_CHECK(module::check_name("method", method));
    if (arguments.size() <= kActorDataBytesMax) return {};
    return aspen::fail(Code::LIMIT_EXCEEDED, "the arguments for {} are {} bytes; at most {}",
                       actor_label(actor.name), arguments.size(), kActorDataBytesMax);
  }

  const crypto::Membership& membership() const { return daemons_.node.identity.membership; }

  ActorInfo describe_actor(const std::string& name, const ActorRow& row) const {
    ActorInfo info{.name = name,
                   .kind = row.kind,
                   .id = name.substr(row.kind.size() + 1),
                   .host = place_actor(daemons_.mesh, {row.kind, name}),
                   .version = row.version,
                   .state_bytes = row.state ? row.state->size() : 0,
                   .outputs_pending = row.outputs.size()};
    for (const ActorMessage& timer : row.timers) info.timers.push_back(timer.target);
    return info;
  }

  rt::Task<Result<Bytes>> call_nested(rt::Cx& cx, std::shared_ptr<Activation> waiter, ActorName callee,
                                      ActorCall request) {
    if (const auto first = std::ranges::find(request.chain, callee.name); first != request.chain.end()) {
      std::vector<std::string> cycle(first, request.chain.end());
      cycle.push_back(callee.name);
      co_return std::unexpected(actor_cycle_error(cycle, Applied::NO));
    }
    if (request.chain.size() > kActorChainMax) {
      co_return aspen::fail(Code::LIMIT_EXCEEDED, "calls of actors can nest {} deep; use `tell` to reach {}",
                            kActorChainMax, actor_label(callee.name));
    }
    const auto entry = waiter->waits.insert(callee);
    Result<Bytes> reply = aspen::fail(Code::OVERLOADED, "the node runs too many tasks");
    const auto wait = [&](rt::Cx& task) -> rt::Task<Result<>> {
      reply = co_await services_.caller.call(task, callee, std::move(request));
      co_return Result<>();
    };
    const auto watch = [&](rt::Cx& task) {
      return services_.caller.watch_for_cycle(task, waiter->actor().name, callee);
    };
    const Result<> first = co_await first_of(cx, wait, watch);
    waiter->waits.erase(entry);
    if (!reply && !first && first.error().code == Code::INVALID_ARGUMENT)
      reply = std::unexpected(first.error());
    co_return reply;
  }

  // Of a revoked ticket's timers and outputs.
  const char* fate() const { return services_.keeps_stopped ? "stopped" : "dropped"; }

  Services& daemons_;
  module::Host& node_;
  module::Counters gauges_;
  TimeNs measure_at_ = 0;
  ActorServices services_{daemons_};
  ActorHost host_{services_};
};

}  // namespace

std::unique_ptr<Actors> Actors::make(Daemons& daemons, module::Host& node) {
  return std::make_unique<ActorModule>(daemons.services(), node);
}

}  // namespace aspen::daemon
