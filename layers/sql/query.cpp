#include "layers/sql/query.hpp"

#include "layers/support/store_names.hpp"

namespace sql {
namespace {

Strings own_prefixes(const aspen::Node& node, std::string_view permission) {
  Strings prefixes;
  for (const aspen::AllowedPrefix& one : node.ticket_prefixes(permission).get())
    prefixes.push_back(one.prefix);
  return prefixes;
}

Extent extent_of(const aspen::LogInfo& info) {
  return {info.id, info.first, info.end, info.leader};
}

}  // namespace

Access Access::of(const aspen::Node& node, const Prefixes& prefixes) {
  Access access{node.store_name(), prefixes(node.name_in_store("kv-read")), prefixes("log-read"), {}};
  if (!access.store.empty()) access.store_logs = prefixes(node.name_in_store("log-read"));
  return access;
}

Access Access::of(const aspen::Node& node) {
  return of(node, [&](const std::string& permission) { return own_prefixes(node, permission); });
}

bool Access::reads_log(const std::string& name) const {
  const auto log = layers::StoredName::of(name);
  return log.store.empty() ? covers(logs, name) : log.store == store && covers(store_logs, log.name);
}

bool covers(const Strings& prefixes, std::string_view name) {
  return std::ranges::any_of(prefixes, [&](const std::string& prefix) { return name.starts_with(prefix); });
}

Query::Query(aspen::Node node, Access access, Budget budget, std::stop_token stop)
    : node(std::move(node)), access(std::move(access)), budget(budget), stop_(std::move(stop)) {}

void Query::check(std::string_view waiting_for) {
  if (stop_.stop_requested()) throw Error(Code::kCancelled, "the query was cancelled");
  if (budget.time.count() != 0 && Clock::now() - began_ >= budget.time) {
    throw Error(Code::kDeadlineExceeded,
                "the query exceeded its time budget of " + std::to_string(budget.time.count() / 1'000'000) +
                    " ms" + (waiting_for.empty() ? "" : ", waiting for " + std::string(waiting_for)) +
                    "; narrow it, or raise the timeout");
  }
  keep_revision();
  if (on_check) on_check();
}

void Query::keep_revision() {
  if (brief || !snapshot.revision || (undo && undo->revision == snapshot.revision)) return;
  undo.emplace(node, access.keys, *snapshot.revision, budget.memory != 0 ? budget.memory : UINT64_MAX);
}

void Query::count_read(uint64_t rows) {
  rows_read += rows;
  if (budget.rows != 0 && rows_read > budget.rows) {
    throw Error(Code::kLimitExceeded, "the query read more than its budget of " +
                                          std::to_string(budget.rows) +
                                          " rows; narrow it, or raise rows_max");
  }
}

void Query::charge(uint64_t bytes) {
  memory_ += bytes;
  if (budget.memory != 0 && memory_ > budget.memory) {
    throw Error(Code::kLimitExceeded, "the query exceeded its memory budget of " +
                                          std::to_string(budget.memory) +
                                          " bytes; narrow it, or raise memory_max");
  }
}

bool Query::try_charge(uint64_t bytes) {
  if (budget.memory != 0 && memory_ + bytes > budget.memory / 2) return false;
  memory_ += bytes;
  return true;
}

void Query::finish(const aspen::detail::Pending& op, std::string_view source) {
  const std::stop_callback cancel(stop_, [&op] { op.cancel(); });
  while (!op.wait_for(std::chrono::milliseconds(25))) check(source);
  check(source);
}

void Query::fail(const Error& error, std::string_view source) {
  Error named(error.code, "cannot read " + std::string(source) + ": " + error.what());
  named.oldest_revision = error.oldest_revision;
  throw named;
}

const Extent& Query::log(const std::string& name) {
  if (const auto found = snapshot.logs.find(name); found != snapshot.logs.end()) return found->second;
  if (const std::string store = layers::StoredName::of(name).store; !store.empty() && store != access.store)
    throw Error(Code::kInvalidArgument, "the log `" + name + "` belongs to another store; query that store");
  Extent extent;
  try {
    if (!snapshot.all_logs && access.reads_log(name))
      extent = extent_of(wait(node.event_log_get(name), "the log `" + name + "`"));
  } catch (const Error& error) {
    // No log can have a name that the engine refuses.
    if (error.code != Code::kNotFound && error.code != Code::kInvalidArgument) throw;
  }
  return snapshot.logs[name] = extent;
}

const std::map<std::string, Extent>& Query::logs() {
  if (snapshot.all_logs) return snapshot.logs;
  const auto page = [&](const std::string& after) {
    return wait(node.event_log_list(after), "the list of logs");
  };
  for (const aspen::LogInfo& info : aspen::Listing<aspen::LogInfo>(&aspen::LogInfo::name, page)) {
    if (access.reads_log(info.name)) snapshot.logs.try_emplace(info.name, extent_of(info));
  }
  snapshot.all_logs = true;
  return snapshot.logs;
}

bool Query::sees(const Snapshot& earlier) {
  if (earlier.revision) {
    const auto op = node.kv_range({.prefix = access.keys.at(0),
                                   .limit = 1,
                                   .keys_only = true,
                                   .revision = snapshot.revision.value_or(0)});
    const uint64_t newest = wait(op, "the store").revision;
    if (!snapshot.revision) snapshot.revision = newest;
    if (snapshot.revision != earlier.revision) return false;
  }
  if (earlier.all_logs) {
    for (const auto& [name, extent] : logs()) {
      if (!earlier.logs.contains(name)) return false;
    }
  }
  return std::ranges::all_of(earlier.logs, [&](const auto& one) { return log(one.first) == one.second; });
}

}  // namespace sql
