#include "core/node/verify.h"

#include <cstring>
#include <filesystem>
#include <nlohmann/json.hpp>

#include "core/backup/backup_reader.h"
#include "core/backup/backup_references.h"
#include "core/backup/coded_directory.h"
#include "core/backup/replayed_state.h"
#include "core/base/mutant.h"
#include "core/group/program_machine.h"
#include "core/group/protocol.h"
#include "core/journal/overlay_directory.h"
#include "core/journal/posix_directory.h"
#include "core/modules/blob/files.h"
#include "core/modules/eventlog/files.h"
#include "core/modules/list.h"
#include "core/modules/stores/catalog.h"
#include "core/node/data_dir.h"
#include "core/node/verify_catalog.h"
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
      if (!denied_ && error.message.contains(std::strerror(cause))) denied_ = error.message;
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

Result<> check_backup(const std::string& path, Json& found, const std::function<bool()>& stop) {
  ASPEN_TRY(auto directory, journal::PosixDirectory::existing(path));
  ASPEN_TRY(auto reader, BackupReader::open(std::move(directory), path));
  found["backup"] = Json::parse(summary(reader->manifest()), nullptr, false);
  BackupReferences references(module::schema());
  BackupCheck check(*reader, &references);
  for (bool more = true; more;) {
    if (stop()) return fail(Code::CANCELLED, "the check was cancelled");
    ASPEN_TRY(more, check.step());
  }
  BackupManifest counted = reader->manifest();
  counted.stores = references.stores();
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
  raft::Index last = 0;
  std::vector<raft::EntryPtr> entries;
  std::set<uint64_t> named_stores;  // the ids of those whose log is not empty
};

