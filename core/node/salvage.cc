#include "core/node/salvage.h"

#include <filesystem>

#include "core/backup/intact_state.h"
#include "core/backup/new_history.h"
#include "core/group/groups.h"
#include "core/journal/overlay_directory.h"
#include "core/journal/posix_directory.h"
#include "core/kv/stopped_state.h"
#include "core/modules/list.h"
#include "core/node/data_dir.h"
#include "core/node/salvage_report.h"
#include "core/raft/log_salvage.h"
#include "core/rt/env.h"
#include "core/store/rocks_process.h"

namespace aspen::node {
namespace {

constexpr size_t kSalvageCacheBytes = 16U << 20U;
constexpr size_t kSalvageSegmentBytes = 2U << 20U;  // fits a small disk

raft::LogJournalOptions new_journal_options() {
  return {.random = [] { return rt::system_env().random_u64(); }, .segment_bytes = kSalvageSegmentBytes};
}

class MemberSalvage {
 public:
  explicit MemberSalvage(DataDir& dir) : dir_(dir) {}

  Result<VerifyReport> run(bool is_declared_sole) {
    ASPEN_CHECK(read_journal());
    ASPEN_CHECK(check_sole(is_declared_sole));
    replicas_[kStoreGroup] = {"the default store"};
    ASPEN_CHECK(salvage_store(kStoreGroup, "state", kDefaultStoreRange));
    const auto& rest = logs_.groups[kStoreGroup].entries | std::views::values;
    ASPEN_TRY(module::SavedReplicas others, saved_replicas(dir_, {rest.begin(), rest.end()}));
    replicas_.merge(others);
    ASPEN_CHECK(account_for_replicas());
    ASPEN_CHECK(salvage_named_stores());
    if (is_journal_damaged_) ASPEN_CHECK(replace_journal());
    ASPEN_TRY(std::string text, report_.finish());
    return VerifyReport{std::move(text), std::nullopt};
  }

 private:
  Result<> read_journal() {
    ASPEN_TRY(const auto folder, dir_.open_journal());
    journal::OverlayDirectory unchanged(*folder);
    const auto opened = raft::LogJournal::open(unchanged, new_journal_options());
    if (!opened && opened.error().code != Code::CORRUPT) return std::unexpected(opened.error());
    ASPEN_TRY(logs_, raft::salvage_logs(*folder));
    is_journal_damaged_ = !opened;
    // A start that finds no journal begins an empty one.
    if ((std::exchange(logs_.may_lack_ends, false) && !opened) || logs_.groups[kStoreGroup].last_index() == 0)
      note_lost_end();
    return {};
  }

  void note_lost_end() {
    is_journal_damaged_ = true;
    if (!std::exchange(logs_.may_lack_ends, true))
      report_.omit(
          {"writes", "(the last ones of any store or log)", "they may have been in the damaged journal"});
  }

  bool has_other_voters(const raft::Config& config) const {
    return config.joint() || std::ranges::any_of(config.members, [this](const raft::Member& one) {
             return one.role == raft::MemberRole::voter && one.node != self_;
           });
  }

  Result<> check_sole(bool is_declared_sole) {
    const raft::Config config = logs_.groups[kStoreGroup].config();
    if (dir_.node()->data_only || has_other_voters(config)) {
      return fail(Code::INVALID_ARGUMENT, "{} is not a sole member; start it with `aspen node --repair`",
                  dir_.path());
    }
    if (!config.members.empty() || is_declared_sole) return {};
    return fail(Code::INVALID_ARGUMENT,
                "the journal in {} no longer lists the members; pass --sole if there was no other voter",
                dir_.path());
  }

  // The log's own, as far as that is left. A leader corrects its address.
  raft::Config config_of(raft::SalvagedLog& log) const {
    raft::Config config = log.config();
    if (const raft::Member* self = config.find(self_)) log.peer = self->peer;
    if (log.peer == raft::kNobody) log.peer = fresh_peer(rt::system_env());
    // No group has had an election in each second, so this term is new.
    if (log.hard_state.term == 0) log.hard_state.term = static_cast<raft::Term>(now_ / kSecond);
    if (config.members.empty()) config.members = {{log.peer, self_, "127.0.0.1:1", raft::MemberRole::voter}};
    return config;
  }

