#include "core/modules/restore/restores.h"

#include <fmt/chrono.h>

#include <nlohmann/json.hpp>

#include "core/backup/new_history.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/base/printable.h"
#include "core/kv_service/replica.h"
#include "core/kv_service/router.h"
#include "core/module/ask.h"
#include "core/module/peer_table.h"
#include "core/modules/restore/founding.h"
#include "core/modules/restore/object_restore.h"
#include "core/rt/backoff.h"

namespace aspen::restore {
namespace {

constexpr DurationNs kMembersPeriod = 200 * kMillisecond;
constexpr DurationNs kRosterTime = 2 * kSecond;
constexpr DurationNs kNamingTime = 5 * kSecond;
constexpr DurationNs kJoinTime = 5 * kSecond;      // from a member's admission to its first answer
constexpr DurationNs kFounderTime = 10 * kSecond;  // after which another member takes its restore over
constexpr const char* kStartAgain = "to start again, stop all members and empty their directories";

Result<> check_founder(const crypto::Membership& who, BytesView /*value*/) {
  return who.is_member() ? Result<>() : fail(Code::PERMISSION_DENIED, "a restore needs a member's ticket");
}

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::restore,
     .read = module::kOnlyAdmin,
     .write = module::kOnlyAdmin,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .authorize_value = check_founder,
     .version_of = [](const kv::Op&) { return kv::kClusterVersionRestores; }},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Restores>(wiring.context, wiring.node);
}

}  // namespace

extern constexpr module::Descriptor kModule{
    .name = kMembersPart, .needs = "blobs event_logs stores", .make = make_module, .areas = kAreas};

rt::Lane& Restores::lane() {
  if (lane_ == nullptr) lane_ = context_.disk->open_lane();
  return *lane_;
}

rt::Task<Result<Restored>> Restores::restore_store(rt::Cx& cx, std::string name, std::string backup,
                                                   std::string new_name) {
  ASPEN_CO_CHECK(check_whole());
  ObjectRestore one(context_, node_, lane(), "store", std::move(name), std::move(new_name));
  co_return co_await one.run(cx, std::move(backup));
}

rt::Task<Result<Restored>> Restores::restore_log(rt::Cx& cx, std::string name, std::string backup,
                                                 std::string new_name) {
  ASPEN_CO_CHECK(check_whole());
  ObjectRestore one(context_, node_, lane(), "log", std::move(name), std::move(new_name));
  co_return co_await one.run(cx, std::move(backup));
}

std::vector<net::Subprotocol> Restores::subprotocols() {
  net::Subprotocol restore{.id = module::kRestore, .required_roles = crypto::kRoleMember};
  if (node_.is_member()) restore.on_stream = std::bind_front(&Restores::accept, this);
  if (!node_.is_member() && !node_.options().during_restore) return {restore};
  return {restore, {.id = module::kDuringRestore}};
}

void Restores::accept(net::Stream& stream) {
  const module::Caller caller{stream.connection().peer(), stream.connection().membership()};
  if (!caller.ticket.is_member())
    return stream.reset(Code::PERMISSION_DENIED, "a restore needs a member's ticket");
  if (transfers_ >= kTransfersMax || tasks_.cancelled())
    return stream.reset(Code::OVERLOADED, "too many restores");
  ++transfers_;
  tasks_.spawn(
      "restore",
      [this, caller, pipe = module::Pipe::of(stream, kPipeLimits)](rt::Cx& cx) -> rt::Task<Result<>> {
        const Result<> received = co_await receive_object(cx, context_, node_, caller, pipe);
        --transfers_;
        co_return received;
      });
}

std::optional<Founding> Restores::founding() const {
  node::Replica* replica = node_.replica();
  if (replica == nullptr || replica->driver().replacing() || replica->driver().failure() ||
      replica->machine().applied() < node::kRestoreLeap)
    return std::nullopt;
  const auto row = replica->machine().get({founding_key()}, kv::Keyspace::system);
  const auto found = codec::decode<Founding>(row && row->record ? row->record->value : Bytes(), "restore");
  return found ? std::optional(*found) : std::nullopt;
}

Result<> Restores::check_whole() const {
  const std::optional<Founding> row = founding();
  if (!row || row->done || ASPEN_MUTANT("restore-admits-clients-early")) return {};
  const std::string waiting =
      row->founder != context_.identity.id() && context_.peers.find(row->founder) == nullptr
          ? fmt::format("start its first member, {}, again; if that is lost and no member takes over: {}",
                        row->founder.short_string(), kStartAgain)
          : row->waiting;
  return fail(Code::UNAVAILABLE, "the cluster is being restored{}{}", waiting.empty() ? "" : ": ", waiting);
}

