#include "core/node/verify.h"

#include <cstring>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "core/backup/backup_location.h"
#include "core/backup/backup_references.h"
#include "core/backup/coded_directory.h"
#include "core/backup/replayed_state.h"
#include "core/base/mutant.h"
#include "core/base/reason.h"
#include "core/group/protocol.h"
#include "core/journal/overlay_directory.h"
#include "core/journal/posix_directory.h"
#include "core/module/mirror.h"
#include "core/modules/list.h"
#include "core/node/data_dir.h"
#include "core/raft/log_journal.h"
#include "core/rt/env.h"
#include "core/store/rocks_process.h"

namespace aspen::node {
namespace {

namespace fs = std::filesystem;
using Json = nlohmann::ordered_json;

// What is wrong, in the order in which it was found.
class Problems {
 public:
  void add(const Error& error) {
    json_.push_back({{"code", error.name()}, {"message", error.message}});
    if (!first_) first_ = error;
    for (const int cause : {EACCES, EROFS}) {
      if (!denied_ && mentions_errno(error, cause)) denied_ = error.message;
    }
  }
  // False, and one more problem, when it failed; a cancel is none.
  Result<bool> passed(const Result<>& result) {
    if (result) return true;
    if (result.error().code == Code::CANCELLED) return std::unexpected(result.error());
    add(result.error());
    return false;
  }
  // A file that cannot be opened is not evidence of damage.
  Result<VerifyReport> report(Json head, const Json& found) && {
    if (denied_) return fail(Code::IO, "the check could not finish: {}", *denied_);
    head["ok"] = !first_;
    head["problems"] = std::move(json_);
    head.update(found);
    // Names of files may be anything.
    return VerifyReport{head.dump(-1, ' ', false, Json::error_handler_t::replace), std::move(first_)};
  }

 private:
  Json json_ = Json::array();
  std::optional<Error> first_;
  std::optional<std::string> denied_;
};

Result<> check_backup(const std::string& path, const OpenFolder& open_folder, Json& found,
                      const std::function<bool()>& stop) {
  ASPEN_TRY(auto reader, open_backup(path, open_folder));
  found["backup"] = Json::parse(summary(reader->manifest()), nullptr, false);
  BackupReferences references(module::schema());
  BackupCheck check(*reader, &references);
  for (bool more = true; more;) {
    if (stop()) return fail(Code::CANCELLED, "the check was cancelled");
    ASPEN_TRY(more, check.step());
  }
  BackupManifest counted = reader->manifest();
  references.describe(counted);
  found["backup"] = Json::parse(summary(counted), nullptr, false);
  const CodedDirectory* coded = reader->coded();
  if (coded != nullptr) found["backup"]["code"] = coded->code().text();
  ASPEN_CHECK(references.check(reader->manifest()));
  if (coded == nullptr || coded->unusable().empty()) return {};
  return fail(Code::CORRUPT,
              "{}: shard {} and {} more are missing or damaged; the backup can still be restored", path,
              *coded->unusable().begin(), coded->unusable().size() - 1);
}

// The logs of a node, as a start would find them.
struct Log {
  Json json;
  raft::Index first = 0;  // of the store's group; 0: there is none
  std::vector<raft::EntryPtr> entries;
  module::LogSpans spans;  // of all groups
};

Result<Log> read_journal(journal::Directory& below, bool has_store) {
  journal::OverlayDirectory directory(below);
  ASPEN_TRY(auto logs,
            raft::LogJournal::open(directory, {.random = [] { return rt::system_env().random_u64(); }}));
  Log log;
  log.json = {{"groups", logs->groups().size()}, {"segments", logs->segments()}};
  for (raft::GroupId group : logs->groups()) {
    ASPEN_TRY(raft::Durable durable, logs->load(group));
    log.spans[group] = {durable.snapshot.index, durable.snapshot.index + durable.entries.size()};
    if (group != kStoreGroup || !has_store) continue;
    log.first = durable.snapshot.index + 1;
    log.json.update(
        Json{{"first", log.first}, {"last", log.spans[group].last}, {"term", durable.hard_state.term}});
    log.entries = std::move(durable.entries);
  }
  return log;
}

Result<> read_log(DataDir& dir, std::optional<Log>& log) {
  ASPEN_TRY(const auto folder, dir.open_journal());
  ASPEN_TRY(log, read_journal(*folder, !dir.node()->data_only));
  return {};
}

// Whose it is was written before anything else: where it is read no file is made. A node that ended before it
// wrote its state for the first time has all of it in its log.
Result<> read_state(const DataDir& dir, const std::optional<Log>& log,
                    std::optional<kv::StoreContents>& state, const std::function<bool()>& stop) {
  const std::string path = dir.path() + "/state";
  ASPEN_CHECK(dir.claim(path));
  const bool may_be_new = log && log->first == 1 && !ASPEN_MUTANT("node-verify-new-is-damaged");
  auto store = store::check_rocksdb(path);
  if (!store && store.error().code == Code::NOT_FOUND && may_be_new) return {};
  if (!store) return forward_error(std::move(store));
  auto found = kv::scan_store(*std::move(store), stop);
  if (!found && found.error().code == Code::NOT_FOUND && may_be_new) return {};
  if (!found) return forward_error(std::move(found));
  state = *std::move(found);
  return {};
}

Json describe(const kv::SnapshotContents& state) {
  return {{"revision", state.applied},
          {"compacted", state.compacted},
          {"keys", state.keys},
          {"key_bytes", state.key_bytes},
          {"leases", state.leases},
          {"quotas", state.quotas},
          {"indexes", state.indexes},
          {"sessions", state.sessions},
          {"fingerprint", to_hex(state.state)},
          {"cluster_version", state.cluster_version},
          {"system_keys", state.system_keys}};
}

Result<> check_present(bool present, const std::string& path) {
  if (present) return {};
  return fail(Code::CORRUPT, "{} is missing; a member whose network lives on may be emptied and joined again",
              path);
}

// After a crash the state trails the journal, so the rest of that is applied to a scratch copy.
Result<std::unique_ptr<kv::StateMachine>> read_catalogs(const DataDir& dir, const Log& log,
                                                        store::Store& empty) {
  auto rows = store::check_rocksdb(dir.path() + "/state");
  if (!rows && rows.error().code != Code::NOT_FOUND) return forward_error(std::move(rows));
  std::span<const raft::EntryPtr> rest = log.entries;
  if (ASPEN_MUTANT("verify-catalogs-not-replayed")) rest = {};
  return replay(rows ? *std::move(rows) : empty.snapshot(), &module::schema().extension(), rest);
}

class VerifiedMember final : public module::StoppedMember {
 public:
  VerifiedMember(const DataDir& dir, const std::optional<Log>& log, Problems& problems)
      : dir_(dir), problems_(problems) {
    if (log) logs_ = log->spans;
    // Whatever keeps the catalogs from being read is reported by the other checks.
    if (log && !dir.node()->data_only) catalogs_ = read_catalogs(dir, *log, *empty_).value_or(nullptr);
  }

