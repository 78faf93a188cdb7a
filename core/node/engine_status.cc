// What an Engine says of its network, and to whom it opens it: status documents and tickets.
#include <algorithm>
#include <nlohmann/json.hpp>

#include "core/base/release.h"
#include "core/crypto/store_name.h"
#include "core/crypto/tag_rules.h"
#include "core/node/engine.h"

namespace aspen::node {
namespace {

constexpr size_t kEngineGroupsListed = 512;  // the document is built on the engine thread

const char* role_name(const Group& group) {
  if (const auto& failure = group.driver().failure()) {
    return failure->code == Code::NOT_A_MEMBER ? "removed" : "failed";
  }
  const raft::Status status = group.driver().status();
  const raft::Member* self = status.config.find(status.self);
  if (self == nullptr || self->role == raft::MemberRole::learner) return "learner";
  switch (status.role) {
    case raft::Role::leader:
      return "leader";
    case raft::Role::follower:
      return "follower";
    default:
      return "candidate";
  }
}

// Without addresses, so that those of limits::kGroupsMax groups fit a frame.
nlohmann::ordered_json describe(const Group& group) {
  const raft::Status status = group.driver().status();
  const raft::Member* leader = group.leader();
  nlohmann::ordered_json json = {{"id", std::to_string(group.id())},
                                 {"role", role_name(group)},
                                 {"leader", leader != nullptr ? leader->node.to_string() : ""},
                                 {"term", status.term},
                                 {"commit", status.commit},
                                 {"applied", status.applied},
                                 {"voters", nlohmann::ordered_json::array()},
                                 {"learners", nlohmann::ordered_json::array()}};
  for (const raft::Member& member : status.config.members) {
    json[member.role == raft::MemberRole::voter ? "voters" : "learners"].push_back(member.node.to_string());
  }
  return json;
}

// Labelled series (core/module/series.h) hold names that not every ticket may see.
std::map<std::string, module::Counters> unlabelled(const module::ModuleSet& modules) {
  std::map<std::string, module::Counters> all = modules.status();
  for (auto& [name, counters] : all)
    std::erase_if(counters, [](const auto& one) { return one.first.contains(' '); });
  return all;
}

const char* role_name(raft::MemberRole role) {
  if (role == raft::MemberRole::data) return "data";
  return role == raft::MemberRole::voter ? "voter" : "learner";
}

const char* role_name(const DataMember& member) {
  if (!member.failure()) return "data";
  return member.failure()->code == Code::NOT_A_MEMBER ? "removed" : "failed";
}

const char* mode_name(Mode mode) {
  switch (mode) {
    case Mode::embedded:
      return "embedded";
    case Mode::client:
      return "client";
    default:
      return "member";
  }
}

}  // namespace

raft::Status Engine::store_status() const {
  if (replica_) return replica_->driver().status();
  const Roster& known = data_member_->roster();
  const raft::Member* leader = known.config.find(known.leader);
  raft::Status status;
  status.self = incarnation();
  status.leader = leader != nullptr ? leader->peer : raft::kNobody;
  status.term = known.term;
  status.commit = known.commit;
  status.config = known.config;
  return status;
}

const std::optional<Error>& Engine::failure() const {
  return replica_ ? replica_->driver().failure() : data_member_->failure();
}

// A leader goes by what the member answers it: one that has stopped is silent, though its process may be
// there.
nlohmann::ordered_json Engine::describe_member(const raft::Member& member, const raft::Status& status) const {
  const auto progress = status.progress.find(member.peer);
  const bool leads = status.role == raft::Role::leader;
  bool reachable = endpoint_ && endpoint_->find(member.node) != nullptr;
  std::optional<raft::Index> lag;
  std::string trouble;
  if (member.peer == status.self) {
    reachable = !failure();
    if (leads) lag = 0;
    trouble = this->trouble();
  } else if (leads && progress != status.progress.end()) {
    reachable = progress->second.active;
    lag = status.commit - std::min(progress->second.match, status.commit);
    if (progress->second.reluctant) trouble = "its disk is nearly full, or does not keep up; it knows more";
  }
  if (trouble.empty()) trouble = gate_->notice(member.node);
  const net::Connection* connection = endpoint_ ? endpoint_->find(member.node) : nullptr;
  uint32_t version = connection != nullptr ? connection->version(kRaft).value_or(0) : 0;
  std::optional<Release> release = router_->releases().of(member.node);
  if (!release) release = member_router_->releases().of(member.node);
  if (member.node == key_->id()) {
    version = kv::kClusterVersionMax;
    release = Release{release_version(), release_commit()};
  }
  const std::optional<bool> has_root_key = gate_->holds_root_key(member.node);
  return {{"node_id", member.node.to_string()},
          {"address", member.address},
          {"role", role_name(member.role)},
          {"leader", member.peer == status.leader},
          {"reachable", reachable},
          {"lag", lag ? nlohmann::ordered_json(*lag) : nullptr},
          {"trouble", trouble},
          {"version", version != 0 ? nlohmann::ordered_json(version) : nullptr},
          {"release", release ? nlohmann::ordered_json(release->version) : nullptr},
          {"release_commit", release ? nlohmann::ordered_json(release->commit) : nullptr},
          {"root_key", has_root_key ? nlohmann::ordered_json(*has_root_key) : nullptr}};
}

std::string Engine::trouble() const {
  if (failure()) return failure()->to_string();
  if (std::string second = second_cluster(); !second.empty()) return second;
  const std::string disk = replica_ ? replica_->driver().trouble() : "";
  const std::string ticket = gate_->notice(key_->id());
  return disk + (disk.empty() || ticket.empty() ? "" : "; ") + ticket;
}

std::string Engine::member_status() const {
  const raft::Status status = store_status();
  const uint32_t version = replica_ ? replica_->machine().cluster_version() : data_member_->roster().version;
  const raft::Member* leader = status.config.find(status.leader);
  nlohmann::ordered_json json = {{"node_id", key_->id().to_string()},
                                 {"network_id", identity_->network.to_string()},
                                 {"mode", mode_name(options_.mode)},
                                 {"role", replica_ ? role_name(replica_->group()) : role_name(*data_member_)},
                                 {"trouble", trouble()},
                                 {"address", address_},
                                 {"leader", leader != nullptr ? leader->node.to_string() : ""},
                                 {"term", status.term},
                                 {"commit", status.commit},
                                 {"applied", status.applied},
                                 {"cluster_version", version},
                                 {"release", release_version()},
                                 {"release_commit", release_commit()},
                                 {"members", nlohmann::ordered_json::array()},
                                 {"groups", nlohmann::ordered_json::array()},
                                 {"modules", unlabelled(*modules_)}};
  size_t own_groups = 0;
  for (const Group* group : groups_->all()) {
    if (is_program_group(group->id()) || ++own_groups <= kEngineGroupsListed)
      json["groups"].push_back(describe(*group));
  }
  if (own_groups > kEngineGroupsListed) json["groups_omitted"] = own_groups - kEngineGroupsListed;
  for (const raft::Member& member : status.config.members) {
    json["members"].push_back(describe_member(member, status));
  }
  return json.dump();
}

rt::Task<Result<std::string>> Engine::status(rt::Cx& cx) {
  if (is_member()) co_return member_status();
  ASPEN_CO_TRY(Bytes reply, co_await router_->call(cx, {.kind = RequestKind::status}));
  auto json = nlohmann::ordered_json::parse(reply, nullptr, false);
  if (!json.is_object()) co_return fail(Code::PROTOCOL, "a member answered with a status that is not JSON");
  json["node_id"] = key_->id().to_string();
  json["mode"] = json["role"] = "client";
  json["address"] = address_;
  json["release"] = release_version();
  json["release_commit"] = release_commit();
  json["modules"] = unlabelled(*modules_);
  co_return json.dump();
}

Result<crypto::Ticket> Engine::invite(const TicketOptions& wanted) const {
  if (options_.mode == Mode::embedded) {
    return fail(Code::UNSUPPORTED, "an embedded node has no network to invite to; open it with an address");
  }
  if ((wanted.roles & crypto::kRoleMember) != 0 && !wanted.scope.empty()) {
    return fail(Code::INVALID_ARGUMENT, "a member holds all keys; a ticket for some of them is for clients");
  }
  if (!wanted.allow.empty() && ((wanted.roles & crypto::kRoleMember) != 0 || !wanted.scope.empty())) {
    return fail(Code::INVALID_ARGUMENT,
                "`allow` makes a client's ticket with a prefix for each permission; leave out `prefix` and "
                "the member role");
  }
  if (!crypto::split_store(wanted.scope).store.empty()) {
    return fail(Code::INVALID_ARGUMENT, "`prefix` cannot name a store; use `allow`, such as kv-read:{}",
                wanted.scope);
  }
  const crypto::Membership& own = module_identity_->membership;
  ASPEN_CHECK(own.require_some(crypto::Permission::invite));
  const std::optional<crypto::KeyPair> root = root_key();
  if (!root && !identity_->invitation) {
    return fail(Code::PERMISSION_DENIED, "this node has no ticket that it could hand on");
  }
  const bool as_it_is = wanted == TicketOptions{} && own.allow.empty();
  if (!identity_->root_seed && as_it_is) return *identity_->invitation;
  const crypto::GrantChain chain = root ? crypto::GrantChain() : identity_->invitation->chain;
  const crypto::Grant most = root ? crypto::Grant{.roles = crypto::kRolesAll} : chain.back();
  crypto::Grant limits{.roles = wanted.roles, .scope = wanted.scope, .not_after = most.not_after};
  limits.allow = wanted.allow;
  ASPEN_TRY(limits.tags, crypto::derive_tag_rules(most.tags, wanted.tags));
  if (limits.allow.empty() && !most.allow.empty()) {
    limits.allow = crypto::narrow_allow(crypto::narrow_allow(most.allow, {std::exchange(limits.scope, {})}),
                                        own.prefixes(crypto::Permission::invite));
    if (limits.allow.empty()) return std::unexpected(own.denial(crypto::Permission::invite));
    // A ticket made with `prefix` never has admin.
    std::erase_if(limits.allow, [&](const crypto::Allow& allow) {
      return allow.permission == crypto::Permission::admin && !wanted.scope.empty();
    });
  }
  if (!limits.allow.empty()) limits.roles |= crypto::kRoleClient;
  if (limits.scope.empty() && limits.allow.empty()) limits.scope = most.scope;
  if ((limits.roles & crypto::kRoleMember) != 0) limits.roles |= crypto::kRoleClient;  // members are that too
  if (limits.roles == 0) limits.roles = limits.scope.empty() ? most.roles : crypto::kRoleClient;
  const WallNs now = env_.wall_now();
  if (wanted.valid > 0 && wanted.valid < kNever - now) {
    const WallNs until = now + wanted.valid;
    limits.not_after = most.not_after == 0 ? until : std::min(until, most.not_after);
  }
  const auto key = crypto::KeyPair::from_seed(root ? root->seed() : identity_->invitation->invitation_seed);
  return crypto::invite(identity_->network, chain, key, std::move(limits));
}

Result<std::string> Engine::ticket(const TicketOptions& wanted, std::vector<crypto::TicketPeer> peers) const {
  ASPEN_TRY(crypto::Ticket ticket, invite(wanted));
  ticket.peers = std::move(peers);
  if (ticket.peers.size() > limits::kTicketPeersMax) ticket.peers.resize(limits::kTicketPeersMax);
  std::string text = crypto::format_ticket(ticket);
  for (; text.size() > limits::kTicketBytesMax && !ticket.peers.empty();
       text = crypto::format_ticket(ticket)) {
    ticket.peers.pop_back();
    if (ticket.peers.empty() && ticket.chain.back().tags) {
      return fail(Code::LIMIT_EXCEEDED,
                  "the ticket would be over {} characters; list fewer tags or permissions",
                  limits::kTicketBytesMax);
    }
  }
  return text;
}

Result<std::string> Engine::ticket(const TicketOptions& wanted) const {
  std::vector<crypto::TicketPeer> peers;
  for (const raft::Member& member : roster().members) {
    if (!takes_part(member)) continue;
    // The others may not know yet where this one has moved.
    const bool here = member.node == key_->id();
    peers.push_back({member.node, here ? address_ : member.address});
  }
  for (const auto& one : modules_->all()) one->add_addresses(peers);
  return ticket(wanted, std::move(peers));
}

rt::Task<Result<std::string>> Engine::ticket(rt::Cx& cx, TicketOptions wanted) {
  if (is_member() && !failure()) co_return ticket(wanted);
  ASPEN_CO_TRY(Bytes reply, co_await router_->call(cx, {.kind = RequestKind::members}));
  ASPEN_CO_TRY(MemberList list, decode_member_list(reply));
  std::vector<crypto::TicketPeer> peers;
  for (const LeaderHint& member : list.members) peers.push_back({member.node, member.address});
  for (const auto& one : modules_->all()) {
    ASPEN_CO_CHECK(co_await one->fetch_addresses(cx));
    one->add_addresses(peers);
  }
  co_return ticket(wanted, std::move(peers));
}

}  // namespace aspen::node
