#include "core/modules/inspect/rows.h"

#include <ranges>

#include "core/base/printable.h"
#include "core/modules/inspect/resources.h"
#include "core/modules/jobs/types.h"

namespace aspen::inspect {
namespace {

constexpr const char* kKindNames[] = {"operation", "handler",    "hold",   "region",
                                      "task",      "obligation", "unknown"};

using Occupants = std::map<Resource, std::set<NodeId>>;

std::string and_more(size_t count) {
  return count > 1 ? fmt::format(" and {} more", count - 1) : "";
}

std::string in_the_way(const Entry& entry, const NodeId& node, const Listings& listings,
                       const Occupants& occupants) {
  for (const Resource& wanted : wanted_by(entry, node)) {
    const auto found = occupants.find(wanted);
    if (found == occupants.end()) continue;
    const NodeId& first = *found->second.begin();
    const bool held = wanted.kind == "lock" || wanted.kind == "semaphore" || wanted.kind == "election";
    return fmt::format("; {} {} {}{}", wanted.name, held ? "is held by" : "runs in",
                       module::describe(first, listings.at(first).process), and_more(found->second.size()));
  }
  return "";
}

std::string awaited_by_handler(const Entry& handler, const Listing& listing, std::vector<uint32_t> children) {
  std::erase_if(children, [&](uint32_t child) {
    const Entry& entry = listing.entries[child - 1];
    return entry.kind != Kind::operation || entry.name == "held_wait_lost" || entry.name == "keep_lease";
  });
  // A workflow's turn and its waits say less than its steps and calls.
  const auto is_vague = [&](uint32_t child) {
    const std::string& name = listing.entries[child - 1].name;
    return name == "jobs_worker_turn" || name == jobs::kWaitActivity;
  };
  if (!std::ranges::all_of(children, is_vague)) std::erase_if(children, is_vague);
  std::string text = "the program's own code";
  if (!children.empty()) {
    const Entry& first = listing.entries[children.front() - 1];
    text = fmt::format("{}{}{}{}", first.name, first.object.empty() ? "" : " ", first.object,
                       and_more(children.size()));
  }
  return handler.abandoned ? text + "; nobody waits for its answer any more" : text;
}

void add_rows(const NodeId& node, const Listings& listings, const Occupants& occupants,
              std::vector<Row>& rows) {
  const Listing& listing = listings.at(node);
  std::vector<std::vector<uint32_t>> children(listing.entries.size() + 1);
  for (uint32_t number = 1; number <= listing.entries.size(); ++number) {
    const uint32_t parent = listing.entries[number - 1].parent;
    children[parent < number ? parent : 0].push_back(number);
  }
  std::vector<std::pair<uint32_t, uint32_t>> stack;  // an entry's number, and its parent's row
  for (const uint32_t root : children[0] | std::views::reverse) stack.emplace_back(root, 0);
  while (!stack.empty()) {
    const auto [number, parent] = stack.back();
    stack.pop_back();
    const Entry& entry = listing.entries[number - 1];
    const std::string awaits = entry.kind == Kind::handler
                                   ? awaited_by_handler(entry, listing, children[number])
                                   : entry.awaits + in_the_way(entry, node, listings, occupants);
    rows.push_back({.id = static_cast<uint32_t>(rows.size() + 1),
                    .parent = parent,
                    .kind = kKindNames[std::to_underlying(entry.kind)],
                    .name = printable_message(entry.name),
                    .object = printable_message(entry.object),
                    .store = printable_message(entry.store),
                    .age = entry.age,
                    .time_left = entry.time_left,
                    .awaits = printable_message(awaits),
                    .task = entry.origin.task,
                    .caller = entry.caller,
                    .node = node,
                    .host = printable_message(listing.process.host),
                    .program = printable_message(listing.process.program),
                    .pid = listing.process.pid});
    for (const uint32_t child : children[number] | std::views::reverse)
      stack.emplace_back(child, rows.back().id);
  }
}

}  // namespace

std::vector<Row> to_rows(const Listings& listings) {
  Occupants occupants;
  for (const auto& [node, listing] : listings) {
    for (const Entry& entry : listing.entries) {
      if (const std::optional<Resource> occupied = occupied_by(entry)) occupants[*occupied].insert(node);
    }
  }
  std::vector<Row> rows;
  for (const auto& [node, listing] : listings) add_rows(node, listings, occupants, rows);
  return rows;
}

}  // namespace aspen::inspect
