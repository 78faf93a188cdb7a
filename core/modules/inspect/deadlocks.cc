#include "core/modules/inspect/deadlocks.h"

#include <fmt/ranges.h>

#include <ranges>

#include "core/base/printable.h"
#include "core/modules/inspect/wait_graph.h"
#include "core/modules/jobs/types.h"

namespace aspen::inspect {
namespace {

using Vertex = WaitGraph::Vertex;

constexpr size_t kNamedMax = 16;         // parties of a cycle, and holds of a party
constexpr size_t kWaitsOfPartyMax = 64;  // different resources

// With `guesses` it also takes the waits that may be another task's than the holder's.
class Search {
 public:
  Search(const Listings& listings, const IdleJobs& jobs, bool guesses)
      : listings_(listings), guesses_(guesses) {
    for (const auto& [node, listing] : listings) note_waits(node, listing);
    for (const auto& [node, listing] : listings) add_occupants(node, listing);
    add_idle_jobs(jobs);
  }

  std::vector<WaitGraph::Cycle> cycles() const { return graph_.cycles(); }
  std::set<Resource> stuck_resources() const;
  bool touches(const WaitGraph::Cycle& cycle, const std::set<Resource>& resources) const {
    return std::ranges::any_of(cycle, [&](Vertex one) {
      return resources_.contains(one) && resources.contains(resources_.at(one));
    });
  }
  std::string describe(const WaitGraph::Cycle& cycle) const;

 private:
  using Waits = std::map<Resource, DurationNs>;  // with the age of the newest wait
  struct Party {
    NodeId node;
    const Entry* entry;  // a hold, a handler, or a request for several locks
  };

  Vertex vertex_of(const Resource& resource);
  Vertex add_party(const NodeId& node, const Entry& entry);
  void note_waits(const NodeId& node, const Listing& listing);
  void add_occupants(const NodeId& node, const Listing& listing);
  void add_waits_of_holder(Vertex party, const Resource& held);
  void add_idle_jobs(const IdleJobs& jobs);
  std::string describe(const Party& party) const;

