// The engine's part in founding a cluster from a backup. core/modules/restore does the rest while it runs.
#include "core/backup/backup_location.h"
#include "core/backup/new_history.h"
#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/modules/restore/founding.h"
#include "core/modules/restore/restores.h"
#include "core/node/engine.h"
#include "core/node/forming.h"

namespace aspen::node {

Result<> Engine::check_restore_options() const {
  const bool restores = !options_.restore_from.empty();
  const bool joins = options_.mode == Mode::join;
  if (options_.keep_tickets && !(restores && joins)) {
    return fail(Code::INVALID_ARGUMENT,
                "`keep_tickets` needs `restore_from`, and a member's ticket (--join) or the secret of the "
                "old cluster");
  }
  if (!restores) return {};
  if (!is_member() || (joins && options_.secret.empty() && (!options_.keep_tickets || options_.data_only))) {
    return fail(Code::INVALID_ARGUMENT,
                "only the first member takes `restore_from`, and with a ticket it needs `keep_tickets`");
  }
  if (options_.expect > (options_.mode == Mode::embedded ? 1 : limits::kMembersMax))
    return fail(Code::INVALID_ARGUMENT, "this cluster cannot have the {} members of `expect`",
                options_.expect);
  if (options_.upgrade_hold && options_.spreads_backup())
    return fail(Code::INVALID_ARGUMENT,
                "this kind of restore raises the cluster version; leave out `upgrade_hold`");
  return {};
}

rt::Task<Result<>> Engine::prepare_restore(rt::Cx& cx) {
  ASPEN_CO_TRY(restored_from_,
               co_await restore::open_backup(cx, *backup_lane_, platform_, options_.restore_from));
  const NodeId& network = restored_from_->manifest().origin.network;
  if (options_.keep_tickets && network != identity_->network) {
    co_return fail(Code::INVALID_ARGUMENT,
                   "the backup is of network {}, and the {} of network {}; use the old cluster's",
                   network.to_string(), options_.secret.empty() ? "ticket" : "secret",
                   identity_->network.to_string());
  }
  if (!options_.keep_tickets && !options_.secret.empty() && network == identity_->network) {
    co_return fail(
        Code::INVALID_ARGUMENT,
        "with the old cluster's secret, its tickets stay valid; add `keep_tickets` (--keep-tickets), or "
        "use a new secret");
  }
  if (!options_.secret.empty() && !identity_->restoring) co_return Result<>();
  co_return co_await check_backup(cx);
}

// Nodes with a secret agree on their founder before any of them has a state.
rt::Task<Result<>> Engine::choose_restorer(rt::Cx& cx) {
  peers_->attach(endpoint_.get(), address_, modules_->subprotocols());
  ASPEN_CO_TRY(const Forming::Peers members, co_await forming_->settle(cx));
  for (const crypto::TicketPeer& member : members) router_->learn(member.node, member.address);
  has_formed_ = members.empty();
  if (!has_formed_) co_return Result<>();
  co_return co_await check_backup(cx);
}

rt::Task<Result<>> Engine::check_backup(rt::Cx& cx) {
  BackupCheck check(*restored_from_);
  // A repository's files are checked as they are restored, so that each is fetched once.
  for (bool more = !is_fetched_backup(options_.restore_from) && !ASPEN_MUTANT("node-restore-unchecked");
       more;) {
    ASPEN_CO_TRY(more, co_await backup_lane_->run(cx, [&check] { return check.step(); }));
  }
  identity_->restoring = true;
  co_return home_->node() ? home_->save(*identity_) : Result<>();
}

rt::Task<Result<>> Engine::restore(rt::Cx& cx) {
  const bool spreads = options_.spreads_backup();
  Amendment amendment = restore::plan_lone_founding();
  if (spreads) {
    // The ticket names members of the old cluster.
    std::vector<crypto::TicketPeer> former;
    if (identity_->invitation) former.swap(identity_->invitation->peers);
    const auto plan = [&] { return restore::plan_founding(*restored_from_, *module_identity_, former); };
    ASPEN_CO_TRY(amendment, co_await backup_lane_->run(cx, plan));
    amendment.on_chunk = modules_->get<restore::Restores>().collect_catalogs();
  }
  amendment.extension = &modules_->schema().extension();
  amendment.holds_upgrade = options_.upgrade_hold;
  amendment.numbers_leap = numbers_leap(options_.defaults);
  restored_from_->rewind();
  ASPEN_CO_CHECK(co_await restore_replica(cx, *backup_lane_, *home_, *logs_, *restored_from_, key_->id(),
                                          address_, std::move(amendment)));
  const module::BackupSource source = [this](rt::Cx& task) {
    return backup_lane_->run(task, [this] { return restored_from_->next(); });
  };
  for (const auto& one : modules_->all()) {
    if (spreads && restore::is_spread(one->name())) continue;
    if (restored_from_->select(one->name())) ASPEN_CO_CHECK(co_await one->restore(cx, source));
  }
  log(LogLevel::info, "{} is restored at revision {}", backup_name(options_.restore_from),
      restored_from_->manifest().revision());
  if (const BackupManifest& manifest = restored_from_->manifest(); manifest.omitted_count > 0)
    log(LogLevel::warn, "the backup lacks {}; restore each from another backup, or delete it",
        list_omissions(manifest.omitted));
  identity_->restoring = false;
  identity_->has_log = true;
  co_return home_->save(*identity_);
}

// Members with a secret restart with their first options, as in a StatefulSet.
Result<> Engine::check_restored() {
  const std::optional<restore::Founding> founding = modules_->get<restore::Restores>().founding();
  if (replica_->machine().applied() == 0 && !options_.secret.empty()) return {};
  if (!founding || (founding->done && options_.secret.empty()))
    return fail(Code::ALREADY_EXISTS, "{} holds a node; a backup is restored into a new directory",
                options_.dir);
  if (founding->done)
    log(LogLevel::warn, "`restore_from` is ignored, because {} holds a restored member", options_.dir);
  return {};
}

std::string Engine::unfinished_restore() const {
  const Result<> whole = modules_->get<restore::Restores>().check_whole();
  return whole ? "" : whole.error().message;
}

rt::Task<Result<>> Engine::name_history(rt::Cx& cx) {
  return modules_->get<restore::Restores>().name_history(cx);
}

rt::Task<Result<>> Engine::spread_backup(rt::Cx& cx) {
  return modules_->get<restore::Restores>().spread(cx);
}

}  // namespace aspen::node
