#include "core/modules/copies/verify.h"

#include "core/group/groups.h"
#include "core/group/program_machine.h"

namespace aspen::copies {
namespace {

Result<> check_saved_state(module::StoppedMember& member, const std::string& name, journal::Directory* folder,
                           raft::GroupId group, const module::LogSpan& span) {
  const std::string title = fmt::format("the saved state of group {}", group);
  if (folder == nullptr) {
    member.note_missing(name, title);
    return {};
  }
  ASPEN_TRY(const auto saved, node::ProgramMachine::saved_state(*folder, group));
  // Until the Raft log is compacted, it has every command.
  if (saved == nullptr && span.compacted > 0)
    member.note_missing(fmt::format("{}/{:016x}-*.state", name, group), title);
  if (saved == nullptr) return {};
  const auto restored = node::ProgramMachine::restored_in(*saved);
  if (!restored) return {};  // check_files() has reported it
  return module::check_fit(span, saved->index().value_or(0), *restored, member.path(name) + ", " + title);
}

class GroupVerifier final : public module::Verifier {
 public:
  Result<> verify(module::StoppedMember& member) override {
    return verify_saved_states(member, "groups", member.logs());
  }

  Result<> list(module::StoppedMember& member, module::SavedReplicas& replicas) override {
    ASPEN_TRY(const auto folder, member.folder("groups"));
    if (folder == nullptr) return {};
    ASPEN_TRY(const std::vector<std::string> names, folder->list());
    for (const std::string& name : names) {
      const raft::GroupId group = std::strtoull(name.c_str(), nullptr, 16);
      ASPEN_TRY(const auto saved, node::ProgramMachine::saved_state(*folder, group));
      if (saved != nullptr) replicas[group] = {fmt::format("group {}", group), saved->index().value_or(0)};
    }
    return {};
  }
};

}  // namespace

Result<> verify_saved_states(module::StoppedMember& member, const std::string& name,
                             const module::LogSpans& logs) {
  ASPEN_TRY(const auto folder, member.folder(name));
  if (folder != nullptr)
    node::ProgramMachine::check_files(*folder,
                                      [&](const Error& problem) { member.note(std::unexpected(problem)); });
  for (const auto& [group, span] : logs) {
    if (node::is_program_group(group))
      member.note(check_saved_state(member, name, folder.get(), group, span));
  }
  return {};
}

std::unique_ptr<module::Verifier> make_group_verifier() {
  return std::make_unique<GroupVerifier>();
}

}  // namespace aspen::copies