  const Listings& listings_;
  const bool guesses_;
  WaitGraph graph_;
  std::map<Resource, Vertex> vertices_;
  std::map<Vertex, Resource> resources_;
  std::map<Vertex, Party> parties_;
  std::map<std::pair<NodeId, rt::Origin>, Waits> task_waits_;
  std::map<std::pair<NodeId, uint64_t>, Waits> handler_waits_;
  std::map<std::pair<NodeId, uint64_t>, std::set<Resource>> handler_holds_;
  std::set<std::pair<NodeId, uint64_t>> timed_;  // workflows that a timer or a signal can let go on
  std::map<Resource, uint64_t> waiters_, occupants_;
};

Vertex Search::vertex_of(const Resource& resource) {
  const auto [found, is_new] = vertices_.try_emplace(resource);
  if (is_new) {
    found->second = graph_.add();
    resources_.emplace(found->second, resource);
  }
  return found->second;
}

Vertex Search::add_party(const NodeId& node, const Entry& entry) {
  return parties_.emplace(graph_.add(), Party{node, &entry}).first->first;
}

void Search::note_waits(const NodeId& node, const Listing& listing) {
  for (const Entry& entry : listing.entries) {
    if (const std::optional<Resource> occupied = occupied_by(entry)) {
      ++occupants_[*occupied];
      if (entry.kind == Kind::hold && entry.origin.handler != 0)
        handler_holds_[{node, entry.origin.handler}].insert(*occupied);
    }
    if (entry.kind == Kind::operation && entry.name == jobs::kWaitActivity)
      timed_.emplace(node, entry.origin.handler);
    for (const Resource& wanted : wanted_by(entry, node)) {
      ++waiters_[wanted];
      for (Waits* waits :
           {&task_waits_[{node, entry.origin}], &handler_waits_[{node, entry.origin.handler}]}) {
        if (waits->size() < kWaitsOfPartyMax) (*waits)[wanted] = entry.age;
      }
    }
  }
}

void Search::add_occupants(const NodeId& node, const Listing& listing) {
  std::map<std::pair<Resource, uint32_t>, Vertex> workers;  // by their concurrency
  for (const Entry& entry : listing.entries) {
    // A request for several locks keeps those that are free while it waits for the others.
    if (const std::vector<Resource> locks = wanted_by(entry, node); guesses_ && locks.size() > 1) {
      const Vertex party = add_party(node, entry);
      for (const Resource& lock : locks)
        occupants_.contains(lock) ? graph_.connect(party, vertex_of(lock))
                                  : graph_.connect(vertex_of(lock), party);
    }
    const std::optional<Resource> occupied = occupied_by(entry);
    if (!occupied) continue;
    const Vertex resource = vertex_of(*occupied);
    const Vertex party = add_party(node, entry);
    graph_.connect(resource, party, entry.units);
    if (entry.kind == Kind::hold) {
      graph_.set_threshold(resource, entry.capacity);
      add_waits_of_holder(party, *occupied);
      continue;
    }
    if (timed_.contains({node, entry.origin.handler})) continue;
    for (const auto& [wanted, age] : handler_waits_[{node, entry.origin.handler}])
      graph_.connect(party, vertex_of(wanted));
    // One node's calls of one method cannot be told apart, so all must be stuck.
    if (entry.name == "call")
      graph_.set_threshold(resource, std::max(waiters_[*occupied], occupants_[*occupied]));
    if (entry.name != "job") continue;
    const auto [worker, is_new] = workers.try_emplace({workers_for(*occupied), entry.capacity});
    if (is_new) {
      worker->second = graph_.add();
      graph_.set_threshold(worker->second, entry.capacity);
      graph_.connect(vertex_of(workers_for(*occupied)), worker->second);
    }
    graph_.connect(worker->second, party);
  }
}

void Search::add_waits_of_holder(Vertex party, const Resource& held) {
  const auto [node, hold] = parties_.at(party);
  const auto [handler, task] = hold->origin;
  const Waits& own = task_waits_[{node, hold->origin}];
  // A loop that takes permits and passes them to other tasks is usual.
  if (held.kind == "semaphore" && own.contains(held) && (handler == 0 || !guesses_)) return;
  // A task without an operation may await other tasks of its handler.
  const bool widens = own.empty() && handler != 0;
  const bool certain = task != 0 && !widens;
  if (!certain && !guesses_) return;
  for (const auto& [wanted, age] : widens ? handler_waits_[{node, handler}] : own) {
    if (age > hold->age) continue;                        // the task has gone on since
    if (!certain && wanted.kind == "election") continue;  // a standby waits for ever
    // Tasks of one program often queue for one lock. A task may also have passed its lock on.
    if (wanted == held && !(certain && guesses_)) continue;
    // In a fan-out, the tasks of one handler queue for what the others hold.
    if (!certain && handler_holds_[{node, handler}].contains(wanted)) continue;
    graph_.connect(party, vertex_of(wanted));
  }
}

void Search::add_idle_jobs(const IdleJobs& jobs) {
  for (const auto& [job, waits] : jobs.waits) {
    graph_.set_threshold(vertex_of(job), waits.size());
    for (const Resource& wanted : waits) graph_.connect(vertex_of(job), vertex_of(wanted));
  }
  for (const auto& [kind, count] : jobs.workers) graph_.set_threshold(vertex_of(kind), count);
}

std::set<Resource> Search::stuck_resources() const {
  const std::vector<bool> stuck = graph_.stuck();
  std::set<Resource> found;
  for (const auto& [vertex, resource] : resources_) {
    if (stuck[vertex]) found.insert(resource);
  }
  return found;
}

std::string Search::describe(const Party& party) const {
  const Listing& listing = listings_.at(party.node);
  const rt::Origin origin = party.entry->origin;
  std::vector<std::string> facts;
  for (const Entry& entry : listing.entries) {
    const bool whole_handler = entry.kind == Kind::handler || party.entry->kind == Kind::handler;
    if (whole_handler ? entry.origin.handler != origin.handler : entry.origin != origin) continue;
    const std::optional<Resource> occupied = occupied_by(entry);
    if (occupied && (facts.size() < kNamedMax || &entry == party.entry))
      facts.push_back((entry.kind == Kind::hold ? "holds " : "runs ") + occupied->to_string());
  }
  if (party.entry->kind == Kind::operation)
    facts.push_back("is in line for the locks " + party.entry->object);
  return fmt::format("{} {}", module::describe(party.node, listing.process), fmt::join(facts, ", "));
}

std::string Search::describe(const WaitGraph::Cycle& cycle) const {
  std::vector<std::string> links;
  for (size_t i = 0; i < cycle.size(); ++i) {
    const auto wanted = resources_.find(cycle[(i + 1) % cycle.size()]);
    if (wanted == resources_.end()) continue;
    if (links.size() == kNamedMax) return fmt::format("{}; and more", fmt::join(links, "; "));
    const auto party = parties_.find(cycle[i]);
    const std::string who =
        party != parties_.end() ? describe(party->second) + " and" : resources_.at(cycle[i]).to_string();
    links.push_back(fmt::format("{} waits for {}", who, wanted->second.to_string()));
  }
  return fmt::to_string(fmt::join(links, "; "));
}

}  // namespace

std::vector<module::Diagnosis::Problem> find_deadlocks(const Listings& listings, const IdleJobs& jobs) {
  std::vector<module::Diagnosis::Problem> problems;
  std::set<Resource> explained;
  for (const bool guesses : {false, true}) {
    const Search search(listings, jobs, guesses);
    for (const WaitGraph::Cycle& cycle : search.cycles()) {
      if (problems.size() == kDeadlocksMax || search.touches(cycle, explained)) continue;
      problems.push_back(
          {.failure = !guesses,
           .detail =
               printable_message((guesses ? "possible deadlock: " : "deadlock: ") + search.describe(cycle)),
           .remedy =
               guesses ? "unless other tasks of these programs release what is held, stop one of them; see "
                         "`aspen inspect`"
                       : "stop one of these programs, or cancel a job; then change the order of their waits; "
                         "see `aspen inspect`"});
    }
    explained = search.stuck_resources();
  }
  return problems;
}

}  // namespace aspen::inspect