void Restores::connection_began(net::Connection& connection) {
  if (connection.version(node::kRaft) || connection.peer() == context_.identity.id()) return;
  if (connection.version(module::kDuringRestore) &&
      connection.membership().require(crypto::Permission::admin, {}))
    return;
  if (const Result<> whole = check_whole(); !whole)
    connection.close(whole.error().code, whole.error().message);
}

// Clients may have connected before this member had the row.
rt::Task<Result<>> Restores::start(rt::Cx& /*cx*/) {
  for (net::Connection* connection : context_.peers.connections()) connection_began(*connection);
  co_return Result<>();
}

rt::Task<Result<>> Restores::stop(rt::Cx& /*cx*/) {
  tasks_.cancel();
  co_return Result<>();
}

std::function<Result<>(BytesView)> Restores::collect_catalogs() {
  catalogs_ = std::make_shared<Catalogs>();
  const auto scan = std::make_shared<kv::SnapshotScan>();
  scan->on_system_key = [catalogs = catalogs_](BytesView key, BytesView value, WallNs /*time*/) {
    return catalogs->add_row(key, value);
  };
  return [scan](BytesView chunk) { return scan->add(chunk); };
}

rt::Task<Result<>> Restores::spread(rt::Cx& cx) {
  own_ = founding();
  const bool leads = own_ && own_->founder == context_.identity.id();
  if ((own_ && own_->done) || (!leads && (!node_.options().spreads_backup() || node_.replica() == nullptr)))
    co_return Result<>();
  if (leads && node_.options().expect <= 1 && node_.roster().members.size() == 1)
    co_return co_await try_to_spread(cx);
  tasks_.spawn("spread backup", [this](rt::Cx& task) { return see_through(task); });
  co_return Result<>();
}

rt::Task<Result<>> Restores::see_through(rt::Cx& cx) {
  for (rt::Backoff pause(kSecond, 30 * kSecond);;) {
    ASPEN_CO_CHECK(co_await await_turn(cx));
    const Result<> spread = co_await try_to_spread(cx);
    if (spread || cx.cancelled()) co_return spread;
    std::string waiting = spread.error().message;
    if (spread.error().code == Code::CORRUPT) waiting += "; " + std::string(kStartAgain);
    if (own_ && own_->founder == context_.identity.id())
      (void)co_await save(cx, false, waiting);
    else
      log(LogLevel::warn, "this member cannot take the restore over: {}", waiting);
    ASPEN_CO_CHECK(co_await cx.sleep(pause.next()));
  }
}

// Until this member leads the restore, the one that does has been away for long, or the restore has ended.
rt::Task<Result<>> Restores::await_turn(rt::Cx& cx) {
  for (TimeNs heard = cx.now();;) {
    own_ = founding();
    if (own_ && (own_->done || own_->founder == context_.identity.id())) co_return Result<>();
    if (!own_ || context_.peers.find(own_->founder) != nullptr) heard = cx.now();
    if (cx.now() - heard >= kFounderTime) co_return Result<>();
    ASPEN_CO_CHECK(co_await cx.sleep(kSecond));
  }
}

rt::Task<Result<>> Restores::open_source(rt::Cx& cx, Source& source) {
  const std::string& location = node_.options().restore_from;
  if (location.empty())
    co_return fail(Code::INVALID_ARGUMENT,
                   "the restore was interrupted; start its first member with `restore_from` again");
  ASPEN_CO_CHECK(co_await source.open(cx, node_.platform(), location, catalogs_ ? *catalogs_ : Catalogs()));
  if (!is_of(*own_, source.manifest())) {
    ASPEN_CO_TRY(const kv::GetReply row, co_await context_.store->get(cx, {module::history_key()}));
    const WallNs saved = row.record ? module::decode_history(row.record->value).gap.begin : 0;
    co_return fail(
        Code::INVALID_ARGUMENT,
        "it began with another backup, whose last write was at {:%F %T} UTC; start the first member "
        "with that one, in a repository as REPOSITORY/ID",
        fmt::gmtime(saved / kSecond));
  }
  if (catalogs_) co_return Result<>();
  ASPEN_CO_CHECK(co_await source.open(cx, node_.platform(), location));
  catalogs_ = std::make_shared<Catalogs>(source);
  co_return Result<>();
}