  NodeId id() const override { return id_; }
  NodeId network() const override { return dir_.node()->network; }
  bool is_data_member() const override { return dir_.node()->data_only && dir_.node()->has_log; }
  std::string path(const std::string& name) const override { return dir_.path() + "/" + name; }
  const module::LogSpans& logs() const override { return logs_; }
  void note(const Result<>& checked) override { (void)problems_.passed(checked); }

  Result<std::shared_ptr<journal::Directory>> folder(const std::string& name) const override {
    auto opened = journal::PosixDirectory::existing(path(name));
    if (!opened && opened.error().code == Code::NOT_FOUND) return nullptr;
    if (!opened) return forward_error(std::move(opened));
    ASPEN_TRY(const std::vector<std::string> names, (*opened)->list());
    if (names.empty()) return nullptr;
    if (std::ranges::count(names, "OWNER") > 0) ASPEN_CHECK(dir_.claim(path(name)));
    return *std::move(opened);
  }

  Result<module::LogSpans> logs_in(journal::Directory& journal) const override {
    ASPEN_TRY(Log log, read_journal(journal, false));
    return std::move(log.spans);
  }

  Result<> for_each_row(module::Area area, const std::function<void(BytesView value)>& take) const override {
    if (catalogs_ == nullptr) return {};
    const module::Span span = module::Span::prefix(area, {});
    for (kv::RangeRequest page{.start = span.start, .end = span.end};;) {
      ASPEN_TRY(const kv::RangeReply rows, catalogs_->range(page, kv::Keyspace::system));
      for (const kv::KeyRecord& row : rows.entries) take(row.record.value);
      if (!rows.more || rows.entries.empty()) return {};
      page.start = rows.entries.back().key + '\0';
    }
  }

  Result<bool> has_row(BytesView key) const override {
    if (catalogs_ == nullptr) return false;
    ASPEN_TRY(const kv::GetReply row, catalogs_->get({Bytes(key)}, kv::Keyspace::system));
    return row.record.has_value();
  }

