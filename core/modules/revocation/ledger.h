// A member's part: the committed revocations in its replica and, on the leader, the decision to add one.
//
// The area has a key for each id, and a head key that every revocation rewrites. A write compares the head,
// so two revocations that are each safe alone cannot both be judged against the same state.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/revocation/exchange.h"
#include "core/modules/revocation/host.h"
#include "core/modules/revocation/ids.h"
#include "core/rt/mutex.h"

namespace aspen::revocation {

class Ledger {
 public:
  using Changed = std::function<void(std::set<std::string> ids)>;
  Ledger(const module::Context& context, Host& host, Changed changed)
      : context_(context), host_(host), changed_(std::move(changed)), turn_(context.background) {}

  // Reads what the replica has applied.
  Result<> refresh();
  // The same, and starts to save it. Also remembers the members' tickets.
  void tick();
  // The ticket that a present or removed member last connected with; null if it never has since this start.
  const crypto::Membership* ticket_of(const NodeId& node) const;
  std::optional<bool> holds_root_key(const NodeId& member) const;

  rt::Task<Result<Frame>> query(rt::Cx& cx, Query request);
  rt::Task<Result<Frame>> revoke(rt::Cx& cx, Caller caller, Revoke request);

 private:
  // Without an id, the head key.
  Bytes area_key(std::string_view id = {}) const;
  // The rows below `prefix`, without that key itself.
  Result<> for_each_row(const Bytes& prefix, const std::function<Result<>(const kv::KeyRecord&)>& visit);
  Result<> inherit(std::set<std::string>& ids);
  void remember_tickets();
  // Whether `id` is known to cut that member off.
  bool affects(const std::string& id, const NodeId& member) const;
  // The id of a removed member's ticket, or why that has to stay valid.
  Result<std::string> spare_ticket(const NodeId& node, const Ids& caller) const;
  // Asks the members that depend on the ticket `id` to take another. Returns why one of them has not.
  rt::Task<std::string> replace_tickets(rt::Cx& cx, std::string id);
  rt::Task<Result<>> replace_ticket(rt::Cx& cx, NodeId member, std::string id);
  rt::Task<Result<>> check_quorum(rt::Cx& cx, std::string id);
  rt::Task<Result<>> add(rt::Cx& cx, Caller caller, std::string id, bool keeps_work);
  rt::Task<Result<>> save(rt::Cx& cx);
  // The members, this one included, that confirm within kPeerTime that they have saved all revocations.
  rt::Task<std::set<NodeId>> confirm(rt::Cx& cx);

  module::Context context_;
  Host& host_;
  Changed changed_;
  rt::Mutex turn_;
  std::map<std::string, Entry> entries_;
  std::map<uint64_t, std::string> order_;  // their ids, by revision
  std::map<NodeId, crypto::Membership> tickets_;
  std::optional<NodeId> founder_;    // while it is a member
  std::optional<size_t> inherited_;  // the count of ids from a restored backup, once they are read
  uint64_t revision_ = 0;            // of the head key
  uint64_t saved_revision_ = 0;
  bool saving_ = false;
};

}  // namespace aspen::revocation