  // A start erases the files that no catalog lists. Unless the catalogs are damaged, those were deleted.
  Result<> account_for_replicas() {
    const bool may_lack_rows = std::ranges::any_of(report_.omitted(), [](const module::Omission& one) {
      return one.kind == "writes" || one.name.starts_with(kEngineKeysName);
    });
    std::vector<kv::Command> adoptions;
    for (const auto& [group, replica] : replicas_) {
      if (!replica.has_files) report_.omit({"object", replica.title, "its files are missing; delete it"});
      if (!replica.adoption || !may_lack_rows) continue;
      adoptions.push_back({.transaction = {.then = {*replica.adoption}}, .keyspace = kv::Keyspace::system});
      report_.omit({"name", replica.title, "it has this name because its own is lost"});
    }
    if (!may_lack_rows) return {};
    ASPEN_TRY(const std::vector<module::Adoption> files, unlisted_files(dir_));
    ASPEN_TRY(auto rows, dir_.open_state(kSalvageCacheBytes));
    ASPEN_TRY(const auto machine, kv::StateMachine::open(std::move(rows), &module::schema().extension()));
    if (!machine->restored() || machine->restored()->index != machine->applied()) return {};  // it has run
    for (const module::Adoption& one : files) {
      adoptions.push_back({.transaction = {.then = one.puts}, .keyspace = kv::Keyspace::system});
      if (one.omission) report_.omit(*one.omission);
    }
    return machine->amend(adoptions);
  }

  Result<> salvage_named_stores() {
    ASPEN_TRY(const std::vector<uint64_t> ids, dir_.stores());
    for (const uint64_t id : ids) {
      const raft::GroupId group = kNamedStoreGroupsAfter + id;
      const bool is_begun =
          logs_.groups.contains(group) || (is_journal_damaged_ && replicas_.contains(group));
      if (!is_begun || has_other_voters(logs_.groups[group].config())) continue;
      const Result<> salvaged = salvage_store(group, fmt::format("stores/{}", id), range_of_store(id));
      if (salvaged || salvaged.error().code != Code::CORRUPT) {
        ASPEN_CHECK(salvaged);
      } else {
        report_.omit({"store", title_of(group), salvaged.error().message});
      }
    }
    return {};
  }

  // Whether a start would find the state whole, and the log continuing it.
  Result<bool> is_intact(const std::string& path, const raft::SalvagedLog& log) {
    if (logs_.may_lack_ends || !log.is_whole()) return false;
    auto rows = store::check_rocksdb(path);
    auto found =
        rows ? kv::scan_store(*std::move(rows), [] { return false; }) : std::unexpected(rows.error());
    if (!found && found.error().code == Code::NOT_FOUND) return log.start->index == 0;
    if (!found && found.error().code != Code::CORRUPT) return forward_error(std::move(found));
    if (!found) return false;
    const bool fits =
        module::check_fit({log.start->index, log.last_index()}, found->state.applied, found->restored, path)
            .has_value();
    if (!fits && found->state.applied > log.last_index()) note_lost_end();
    return fits && found->problems.empty();
  }

  Result<> salvage_store(raft::GroupId group, const std::string& folder, const RevisionRange& range) {
    raft::SalvagedLog& log = logs_.groups[group];
    const std::string used = dir_.path() + "/" + folder;
    ASPEN_TRY(const bool is_whole, is_intact(used, log));
    if (is_whole) return {};
    ASPEN_TRY(const std::string fresh, report_.make_folder(folder));
    if (group == kStoreGroup) ASPEN_CHECK(dir_.claim(fresh));
    ASPEN_CHECK(make_state(group, used, fresh, range));
    log.entries.clear();
    return report_.put_in_place(folder);
  }