 private:
  const DataDir& dir_;
  const NodeId id_ = crypto::KeyPair::from_seed(dir_.node()->node_seed).id();
  Problems& problems_;
  module::LogSpans logs_;
  const std::unique_ptr<store::Store> empty_ = store::open_memory();
  std::unique_ptr<kv::StateMachine> catalogs_;
};

Result<VerifyReport> verify_node(const std::string& path, Json head, const std::function<bool()>& stop) {
  Problems problems;
  Json found = Json::object();
  ASPEN_CHECK(store::claim_rocksdb());
  auto dir = DataDir::open(path);
  if (!dir && dir.error().code == Code::IN_USE) return forward_error(std::move(dir));
  if (!dir) {
    problems.add(dir.error());
    return std::move(problems).report(std::move(head), found);
  }
  const NodeFile& node = *(*dir)->node();
  found["node_id"] = crypto::KeyPair::from_seed(node.node_seed).id().to_string();
  found["network_id"] = node.network.to_string();
  if (node.restoring) {
    problems.add(Error(Code::CORRUPT, path + ": a restore of a backup was interrupted; do it again"));
    return std::move(problems).report(std::move(head), found);
  }
  std::error_code error;
  std::optional<Log> log;
  std::optional<kv::StoreContents> state;
  if (fs::exists(path + "/journal/OWNER", error) || error) {
    ASPEN_CHECK(problems.passed(read_log(**dir, log)));
  } else {
    ASPEN_CHECK(problems.passed(check_present(!node.has_log, path + "/journal")));
  }
  if (fs::exists(path + "/state/OWNER", error) || error) {
    ASPEN_CHECK(problems.passed(read_state(**dir, log, state, stop)));
  } else {
    ASPEN_CHECK(problems.passed(check_present(!node.has_log || node.data_only, path + "/state")));
  }
  VerifiedMember member(**dir, log, problems);
  member.stop = stop;
  for (const module::Descriptor* one : module::schema().modules()) {
    if (one->verifier != nullptr) member.note(one->verifier()->verify(member));
    if (stop()) return fail(Code::CANCELLED, "the check was cancelled");
  }
  found.update(member.found);
  if (log) found["log"] = log->json;
  if (state) found["state"] = describe(state->state);
  if (state) {
    for (const Error& problem : state->problems) problems.add(problem);
  }
  if (log && state)
    member.note(module::check_fit(log->spans[kStoreGroup], state->state.applied, state->restored, path));
  return std::move(problems).report(std::move(head), found);
}

}  // namespace

Result<VerifyReport> verify_directory(const std::string& path, const std::function<bool()>& stop) {
  crypto::initialize();
  std::error_code error;
  if (fs::exists(path + "/node", error)) return verify_node(path, {{"kind", "node"}, {"path", path}}, stop);
  if (error) return fail(Code::IO, "cannot read {}: {}", path, error.message());
  return verify_backup(
      path, [](const std::string& folder) { return journal::PosixDirectory::existing(folder); }, stop);
}

Result<module::SavedReplicas> saved_replicas(const DataDir& dir, std::vector<raft::EntryPtr> entries) {
  Problems unused;
  VerifiedMember member(dir, Log{.json = {}, .entries = std::move(entries), .spans = {}}, unused);
  module::SavedReplicas replicas;
  for (const module::Descriptor* one : module::schema().modules()) {
    if (one->verifier != nullptr) ASPEN_CHECK(one->verifier()->list(member, replicas));
  }
  return replicas;
}

Result<std::vector<module::Adoption>> unlisted_files(const DataDir& dir) {
  Problems unused;
  VerifiedMember member(dir, Log(), unused);
  std::vector<module::Adoption> adoptions;
  for (const module::Descriptor* one : module::schema().modules()) {
    if (one->verifier != nullptr) ASPEN_CHECK(one->verifier()->adopt(member, adoptions));
  }
  return adoptions;
}

Result<VerifyReport> verify_backup(const std::string& path, const OpenFolder& open_folder,
                                   const std::function<bool()>& stop) {
  Problems problems;
  Json found = Json::object();
  Result<> checked = check_backup(path, open_folder, found, stop);
  const bool unread = !checked && checked.error().code != Code::CORRUPT;
  if (unread && !check_backup_path(path)) return std::unexpected(checked.error());
  if (!checked && checked.error().code == Code::NOT_FOUND) {
    return fail(Code::NOT_FOUND, "{} holds neither a node nor a backup", path);
  }
  ASPEN_CHECK(problems.passed(checked));
  return std::move(problems).report({{"kind", "backup"}, {"path", backup_name(path)}}, found);
}

}  // namespace aspen::node
