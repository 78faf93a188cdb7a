// Carries retained messages, which are in memory, through restarts and replacements of members.
//
// A member that starts copies them from the longest-running other one. Strict health and the removal of a
// member wait for that copy, and so does a member that closes. Members that were apart merge each
// other's messages.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/custodian.h"
#include "core/modules/channel/keeper.h"
#include "core/modules/channel/member_contacts.h"

namespace aspen::channel {

class Handover final : public module::Custodian {
 public:
  Handover(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies, Subscriber& subscriber,
           Keeper& keeper)
      : context_(context), mesh_(mesh), policies_(policies), subscriber_(subscriber), keeper_(keeper) {}

  // Waits at most kCopyWaitTime for the copy. Requires: the keeper has started.
  rt::Task<Result<>> start(rt::Cx& cx);
  // For a keeper that may have dropped new messages together with old ones.
  void merge_again() { member_contacts_.add_all_except(context_.identity.id()); }
  // Waits at most kHandOverTime until another member has the messages, or else reports their loss.
  rt::Task<Result<>> leave(rt::Cx& cx);
  rt::Task<Result<module::Shortfalls>> inspect(rt::Cx& cx, std::optional<module::Departure> departure,
                                               TimeNs until) override;

 private:
  rt::Task<Result<>> run(rt::Cx& cx);
  rt::Task<Result<>> watch(rt::Cx& cx);
  rt::Task<Result<>> reconcile(rt::Cx& cx);
  // False if this member knows no policy that retains messages, or not all of the other's policies.
  rt::Task<Result<bool>> merge_from(rt::Cx& cx, NodeId member);
  bool is_behind();
  // These two are false if no other member is live.
  rt::Task<Result<bool>> copy(rt::Cx& cx);
  rt::Task<Result<bool>> await_successor(rt::Cx& cx);

  module::Context context_;
  mesh::Mesh& mesh_;
  PolicyStore& policies_;
  Subscriber& subscriber_;
  Keeper& keeper_;
  MemberContacts member_contacts_{context_, mesh_};
  rt::Notify returned_;
  std::vector<std::string> patterns_;  // of the policies whose messages it has yet to copy
};

}  // namespace aspen::channel