rt::Task<Result<>> Restores::try_to_spread(rt::Cx& cx) {
  const NodeId founder = own_->founder;
  // After a crash, the replica may not have applied the end yet.
  ASPEN_CO_TRY(const kv::GetReply row, co_await context_.store->get(cx, {founding_key()}));
  ASPEN_CO_TRY(own_, codec::decode<Founding>(row.record ? row.record->value : Bytes(), "restore"));
  if (own_->done) co_return Result<>();
  if (own_->founder != founder) co_return fail(Code::UNAVAILABLE, "another member has done so");
  Source source(lane());
  ASPEN_CO_CHECK(co_await open_source(cx, source));
  if (founder != context_.identity.id()) {
    if (source.has(kProgramsPart))
      co_return fail(Code::UNAVAILABLE, "only member {} has the state machines", founder.short_string());
    ASPEN_CO_CHECK(co_await save(cx, false, ""));
    log(LogLevel::warn, "this member takes the restore over from member {}", founder.short_string());
  }
  // A member that has joined and is down is not waited for: its replacement waits for the restore.
  const uint32_t expect = node_.options().expect;
  for (TimeNs until = kNever;;) {
    const size_t ready = (co_await free_space(cx, context_)).size();
    until = node_.roster().members.size() < expect ? kNever : std::min(until, cx.after(kJoinTime));
    if (ready >= expect || cx.now() >= until) break;
    ASPEN_CO_CHECK(co_await save(cx, false, fmt::format("{} of {} members have joined", ready, expect)));
    ASPEN_CO_CHECK(co_await cx.sleep(kMembersPeriod));
  }
  if (own_->waiting.ends_with("have joined")) ASPEN_CO_CHECK(co_await save(cx, false, ""));
  ASPEN_CO_CHECK(co_await spread_backup(cx, context_, node_, source));
  ASPEN_CO_CHECK(co_await save(cx, true, ""));
  catalogs_ = nullptr;
  log(LogLevel::info, "the cluster is restored, and accepts clients");
  co_return Result<>();
}

rt::Task<Result<>> Restores::name_history(rt::Cx& cx) {
  std::ignore = co_await module::within(cx, kNamingTime, [this](rt::Cx& task) -> rt::Task<Result<>> {
    const Bytes key = module::history_key();
    ASPEN_CO_TRY(const kv::GetReply row, co_await context_.store->get(task, {key}));
    if (row.record) co_return Result<>();
    // A write would raise the cluster version of a sole member that has never needed it.
    ASPEN_CO_TRY(const Bytes reply, co_await node_.router().call(task, {.kind = node::RequestKind::status}));
    nlohmann::json status = nlohmann::json::parse(reply, nullptr, false);
    if (!status.is_object() || status["cluster_version"] == kv::kClusterVersionFirst) co_return Result<>();
    const nlohmann::json first = status.value("/members/0/node_id"_json_pointer, nlohmann::json());
    ASPEN_CO_TRY(const NodeId member, NodeId::parse(first.is_string() ? first.get<std::string>() : ""));
    const module::History history = node::founded_history(context_.identity.network, member, row.revision);
    ASPEN_CO_CHECK(co_await context_.store->write(
        task, {.compares = {kv::key_absent(key)}, .then = {{.key = key, .value = codec::encode(history)}}}));
    co_return Result<>();
  });
  co_return cx.checkpoint();
}

// A write whose outcome is unknown may have ended the restore, so each compares the row.
rt::Task<Result<>> Restores::save(rt::Cx& cx, bool done, std::string waiting) {
  waiting = printable_message(waiting.substr(0, kWaitingBytesMax / 2)).substr(0, kWaitingBytesMax);
  if (!done && waiting == own_->waiting && own_->founder == context_.identity.id()) co_return Result<>();
  if (!waiting.empty()) log(LogLevel::warn, "the restore waits: {}", waiting);
  const Founding next{context_.identity.id(), own_->backup, done, waiting};
  const kv::Compare unchanged{.target = kv::Compare::Target::value,
                              .relation = kv::Compare::Relation::equal,
                              .key = founding_key(),
                              .value = codec::encode(*own_)};
  ASPEN_CO_TRY(
      const kv::WriteReply reply,
      co_await context_.store->write(
          cx, {.compares = {unchanged}, .then = {{.key = founding_key(), .value = codec::encode(next)}}}));
  if (!reply.succeeded) co_return fail(Code::UNAVAILABLE, "the state of the restore has changed");
  own_ = next;
  co_return Result<>();
}

rt::Task<Result<>> Restores::back_up(rt::Cx& cx, module::Backup& backup) {
  ASPEN_CO_CHECK(check_whole());
  if (backup.cluster_version() < kv::kClusterVersionRestores) co_return Result<>();
  raft::Config roster = node_.is_member() ? node_.roster() : raft::Config();
  for (const crypto::TicketPeer& member : context_.peers.members()) {
    if (!roster.members.empty() || context_.peers.find(member.node) == nullptr) continue;
    const Result<Bytes> reply =
        co_await module::ask(cx, context_.peers, member.node, module::kRoster, 1, {}, kRosterTime);
    roster = node::decode_roster(reply.value_or(Bytes())).value_or(node::Roster()).config;
  }
  // The manifest names one member.
  if (roster.members.size() + roster.removed.size() <= 1) co_return cx.checkpoint();
  co_return co_await backup.write(cx, raft::encode(roster));
}

}  // namespace aspen::restore
