#include "core/modules/inspect/resources.h"

#include <ranges>

namespace aspen::inspect {
namespace {

constexpr std::pair<std::string_view, std::string_view> kWaits[] = {
    {"lock_acquire", "lock"},          {"semaphore_acquire", "semaphore"},
    {"election_campaign", "election"}, {"jobs_result", "job"},
    {"jobs_worker_result", "job"},     {"actor_call", "actor"},
    {"daemon_call", "daemon"},         {"rpc_call", "call"}};

// An actor is followed by its method.
std::string first_name(const Entry& entry) {
  return entry.object.substr(0, entry.object.find(' '));
}

}  // namespace

std::string Resource::to_string() const {
  return fmt::format("{} {}{}{}", kind == "worker" ? "a slot for" : "the " + kind, name,
                     store.empty() ? "" : " in the store ", store);
}

std::optional<Resource> occupied_by(const Entry& entry) {
  if ((entry.kind != Kind::hold && entry.kind != Kind::handler) || entry.abandoned) return std::nullopt;
  if (entry.name == "call") return Resource{"call", entry.object, "", entry.caller};
  return Resource{entry.name == "read_lock" ? "lock" : entry.name, first_name(entry), entry.store};
}

std::vector<Resource> wanted_by(const Entry& entry, const NodeId& node) {
  const auto* wait = std::ranges::find(kWaits, entry.name, [](const auto& one) { return one.first; });
  if (entry.kind != Kind::operation || wait == std::end(kWaits)) return {};
  if (wait->second == "call") return {{"call", entry.object, "", node}};
  if (wait->second != "lock") return {{std::string(wait->second), first_name(entry), entry.store}};
  std::vector<Resource> locks;
  for (const auto name : std::views::split(entry.object, ' '))
    locks.push_back({"lock", std::string(name.begin(), name.end()), entry.store});
  return locks;
}

Resource workers_for(const Resource& job) {
  return {"worker", job.name.substr(0, job.name.rfind('/')), job.store};
}

}  // namespace aspen::inspect
