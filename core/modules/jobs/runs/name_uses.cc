#include "core/modules/jobs/runs/name_uses.h"

namespace aspen::jobs {

Disorder NameUses::add(const std::string& name, const Issued& one, Disorder disorder, bool recurs) {
  Uses& uses = by_name_[name];
  const Issued* previous = std::exchange(uses.last, &one);
  const Command& command = one.command;
  if (command.kind == CommandKind::sleep || command.kind == CommandKind::deadline) {
    const bool follows_disorder = std::exchange(uses.disorder, disorder) != Disorder::none;
    const bool has_rival = previous != nullptr && (previous->is_open() || follows_disorder);
    return has_rival && previous->command.duration != command.duration ? disorder : Disorder::none;
  }
  uses.disorder = std::max(uses.disorder, disorder);
  if (previous != nullptr && (command.branch == 0 || command.branch != previous->command.branch))
    uses.shared = true;
  const bool is_ambiguous = uses.disorder == Disorder::moved ? recurs || previous != nullptr : uses.shared;
  return is_ambiguous ? uses.disorder : Disorder::none;
}

}  // namespace aspen::jobs
