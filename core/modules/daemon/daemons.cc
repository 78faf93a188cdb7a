#include "core/modules/daemon/daemons.h"

#include "core/base/codes.h"
#include "core/base/loss.h"
#include "core/module/disk.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/daemon/control.h"
#include "core/modules/daemon/daemon_gauges.h"
#include "core/modules/daemon/followed_log.h"
#include "core/modules/daemon/placement/drainer.h"
#include "core/modules/daemon/placement/placer.h"
#include "core/modules/daemon/sender.h"
#include "core/modules/daemon/server.h"
#include "core/modules/daemon/signing/notary.h"
#include "core/modules/daemon/signing/verifier.h"
#include "core/modules/daemon/snapshots.h"

namespace aspen::daemon {
namespace {

class DaemonModule final : public Daemons, public module::Inspected {
 public:
  DaemonModule(const module::Context& context, mesh::Mesh& mesh, channel::Channels& channels,
               blob::Blobs& blobs, eventlog::EventLogs& logs, const module::Authors& authors)
      : blobs_(blobs),
        services_{context,
                  mesh,
                  channels,
                  logs,
                  authors,
                  Links(context.executor, context.peers, mesh),
                  TaskSet(context.background)} {
    mesh.listen([this](const mesh::Change& change) {
      if (!change.peer.live()) services_.links.drop(change.peer.id());
      const mesh::State state = change.peer.state;
      if (state == mesh::State::suspect || state == mesh::State::failed) host_.on_suspected(change.peer.id());
    });
  }

  std::vector<net::Subprotocol> subprotocols() override {
    net::Subprotocol protocol;
    protocol.id = module::kDaemon;
    protocol.version_max = kProgressVersion;
    protocol.on_stream = [this](net::Stream& stream) {
      services_.links.accept(stream, std::bind_front(&Server::handle, &server_));
    };
    return {protocol};
  }

  rt::Task<Result<>> stop(rt::Cx& cx) override {
    services_.tasks.cancel();
    return host_.close(cx);
  }

  void list_activities(module::Activities& into) override { host_.list_handlers(into); }

  module::Counters status() const override {
    module::Counters counters = host_.status();
    counters["senders"] = services_.senders.size();
    const Totals& totals = services_.totals;
    totals.events.report(counters, "events_total", "kind");
    for (const auto& [name, phase] : totals.migrating)
      counters[module::series("migrating", "daemon", name)] = std::to_underlying(phase);
    counters["event_failures_total"] = totals.event_failures;
    counters["events_refused_total"] = totals.events_refused;
    counters["outputs_total"] = totals.outputs;
    counters["outputs_dropped_total"] = totals.outputs_dropped;
    counters["quarantined_total"] = totals.quarantined;
    counters["checkpoints_total"] = totals.checkpoints;
    counters["snapshot_failures_total"] = totals.snapshot_failures;
    counters["migrations_total"] = totals.migrations;
    counters["migration_failures_total"] = totals.migration_failures;
    return counters;
  }

  rt::Task<module::Counters> measure(rt::Cx& cx, DurationNs patience) override {
    if (!services_.node.disk->has_home() && host_.status().at("kinds") == 0) co_return module::Counters();
    co_return co_await gauges_.read(cx, patience);
  }

  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override {
    DaemonProblems found;
    std::optional<Result<>> listed;
    if (patience > 0) listed = co_await list_problems(cx, *this, patience, found);
    co_return std::vector{found.diagnosis(listed)};
  }