  Result<> make_state(raft::GroupId group, const std::string& used, const std::string& fresh,
                      const RevisionRange& range) {
    raft::SalvagedLog& log = logs_.groups[group];
    const auto open = [&] { return store::open_rocksdb({fresh, kSalvageCacheBytes, kSalvageCacheBytes}); };
    kv::StoppedState state(open, &module::schema().extension());
    store::Holes holes;
    const std::unique_ptr<store::Store> nothing = store::open_memory();
    const bool has_every_entry = !logs_.may_lack_ends && log.is_whole() && log.start->index == 0;
    ASPEN_TRY(auto rows, has_every_entry&& group == kStoreGroup ? nothing->snapshot()
                                                                : store::salvage_rocksdb(used, holes));
    ASPEN_TRY(const kv::Salvage::Lost lost, state.copy(std::move(rows), holes));
    for (const std::string& name : names_of(lost)) {
      const char* const fate = name.starts_with('(') ? "may be missing or out of date in" : "it is lost from";
      report_.omit({"key", name, fmt::format("{} {}", fate, title_of(group))});
    }
    omit_gaps(group, state.machine().applied());
    ASPEN_CHECK(state.replay(log.entries));

    const raft::Index saved = std::max({state.machine().applied(), log.last_index(), range.first});
    const WallNs time = state.machine().last_time() > 0 ? state.machine().last_time() : now_;
    const module::Gap gap = module::Gap::between(time, now_);
    const raft::Config config = config_of(log);
    ASPEN_CHECK(state.begin_with({restored_revision(range, saved, gap), log.hard_state.term, config, time}));
    const bool is_default = group == kStoreGroup;
    ASPEN_CHECK(raise_restored(state.machine(), !is_default));
    ASPEN_CHECK(state.end_doubtful_leases());
    ASPEN_CHECK(begin_restored_history(
        state.machine(), is_default ? module::new_history_id(rt::system_env()) : "", saved, gap));
    log.start = state.machine().restored();
    return {};
  }

  Result<> replace_journal() {
    ASPEN_TRY(const std::string fresh, report_.make_folder("journal"));
    ASPEN_CHECK(dir_.claim(fresh));
    ASPEN_TRY(const auto folder, journal::PosixDirectory::at(fresh));
    ASPEN_TRY(auto journal, raft::LogJournal::open(*folder, new_journal_options()));
    for (const auto& [group, replica] : replicas_) {
      if (replica.has_files && !is_named_store_group(group)) logs_.groups.try_emplace(group);
    }
    for (auto& [group, log] : logs_.groups) {
      if (!continues_state(group, log)) continue;
      ASPEN_CHECK(log.write(*journal, group));
    }
    journal.reset();
    return report_.put_in_place("journal");
  }

  // Mends the log where that is needed. False: the replica is better made again, or is gone.
  bool continues_state(raft::GroupId group, raft::SalvagedLog& log) {
    const auto replica = replicas_.find(group);
    const raft::Index applied = replica != replicas_.end() ? replica->second.applied : 0;
    const bool fits = log.is_whole() && applied <= log.last_index();
    if (has_other_voters(log.config())) return fits && !logs_.may_lack_ends;
    if (fits) return true;
    if (is_named_store_group(group) || (replica == replicas_.end() && !log.start)) return false;
    omit_gaps(group, applied);
    log.continue_from(applied, config_of(log));
    return true;
  }

  std::string title_of(raft::GroupId group) const {
    return replicas_.contains(group) ? replicas_.at(group).title : fmt::format("group {}", group);
  }

  void omit_gaps(raft::GroupId group, raft::Index applied) {
    for (const auto& [first, last] : logs_.groups[group].gaps_after(applied))
      report_.omit({"writes", fmt::format("(revisions {} to {})", first, last),
                    "they are lost from " + title_of(group)});
  }

  DataDir& dir_;
  const NodeId self_ = crypto::KeyPair::from_seed(dir_.node()->node_seed).id();
  const WallNs now_ = rt::system_env().wall_now();
  SalvageReport report_{dir_.path(), now_};
  raft::SalvagedLogs logs_;
  module::SavedReplicas replicas_;
  bool is_journal_damaged_ = false;
};

}  // namespace

Result<VerifyReport> salvage_directory(const std::string& path, bool is_declared_sole) {
  crypto::initialize();
  std::error_code error;
  if (!std::filesystem::exists(path + "/node", error))
    return fail(Code::NOT_FOUND, "{} is not a member's data directory", path);
  ASPEN_CHECK(store::claim_rocksdb());
  ASPEN_TRY(const auto dir, DataDir::open(path));
  if (!dir->node()->has_log)
    return fail(Code::INVALID_ARGUMENT, "the node in {} has stored nothing yet", path);
  return MemberSalvage(*dir).run(is_declared_sole);
}

}  // namespace aspen::node
