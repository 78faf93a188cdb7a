#include "core/modules/upgrade/upgrades.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/kv_service/replica.h"
#include "core/module/peer_table.h"
#include "core/module/system_store.h"
#include "core/module/wiring.h"

namespace aspen::upgrade {
namespace {

// The subprotocol has no streams. Two members agree on the lower of these versions.
constexpr uint32_t kWithHold = 1;
constexpr uint32_t kWithoutHold = 2;
constexpr DurationNs kWriteTime = 2 * kSecond;

// See SystemStore::has_version. Any other put is refused, so that no ticket can store data there.
uint32_t probed_version(const kv::Op& put) {
  return put.key.size() == 2 && put.value.empty() ? static_cast<uint8_t>(put.key[1]) : UINT32_MAX;
}

// They have no rows. The finish() of release 0.4 names the first one.
constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::upgrade, .read = module::kOnlyAdmin, .write = module::kOnlyAdmin},
    {.area = module::Area::version_probe,
     .read = module::kAnyTicket,
     .write = module::kAnyTicket,
     .on_full_disk = module::every_put<module::OnFullDisk::accepted>,
     .version_of = probed_version}};

// One byte: the newest cluster version that the members' release supports. Empty if they run this release.
Bytes version_of_older_member(module::PeerTable& peers) {
  constexpr uint32_t kOwn = std::max(kv::kCutScansVersion, kv::kClusterVersionMax);
  uint32_t oldest = kOwn;
  for (const crypto::TicketPeer& member : peers.members()) {
    if (const net::Connection* connection = peers.find(member.node))
      oldest = std::min(oldest, connection->version(node::kStore).value_or(oldest));
  }
  return oldest < kOwn ? Bytes(1, static_cast<char>(oldest)) : Bytes();
}

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<Upgrades>(wiring.context, wiring.node);
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "upgrade", .make = make_module, .areas = kAreas};

std::vector<net::Subprotocol> Upgrades::subprotocols() {
  if (!node_.is_member()) return {};
  return {
      {.id = module::kUpgradeHold, .version_max = node_.options().upgrade_hold ? kWithHold : kWithoutHold}};
}

bool Upgrades::is_held() const {
  const auto asks_for_it = [this](const raft::Member& member) {
    const net::Connection* connection = context_.peers.find(member.node);
    return connection != nullptr && connection->version(module::kUpgradeHold) == kWithHold;
  };
  if (node_.options().upgrade_hold || std::ranges::any_of(node_.roster().members, asks_for_it)) return true;
  const auto row = node_.replica()->machine().get({node::upgrade_hold_key()}, kv::Keyspace::system);
  return !row || (row->record && !ASPEN_MUTANT("upgrade-hold-ends-with-restart"));
}

rt::Task<Result<>> Upgrades::start(rt::Cx& cx) {
  // No command could finish the hold of an embedded node, so there it lasts as long as the option.
  if (!node_.options().upgrade_hold || node_.options().mode == node::Mode::embedded) co_return Result<>();
  if (node_.replica() != nullptr && node_.replica()->machine().cluster_version() == kv::kClusterVersionMax) {
    log(LogLevel::warn,
        "the upgrade to this release is finished, and `upgrade_hold` holds the next one; remove that option "
        "and run `aspen upgrade finish`, unless you mean that");
  }
  const auto write = std::bind_front(&Upgrades::hold, this);
  // A member also opens without a quorum.
  if (co_await module::within(cx, kWriteTime, write)) co_return Result<>();
  tasks_.spawn("upgrade hold", [write](rt::Cx& task) -> rt::Task<Result<>> {
    while (!co_await module::within(task, kWriteTime, write)) ASPEN_CO_CHECK(co_await task.sleep(kWriteTime));
    co_return Result<>();
  });
  co_return Result<>();
}

rt::Task<Result<>> Upgrades::stop(rt::Cx& /*cx*/) {
  tasks_.cancel();
  co_return Result<>();
}

rt::Task<Result<>> Upgrades::hold(rt::Cx& cx) {
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::admin, {}));
  const Bytes key = node::upgrade_hold_key();
  const kv::Op put{.key = key, .value = version_of_older_member(context_.peers)};
  ASPEN_CO_CHECK(
      co_await context_.store->write(cx, {.compares = {kv::mod_revision_is(key, 0)}, .then = {put}}));
  co_return Result<>();
}

rt::Task<Result<>> Upgrades::finish(rt::Cx& cx) {
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::admin, {}));
  // A leader of an earlier release would just erase the row, but it refuses the second key's area.
  static_assert(kv::kClusterVersionMax <= 7, "name an area that the previous release lacks");
  const Bytes new_key = module::system_key(module::Area::version_probe, {});
  const Result<kv::WriteReply> reply = co_await context_.store->write(
      cx, {.then = {{.kind = kv::Op::Kind::erase, .key = node::upgrade_hold_key()},
                    {.kind = kv::Op::Kind::erase, .key = new_key}}});
  if (!reply && reply.error().code == Code::PERMISSION_DENIED)
    co_return fail(Code::UNSUPPORTED, "the leader runs an older release; upgrade all members first");
  ASPEN_CO_CHECK(reply);
  co_return Result<>();
}

rt::Task<Result<State>> Upgrades::state(rt::Cx& cx) {
  ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::admin, {}));
  ASPEN_CO_TRY(const kv::GetReply row, co_await context_.store->get(cx, {node::upgrade_hold_key()}));
  co_return State{row.record.has_value()};
}

rt::Task<std::vector<module::Diagnosis>> Upgrades::find_problems(rt::Cx& cx, DurationNs patience) {
  std::vector<module::Diagnosis> found;
  const auto look = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(const State now, co_await state(task));
    if (now.held) found.push_back({"upgrade", "the cluster version is held until `aspen upgrade finish`"});
    co_return Result<>();
  };
  if (patience > 0) (void)co_await module::within(cx, patience, look);
  co_return found;
}

}  // namespace aspen::upgrade
