// The part of an Engine that is a data member's.
#include "core/modules/list.h"
#include "core/node/engine.h"

namespace aspen::node {

// Whoever restarts a directory without asking for a kind of member gets the one that it has.
Result<> Engine::settle_kind() {
  const std::optional<NodeFile>& saved = home_->node();
  if (!saved) {
    if (!options_.data_only || options_.mode == Mode::join) return {};
    return fail(Code::INVALID_ARGUMENT, "a data member joins a network; it cannot create one");
  }
  const bool asks = options_.data_only || options_.mode != Mode::found;
  if (asks && options_.data_only != saved->data_only) {
    return fail(Code::WRONG_NODE,
                "{} belongs to a {}; open it {} `data_only` (--data-only). To change that, run `aspen member "
                "remove` and join with an empty directory",
                options_.dir, saved->data_only ? "data member" : "voter",
                saved->data_only ? "as a member with" : "without");
  }
  options_.data_only = saved->data_only;
  return {};
}

Result<> Engine::open_data_member() {
  const auto on_roster = [this](const raft::Config& members) { learn_members(members); };
  ASPEN_TRY(data_member_,
            DataMember::open({platform_, *home_, *logs_, *router_, *endpoint_}, address_, on_roster));
  data_service_ = std::make_unique<DataService>(platform_.executor(), module::schema(), *data_member_,
                                                *groups_, [this] { return member_status(); });
  return {};
}

void Engine::start_data_member() {
  links_->attach(endpoint_.get());
  background_.spawn("groups", [this](rt::Cx& cx) {
    const auto has_removed = [this](const NodeId& node) {
      return roster().find(node) == nullptr &&
             std::ranges::count(roster().removed, node, &raft::RemovedMember::node) > 0;
    };
    return groups_->keep(cx, {has_removed, [this] { return data_member_->failure().has_value(); }});
  });
  background_.spawn("log check", [this](rt::Cx& cx) {
    return logs_->verify(cx, data_member_->background(), [this](const Error& error) {
      data_member_->stop(error);
      groups_->storage_failed(error);
    });
  });
}

rt::Task<Result<>> Engine::enter_as_data_member(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await data_member_->enter(cx));
  background_.spawn("roster", [this](rt::Cx& task) { return data_member_->keep(task); });
  co_return remember_log();
}

void Engine::learn_members(const raft::Config& members) {
  for (const raft::Member& member : members.members) {
    if (takes_part(member)) router_->learn(member.node, member.address);
  }
  member_router_->set_members(members);
}

std::vector<crypto::TicketPeer> Engine::data_members() const {
  if (!replica_ && !data_member_) return router_->data_members();
  std::vector<crypto::TicketPeer> all;
  for (const raft::Member& member : roster().members) {
    if (!takes_part(member)) all.push_back({member.node, member.address});
  }
  return all;
}

}  // namespace aspen::node
