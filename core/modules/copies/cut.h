// Fixes one moment for a backup, across the store and all other Raft groups.
//
//   ASPEN_CO_CHECK(co_await cut.open(cx));
//   ASPEN_CO_CHECK(co_await cut.hold(cx));      // each group's leader holds writes back, and captures its
//   state
//   ... take the store's snapshot ...
//   ASPEN_CO_CHECK(co_await cut.release(cx));   // a capture counts if its group has not changed since
//   if (!cut.missing().empty()) ... try again ...
//
// The groups stood still while the store's snapshot was taken, so together they are a state that the cluster
// was in. The store itself is never held. Until close(), members keep the captures and the blobs in use.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/copies/asker.h"

namespace aspen::copies {

struct Hosting;

// The member whose capture of each group is valid: a leader, or, of a group that cannot run, the newest of a
// majority. With `lenient`, of other groups the newest that there is; those are added to it.
std::map<uint64_t, NodeId> choose_captures(const std::map<NodeId, Captured>& captures,
                                           std::set<uint64_t>* lenient = nullptr);

class Cut {
 public:
  Cut(const module::Context& context, const Hosting& hosting);

  // Begins or renews the sessions.
  rt::Task<Result<>> open(rt::Cx& cx);
  // Renews them until it is cancelled.
  rt::Task<Result<>> keep(rt::Cx& cx);
  rt::Task<Result<>> hold(rt::Cx& cx);
  rt::Task<Result<>> release(rt::Cx& cx);
  // Ends the sessions. Without this they end after kSessionTime.
  rt::Task<Result<>> close(rt::Cx& cx);

  // A member answered that cannot take part.
  bool has_outdated_member() const { return outdated_; }
  // The titles of the groups that lack a valid capture.
  const std::vector<std::string>& missing() const { return missing_; }
  // Takes whatever was captured of those too. Returns whether there was any.
  bool settle_for_less();
  std::vector<uint64_t> captured() const;
  // Hands the group's records to `sink`. Errors: UNAVAILABLE if its member has failed; CORRUPT; the sink's.
  using Sink = std::function<rt::Task<Result<>>(rt::Cx&, Bytes)>;
  rt::Task<Result<>> copy(rt::Cx& cx, uint64_t group, Sink sink);

 private:
  Session step(Session::Step step) const { return {id_, step, context_.executor.now() - began_}; }

  const module::Context context_;
  const Hosting& hosting_;
  Asker asker_;
  const uint64_t id_;
  const TimeNs began_;
  std::set<NodeId> joined_;     // that may have a session
  std::set<NodeId> answering_;  // at the last open()
  std::set<NodeId> holding_;
  bool outdated_ = false;
  std::map<NodeId, Captured> captures_;
  std::map<uint64_t, NodeId> sources_;
  std::vector<std::string> missing_;
};

}  // namespace aspen::copies