  rt::Task<Result<uint64_t>> register_host(rt::Cx& cx, std::string kind, KindOptions options) override {
    ASPEN_CO_CHECK(module::check_name("daemon kind", kind));
    ASPEN_CO_CHECK(check_kind_names(options.names));
    if (options.compatible.size() > kCompatibleVersionsMax)
      co_return aspen::fail(Code::LIMIT_EXCEEDED, "`compatible` has {} versions; at most {}",
                            options.compatible.size(), kCompatibleVersionsMax);
    ASPEN_CO_CHECK(membership().require_some(crypto::Permission::daemon));
    const std::vector<Bytes> prefixes = membership().prefixes(crypto::Permission::daemon);
    if (options.is_signed)
      ASPEN_CO_CHECK(
          co_await services_.storage(crypto::lowest_name(prefixes.at(0))).check_stores_certificates(cx));
    if (std::ranges::any_of(prefixes, [](const Bytes& one) { return one.ends_with(crypto::kExactMark); })) {
      ASPEN_CO_TRY(const bool is_known,
                   co_await services_.node.store->has_version(cx, kv::kClusterVersionDescendants));
      if (!is_known)
        co_return aspen::fail(Code::UNSUPPORTED,
                              "a host whose ticket has an exact name needs cluster version {}; finish the "
                              "upgrade, or use a prefix",
                              kv::kClusterVersionDescendants);
    }
    ASPEN_CO_CHECK(co_await services_.drainer->wait_retired(cx, kind));
    if (options.version == 0 && options.pool.empty()) {
      report_loss(
          "the daemon kind {:?} has no version, so changed code can rewrite answered events after a crash; "
          "register it with a version",
          kind);
    }
    ASPEN_CO_TRY(const uint64_t registration, host_.add_kind(kind, std::move(options)));
    Result<> announced = co_await services_.mesh.sync(cx);
    if (announced) co_return registration;
    host_.remove_kind(registration);
    co_return forward_error(std::move(announced));
  }

  rt::Task<Result<std::vector<Work>>> next_work(rt::Cx& cx, uint64_t registration) override {
    const std::shared_ptr<WorkQueue> queue = host_.queue(registration);
    if (!queue) co_return std::vector<Work>();
    co_return co_await queue->next(cx);
  }

  void answer(uint64_t registration, uint64_t work, Bytes data) override {
    if (const auto queue = host_.queue(registration)) queue->answer(work, std::move(data));
  }

  void fail(uint64_t registration, uint64_t work, std::string message) override {
    if (const auto queue = host_.queue(registration)) {
      queue->answer(work, std::unexpected(Error(code::REMOTE_ERROR, message.substr(0, kReasonBytesMax))));
    }
  }

  void emit(uint64_t registration, uint64_t work, EffectKind kind, std::string name, Bytes data,
            DurationNs delay, DurationNs period) override {
    if (const auto queue = host_.queue(registration))
      queue->emit(work, {kind, std::move(name), std::move(data), delay, period});
  }

  rt::Task<Result<>> write_state(rt::Cx& cx, uint64_t registration, uint64_t work, Bytes part) override {
    ASPEN_CO_CHECK(co_await transfer(cx, registration, work, WorkKind::snapshot, std::move(part)));
    co_return Result<>();
  }

  rt::Task<Result<Bytes>> read_state(rt::Cx& cx, uint64_t registration, uint64_t work) override {
    return transfer(cx, registration, work, WorkKind::restore, {});
  }

  void unregister(uint64_t registration) override { host_.remove_kind(registration); }
  void retire(uint64_t registration) override { services_.drainer->retire(registration); }
  Services& services() override { return services_; }
  Host& host() override { return host_; }

  rt::Task<Result<Info>> spawn_with(rt::Cx& cx, std::string kind, std::string name,
                                    SpawnOptions options) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    const Record record{.kind = kind, .settings = options.settings, .policy = options.policy};
    if (!options.snapshot.empty()) {
      if (!options.parent.empty())
        co_return aspen::fail(Code::INVALID_ARGUMENT, "give a snapshot or a parent, not both");
      co_return co_await spawn_from(cx, services_, name, record, options.on, std::move(options.snapshot),
                                    options.wait);
    }
    if (options.parent.empty())
      co_return co_await Control(services_, name).spawn(cx, record, options.on, options.wait);
    ASPEN_CO_TRY(Snapshot parent, co_await save_snapshot(cx, services_, options.parent, 0));
    co_return co_await spawn_from(cx, services_, name, record, options.on, std::move(parent), options.wait);
  }

  rt::Task<Result<Info>> info(rt::Cx& cx, std::string name, uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon_or_admin(membership(), name));
    ASPEN_CO_TRY(const Stored stored, co_await services_.storage(name, life).find(cx));
    co_return co_await describe_fully(cx, name, stored);
  }

