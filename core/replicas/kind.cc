#include "core/replicas/kind.h"

#include <fmt/chrono.h>

#include "core/rt/timeout.h"

namespace aspen::replicas {

rt::Task<Result<std::vector<Entry>>> Kind::list(rt::Cx& cx, bool stale) {
  if (catalog_ == nullptr) co_return std::vector<Entry>();
  co_return co_await rt::timeout(cx, 2 * kSecond, [&](rt::Cx& task) { return catalog_->list(task, stale); });
}

rt::Task<Result<std::vector<Object>>> Kind::objects(rt::Cx& cx, std::shared_ptr<const Census> census,
                                                    bool stale, Targets& targets) {
  ASPEN_CO_TRY(std::vector<Entry> entries, co_await list(cx, stale));
  // A program's group may have parts before it has a row.
  for (const auto& [node, answer] : census->answers) {
    for (const auto& [group, part] : answer.parts) {
      if (node::is_program_group(group) && owns(group) && !part.config.empty() &&
          std::ranges::count(entries, group, &Entry::group) == 0)
        entries.push_back({std::to_string(group), group});
    }
  }
  std::vector<Object> all;
  for (Entry& entry : entries) {
    Quorum quorum = quorum_of(*census, entry, &targets);
    all.push_back({census, std::move(entry), std::move(quorum)});
  }
  co_return all;
}

rt::Task<Result<>> Kind::recover(rt::Cx& /*cx*/, node::Groups& groups, Entry entry, raft::Term term) {
  if (term == 0)
    co_return fail(Code::CORRUPT, "{} has lost its only Raft log; restore a backup", title_of(entry));
  if (node::Group* group = groups.find(entry.group)) co_return group->force_sole_voter(term);
  co_return fail(Code::UNAVAILABLE, "{} is not open on the member with its newest replica", title_of(entry));
}

std::string Kind::describe_gap(const Entry& /*entry*/, Recovery& outcome) {
  return fmt::format("writes after {} may be missing, and numbers that they gave out may be given again",
                     utc_text(outcome.time));
}

std::vector<Kind*> kinds_of(const module::ModuleSet& modules) {
  std::vector<Kind*> all;
  for (const auto& one : modules.all()) {
    if (auto* kind = dynamic_cast<Kind*>(one->custodian())) all.push_back(kind);
  }
  return all;
}

std::vector<Part> parts_of(node::Groups& groups) {
  std::vector<Part> parts;
  for (const auto& [id, end] : groups.log_ends()) {
    const node::Group* open = groups.find(id);
    const bool running = open != nullptr && !open->driver().failure();
    parts.push_back({id, end.peer, end.term, end.last_index, end.last_term,
                     end.config.members.empty() ? Bytes() : raft::encode(end.config), running,
                     running && open->leads()});
  }
  return parts;
}

Fault fault_of(raft::GroupId group, const Error& failure) {
  const bool damaged = failure.code == Code::CORRUPT;
  return {group, ((damaged ? "is damaged: " : "has stopped: ") + failure.message).substr(0, kCauseBytesMax),
          damaged};
}

std::optional<Fault> fault_of(const node::Group& group) {
  const raft::Driver& driver = group.driver();
  // Only its owner can tell whether the damage lasts.
  if (driver.failure()) return fault_of(group.id(), {Code::IO, driver.failure()->message});
  if (driver.receiving()) return Fault{group.id(), "is receiving a snapshot"};
  if (!driver.trouble().empty())
    return Fault{group.id(), ("cannot store data: " + driver.trouble()).substr(0, kCauseBytesMax)};
  if (driver.leader() == raft::kNobody) return Fault{group.id(), "hears no leader"};
  return std::nullopt;
}

std::string utc_text(WallNs time) {
  return fmt::format("{:%FT%TZ}", std::chrono::sys_seconds(std::chrono::seconds(time / kSecond)));
}

}  // namespace aspen::replicas
