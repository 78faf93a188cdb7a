#include "core/modules/inspect/hangs.h"

#include "core/base/printable.h"
#include "core/modules/jobs/types.h"

namespace aspen::inspect {
namespace {

struct Hang {
  std::string subject;
  std::string kind;  // the same for all runs of one step or method
  const char* remedy;
};

std::optional<Hang> hang_of(const Entry& entry, const Listing& listing) {
  if (entry.age < kHungAgeMin || entry.time_left != 0 || entry.abandoned) return std::nullopt;
  if (entry.kind == Kind::handler && entry.name == "actor") {
    const size_t space = std::min(entry.object.find(' '), entry.object.size());
    return Hang{fmt::format("the method{} of the actor {}", entry.object.substr(space),
                            entry.object.substr(0, space)),
                entry.object.substr(0, entry.object.find('/')) + entry.object.substr(space),
                "if it hangs, restart that program; give the kind a method timeout"};
  }
  if (entry.name != jobs::kStepActivity || entry.parent == 0 || entry.parent > listing.entries.size())
    return std::nullopt;
  const std::string& job = listing.entries[entry.parent - 1].object;
  return Hang{fmt::format("the step \"{}\" of job {}", entry.object, job),
              job.substr(0, job.rfind('/') + 1) + entry.object,
              "if it hangs, restart that program or use `aspen job terminate`; give the step a timeout"};
}

}  // namespace

std::vector<module::Diagnosis::Problem> find_hangs(const Listings& listings) {
  std::vector<module::Diagnosis::Problem> problems;
  std::set<std::pair<std::string, std::string>> named;
  for (const auto& [node, listing] : listings) {
    for (const Entry& entry : listing.entries) {
      const std::optional<Hang> hang = hang_of(entry, listing);
      if (!hang || problems.size() == kHangsMax || !named.emplace(entry.store, hang->kind).second) continue;
      const std::string detail = fmt::format("{}{} has run for {} s without a timeout, in {}", hang->subject,
                                             entry.store.empty() ? "" : " in the store " + entry.store,
                                             entry.age / kSecond, module::describe(node, listing.process));
      problems.push_back({false, printable_message(detail), hang->remedy});
    }
  }
  return problems;
}

}  // namespace aspen::inspect