Result<> read_log(DataDir& dir, std::optional<Log>& log) {
  ASPEN_TRY(auto below, dir.open_journal());
  journal::OverlayDirectory directory(*below);
  ASPEN_TRY(auto logs,
            raft::LogJournal::open(directory, {.random = [] { return rt::system_env().random_u64(); }}));
  log.emplace();
  log->json = {{"groups", logs->groups().size()}, {"segments", logs->segments()}};
  for (raft::GroupId group : logs->groups()) {
    ASPEN_TRY(raft::Durable durable, logs->load(group));
    if (is_named_store_group(group) && durable.snapshot.index + durable.entries.size() > 0)
      log->named_stores.insert(group - kNamedStoreGroupsAfter);
    if (group != kStoreGroup || dir.node()->data_only) continue;
    log->first = durable.snapshot.index + 1;
    log->last = durable.snapshot.index + durable.entries.size();
    log->json.update(Json{{"first", log->first}, {"last", log->last}, {"term", durable.hard_state.term}});
    log->entries = std::move(durable.entries);
  }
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

// The same that a start asks (raft::Driver::open): what is in the log after the state can be applied to it.
Result<> check_fit(const Log& log, const kv::StoreContents& state, const std::string& path) {
  const raft::Index applied = state.state.applied;
  bool log_follows = state.restored && state.restored->index == applied;  // it is begun by the next start
  if (ASPEN_MUTANT("node-verify-state-alone")) return {};
  if (applied > log.last && !log_follows) {
    return fail(Code::CORRUPT, "{}: the state has applied entry {} but the log ends at {}", path, applied,
                log.last);
  }
  if (applied + 1 < log.first) {
    return fail(Code::CORRUPT, "{}: the state has applied entry {} but the log begins at {}", path, applied,
                log.first);
  }
  return {};
}

Result<> check_present(bool present, const std::string& path) {
  if (present) return {};
  return fail(Code::CORRUPT, "{} is missing; a member whose network lives on may be emptied and joined again",
              path);
}

Result<> check_event_logs(const std::string& path, Problems& problems, Json& found,
                          const std::function<bool()>& stop) {
  auto directory = journal::PosixDirectory::existing(path + "/" + eventlog::kFolder);
  if (!directory && directory.error().code == Code::NOT_FOUND) return {};
  if (!directory) return forward_error(std::move(directory));
  const auto report = [&problems](const Error& problem) { problems.add(problem); };
  ASPEN_TRY(found["event_logs"], eventlog::verify_files(*std::move(directory), report, stop));
  uint64_t bytes = 0;
  std::error_code error;
  for (const fs::directory_entry& file : fs::directory_iterator(path + "/" + eventlog::kFolder, error)) {
    if (const uintmax_t size = file.file_size(error); !error && file.path().filename() != "OWNER")
      bytes += size;
  }
  found["event_log_bytes"] = bytes;
  return {};
}

Result<> check_blobs(const std::string& path, Json& found, Problems& problems,
                     const std::function<bool()>& stop) {
  if (std::error_code error; !fs::exists(path, error) && !error) return {};
  ASPEN_TRY(const auto directory, journal::PosixDirectory::existing(path));
  ASPEN_TRY(const blob::Verified verified, blob::verify_files(*directory, path, stop));
  for (const Error& problem : verified.problems) problems.add(problem);
  if (verified.blobs > 0) found["blobs"] = {{"count", verified.blobs}, {"bytes", verified.bytes}};
  return {};
}

// After a crash the state trails the journal, so the rest of that is applied to a scratch copy.
Result<ExpectedHoldings> read_catalogs(const DataDir& dir, const Log& log) {
  auto rows = store::check_rocksdb(dir.path() + "/state");
  if (!rows && rows.error().code != Code::NOT_FOUND) return forward_error(std::move(rows));
  const std::unique_ptr<store::Store> empty = store::open_memory();
  ASPEN_TRY(const auto machine,
            replay(rows ? *std::move(rows) : empty->snapshot(), &module::schema().extension(), log.entries));
  return expected_holdings(*machine, crypto::KeyPair::from_seed(dir.node()->node_seed).id());
}

Result<> folder_missing(const std::string& path, const std::string& contents) {
  return fail(
      Code::CORRUPT,
      "{} is missing, with {}; a running member copies what it lacks from other members, if they have it",
      path, contents);
}

Result<> check_named_stores(DataDir& dir, const std::optional<Log>& log, const ExpectedHoldings& expected,
                            Problems& problems, Json& found, const std::function<bool()>& stop) {
  ASPEN_TRY(const std::vector<uint64_t> folders, dir.stores());
  std::set<uint64_t> ids(folders.begin(), folders.end());
  const std::set<uint64_t> logged = log ? log->named_stores : std::set<uint64_t>();
  ids.insert(logged.begin(), logged.end());
  const auto check = [&](uint64_t id, const std::string& path, const std::string& name) -> Result<> {
    ASPEN_TRY(auto rows, store::check_rocksdb(path));
    ASPEN_TRY(const kv::StoreContents contents, kv::scan_store(std::move(rows), stop));
    for (const Error& problem : contents.problems) problems.add(problem);
    found["stores"].push_back({{"id", id},
                               {"name", name.empty() ? Json() : Json(name)},
                               {"keys", contents.state.keys},
                               {"key_bytes", contents.state.key_bytes},
                               {"bytes", contents.state.bytes}});
    return {};
  };
  for (const uint64_t id : ids) {
    const std::string path = fmt::format("{}/stores/{}", dir.path(), id);
    const std::string name = expected.store_names.contains(id) ? expected.store_names.at(id) : "";
    Result<> checked = check(id, path, name);
    if (!checked && checked.error().code == Code::NOT_FOUND) {
      if (!logged.contains(id)) continue;  // it was being created, and has no state yet
      checked =
          folder_missing(path, "the replica of " + (name.empty() ? "a named store" : stores::title(name)));
    }
    ASPEN_CHECK(problems.passed(checked));
  }
  if (!folders.empty()) found["named_stores"] = folders.size();
  return {};
}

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
  if (fs::exists(path + "/groups/OWNER", error) || error) {
    auto groups = journal::PosixDirectory::existing(path + "/groups");
    if (groups) {
      ProgramMachine::check_files(**groups, [&problems](const Error& problem) { problems.add(problem); });
    } else {
      problems.add(groups.error());
    }
  }
  // Whatever keeps the catalogs from being read is reported by the other checks.
  ExpectedHoldings expected;
  if (log && !node.data_only) expected = read_catalogs(**dir, *log).value_or(ExpectedHoldings());
  // A data member has no catalog, but makes the folder when it first starts.
  const bool holds_blobs = expected.blobs > 0 || (node.data_only && node.has_log);
  const std::string blobs = path + "/" + blob::kDirectoryName;
  if (holds_blobs && !fs::exists(blobs, error) && !error)
    ASPEN_CHECK(problems.passed(folder_missing(blobs, "this member's copies of blobs")));
  ASPEN_CHECK(problems.passed(check_blobs(blobs, found, problems, stop)));
  ASPEN_CHECK(problems.passed(check_event_logs(path, problems, found, stop)));
  ASPEN_CHECK(problems.passed(check_named_stores(**dir, log, expected, problems, found, stop)));
  if (log) found["log"] = log->json;
  if (state) found["state"] = describe(state->state);
  if (state) {
    for (const Error& problem : state->problems) problems.add(problem);
  }
  if (log && state) ASPEN_CHECK(problems.passed(check_fit(*log, *state, path)));
  return std::move(problems).report(std::move(head), found);
}

}  // namespace

Result<VerifyReport> verify_directory(const std::string& path, const std::function<bool()>& stop) {
  crypto::initialize();
  std::error_code error;
  if (fs::exists(path + "/node", error)) return verify_node(path, {{"kind", "node"}, {"path", path}}, stop);
  if (error) return fail(Code::IO, "cannot read {}: {}", path, error.message());
  Problems problems;
  Json found = Json::object();
  Result<> checked = check_backup(path, found, stop);
  if (!checked && checked.error().code == Code::NOT_FOUND) {
    return fail(Code::NOT_FOUND, "{} holds neither a node nor a backup", path);
  }
  ASPEN_CHECK(problems.passed(checked));
  return std::move(problems).report({{"kind", "backup"}, {"path", path}}, found);
}

}  // namespace aspen::node