  rt::Task<Result<std::vector<Info>>> list(rt::Cx& cx, std::string after) override {
    ASPEN_CO_TRY(const std::vector<Bytes> prefixes, listable_prefixes(membership()));
    std::vector<Info> infos;
    while (infos.empty()) {
      ASPEN_CO_TRY(const Listing page, co_await list_stored(cx, *services_.node.store, prefixes, after));
      if (page.empty()) break;
      for (const auto& [name, stored] : page) {
        if (!stored.exists()) continue;
        ASPEN_CO_TRY(infos.emplace_back(), co_await describe_fully(cx, name, stored));
      }
      after = page.rbegin()->first;
    }
    co_return infos;
  }

  module::Ordered<Bytes> call_with(std::string name, Bytes data, EventOptions options) override {
    return submit(name, std::move(data), true, std::move(options));
  }

  module::Ordered<> send_with(std::string name, Bytes data, EventOptions options) override {
    return [sent = submit(name, std::move(data), false, std::move(options))](
               rt::Cx& cx) mutable -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await sent(cx));
      co_return Result<>();
    };
  }

  rt::Task<Result<>> subscribe(rt::Cx& cx, std::string name, std::string pattern, uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await Control(services_, name, life).subscribe(cx, std::move(pattern));
  }

  rt::Task<Result<>> follow(rt::Cx& cx, std::string name, std::string log_name, uint64_t start,
                            uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await Control(services_, name, life).follow(cx, std::move(log_name), start);
  }

  rt::Task<Result<Migrated>> migrate(rt::Cx& cx, std::string name, std::optional<NodeId> to,
                                     uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    Control control(services_, name, life);
    ASPEN_CO_TRY(const Migrated moved, co_await control.migrate(cx, to));
    if (to) co_await control.pin(cx, *to);
    co_return moved;
  }

  rt::Task<Result<>> stop_daemon(rt::Cx& cx, std::string name, uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon_or_admin(membership(), name));
    co_return co_await Control(services_, name, life).stop(cx);
  }

  rt::Task<Result<Statistics>> statistics(rt::Cx& cx, std::string name, uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await Control(services_, name, life).inspect(cx);
  }

  rt::Task<Result<SavedSnapshot>> snapshot(rt::Cx& cx, std::string name, uint64_t life) override {
    ASPEN_CO_TRY(const Snapshot saved, co_await save_snapshot(cx, services_, std::move(name), life));
    co_return SavedSnapshot{codec::encode(saved), saved.checkpoint.position, saved.checkpoint.state_bytes};
  }

  rt::Task<Result<Bytes>> read_snapshot(rt::Cx& cx, Bytes id, uint64_t offset) override {
    const Result<Snapshot> saved = codec::decode<Snapshot>(id, "snapshot id");
    if (!saved) co_return aspen::fail(Code::INVALID_ARGUMENT, "{}", saved.error().message);
    ASPEN_CO_CHECK(check_daemon(membership(), saved->name));
    co_return co_await services_.storage(saved->name)
        .read_state(cx, saved->checkpoint, saved->revision, offset);
  }

  rt::Task<Result<SnapshotBlob>> snapshot_to_blob(rt::Cx& cx, std::string name, uint32_t replicas,
                                                  std::string pin, DurationNs ttl, std::string code,
                                                  uint64_t life) override {
    blob::PutOptions options{
        .replicas = replicas, .pin = std::move(pin), .ttl = ttl, .code = std::move(code)};
    ASPEN_CO_TRY(const uint64_t writer, co_await blobs_.create(cx, std::move(options)));
    const auto close = [writer](blob::Blobs* blobs) { blobs->close_writer(writer); };
    const std::unique_ptr<blob::Blobs, decltype(close)> closing(&blobs_, close);
    ASPEN_CO_TRY(const Snapshot saved, co_await save_snapshot(cx, services_, name, life));
    Storage storage = services_.storage(name);
    for (uint64_t offset = 0; offset < saved.checkpoint.state_bytes;) {
      ASPEN_CO_TRY(Bytes part, co_await storage.read_state(cx, saved.checkpoint, saved.revision, offset));
      offset += part.size();
      auto write = blobs_.write(writer, std::move(part));
      ASPEN_CO_CHECK(co_await write(cx));
    }
    auto finish = blobs_.finish(writer);
    ASPEN_CO_TRY(const blob::Info stored, co_await finish(cx));
    co_return SnapshotBlob{stored.digest, saved.checkpoint.position, stored.size};
  }

  rt::Task<Result<std::vector<QuarantinedEvent>>> quarantined(rt::Cx& cx, std::string name, uint64_t after,
                                                              uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await services_.storage(name, life).read_quarantine(cx, after);
  }

  rt::Task<Result<>> discard(rt::Cx& cx, std::string name, uint64_t id, uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await services_.storage(name, life).discard(cx, id);
  }

  rt::Task<Result<>> retry(rt::Cx& cx, std::string name, uint64_t id, uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    co_return co_await Control(services_, name, life).retry(cx, id);
  }

  module::Ordered<std::vector<CausalLink>> verify(std::vector<Bytes> causes,
                                                  std::vector<Bytes> data) override {
    return module::ready(verify_chain(causes, data));
  }

  rt::Task<Result<Bytes>> certificate(rt::Cx& cx, std::string name, uint64_t life) override {
    ASPEN_CO_CHECK(check_daemon(membership(), name));
    ASPEN_CO_TRY(const Certificate made, co_await Control(services_, name, life).certificate(cx));
    co_return codec::encode(made);
  }

  rt::Task<Result<std::vector<SignedLink>>> verify_history(rt::Cx& cx, std::vector<std::string> networks,
                                                           std::vector<Bytes> certificates,
                                                           std::vector<Bytes> causes, std::vector<Bytes> data,
                                                           bool partial) override {
    return verify_signed(cx, std::move(networks), std::move(certificates), std::move(causes), std::move(data),
                         partial);
  }

  rt::Task<Result<std::vector<module::Belonging>>> made_by(rt::Cx& cx, std::string ticket_id,
                                                           size_t count_max) override {
    ASPEN_CO_TRY(const std::vector<Bytes> prefixes, listable_prefixes(membership()));
    std::vector<module::Belonging> found;
    for (std::string after; found.size() < count_max;) {
      ASPEN_CO_TRY(const Listing page, co_await list_stored(cx, *services_.node.store, prefixes, after));
      if (page.empty()) break;
      for (const auto& [name, stored] : page) {
        for (const auto& [pattern, authority] : stored.authorities) {
          if (!stored.exists() || !authority.depends_on(ticket_id) || found.size() == count_max) continue;
          found.push_back(pattern.empty()
                              ? module::Belonging{"daemon", name, "kept without timers and outputs"}
                              : module::Belonging{"subscription",
                                                  fmt::format("{} of {}", subscription_name(pattern), name),
                                                  "stopped"});
        }
      }
      after = page.rbegin()->first;
    }
    co_return found;
  }

 private:
  const crypto::Membership& membership() const { return services_.node.identity.membership; }

  // Also says if no host is left, an author was revoked, or the quarantine is not empty.
  rt::Task<Result<Info>> describe_fully(rt::Cx& cx, const std::string& name, const Stored& stored) {
    Info info = describe(name, stored);
    info.identity = identity_of(services_, name, stored);
    if (!stored.owner && is_alive(stored) && !stored.record.policy.is_job() && info.problem.empty()) {
      ASPEN_CO_CHECK(co_await services_.mesh.enter(cx));
      const auto hosts = services_.mesh.providers(mesh::OfferKind::daemon_kind, info.kind);
      const auto signs = [&](const mesh::Peer* host) {
        return offer_of(*host, info.kind).is_signed.has_value();
      };
      if (hosts.empty() || (stored.record.policy.is_signed() && std::ranges::none_of(hosts, signs)))
        info.problem = fmt::format("{} cannot start: {}", label(name), why_unhosted(stored));
      ASPEN_CO_TRY(const std::string conflict,
                   co_await services_.placer->version_conflict(cx, name, stored.record));
      if (!conflict.empty()) info.problem = fmt::format("{} waits: {}", label(name), conflict);
    }
    if (!stored.owner && info.problem.empty()) {
      ASPEN_CO_TRY(const auto outbox, co_await services_.storage(name).find_outbox(cx, stored.record));
      if (outbox) ASPEN_CO_CHECK(co_await services_.mesh.enter(cx));
      info.needs_courier = outbox && services_.placer->providers(stored.record).empty();
      if (info.needs_courier)
        info.problem =
            fmt::format("{} has exited, and its last outputs wait for a host of its kind", label(name));
    }
    for (const auto& [pattern, authority] : stored.authorities) {
      if (!info.problem.empty() || !authority.is_revoked(services_.authors)) continue;
      info.revoked = true;
      info.problem =
          pattern.empty()
              ? fmt::format(
                    "the timers and outputs of {} have stopped, because the ticket that spawned it was "
                    "revoked",
                    label(name))
              : fmt::format(
                    "the subscription of {} to {:?} has stopped, because the ticket that made it was revoked",
                    label(name), subscription_name(pattern));
      info.problem += "; resume the daemon with another ticket, or stop it";
    }
    if (stored.record.quarantined == 0) co_return info;
    ASPEN_CO_TRY(const size_t kept, co_await services_.storage(name).count_quarantined(cx));
    if (kept == 0) co_return info;
    info.quarantines = info.problem.empty();
    info.problem += fmt::format("{}{} has {}{} in its quarantine; retry or discard {}",
                                info.quarantines ? "" : "; also, ", label(name),
                                kept == kQuarantineEventsMax ? "at least " : "",
                                kept == 1 ? "1 event or output" : fmt::format("{} events or outputs", kept),
                                kept == 1 ? "it" : "them");
    co_return info;
  }

  module::Ordered<Bytes> submit(const std::string& name, Bytes data, bool wants_reply, EventOptions options) {
    const bool needs_headers = !options.headers.empty() && !options.headers_optional;
    module::Ordered<Bytes> sent = services_.senders.submit(
        name, std::move(data), wants_reply,
        {.headers = std::move(options.headers), .needs_headers = needs_headers, .life = options.life});
    const std::string& replayer = options.replayer;
    const std::shared_ptr<Instance> caller = replayer.empty() ? nullptr : host_.find(replayer);
    if (!caller || caller->stage() != Instance::Stage::acquired) return sent;
    return [sent = std::move(sent), caller, name](rt::Cx& cx) mutable -> rt::Task<Result<Bytes>> {
      Result<Bytes> reply = aspen::fail(Code::OVERLOADED, "the node runs too many tasks");
      const auto wait = [&](rt::Cx& task) -> rt::Task<Result<>> {
        reply = co_await sent(task);
        co_return Result<>();
      };
      const Result<> first =
          co_await first_of(cx, wait, [&](rt::Cx& task) { return caller->watch_replay_call(task, name); });
      if (!reply && !first && !cx.cancelled())
        reply = std::unexpected(Error(first.error().code, reply.error().applied, first.error().message));
      co_return reply;
    };
  }

  rt::Task<Result<Bytes>> transfer(rt::Cx& cx, uint64_t registration, uint64_t work, WorkKind kind,
                                   Bytes part) {
    const std::shared_ptr<WorkQueue> queue = host_.queue(registration);
    if (!queue) co_return aspen::fail(Code::NOT_FOUND, "this node no longer hosts the daemon's kind");
    co_return co_await queue->transfer(cx, work, kind, std::move(part));
  }

  blob::Blobs& blobs_;
  Services services_;
  Host host_{services_};
  Server server_{services_, host_};
  DaemonGauges gauges_{services_.node.background, *this};
};

}  // namespace

std::unique_ptr<Daemons> Daemons::make(const module::Context& context, mesh::Mesh& mesh,
                                       channel::Channels& channels, blob::Blobs& blobs,
                                       eventlog::EventLogs& logs, const module::Authors& authors) {
  return std::make_unique<DaemonModule>(context, mesh, channels, blobs, logs, authors);
}

Result<> check_kind_names(const std::vector<std::string>& names) {
  if (names.size() > kKindNamesMax)
    return aspen::fail(Code::LIMIT_EXCEEDED, "`names` has {} prefixes; at most {}", names.size(),
                       kKindNamesMax);
  for (const std::string& prefix : names) ASPEN_CHECK(module::check_name("a prefix in `names`", prefix));
  return {};
}

}  // namespace aspen::daemon
