#include "core/kv_service/cluster_version.h"

#include <algorithm>

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/module/area.h"
#include "core/store/value_files.h"

namespace aspen::node {
namespace {

constexpr uint64_t kValueFilesWantedBytes = 256U << 20U;

std::unexpected<Error> version_is_changing() {
  return fail(Code::UNAVAILABLE, "the leader is updating the cluster version; try again");
}

}  // namespace

Bytes upgrade_hold_key() {
  return module::system_key(module::Area::blob_index, "upgrade-hold");
}

ClusterVersion::ClusterVersion(Group& group, GroupLinks& links, const kv::StateMachine& machine)
    : group_(group), links_(links), machine_(machine) {
  group_.transport().excludes = [this](const NodeId& node) {
    const uint32_t version = reported(node);
    return version != 0 && version < machine_.cluster_version();
  };
}

ClusterVersion::~ClusterVersion() {
  group_.transport().excludes = nullptr;
}

bool ClusterVersion::is_self(const NodeId& node) const {
  const raft::Member* self = group_.driver().core().config().find(group_.peer());
  return self != nullptr && self->node == node;
}

uint32_t ClusterVersion::reported(const NodeId& node) const {
  if (is_self(node)) return kv::kClusterVersionMax;
  const net::Connection* connection = links_.endpoint() != nullptr ? links_.endpoint()->find(node) : nullptr;
  return connection != nullptr ? connection->version(kRaft).value_or(0) : 0;
}

Result<> ClusterVersion::check_settled() const {
  if (!group_.leads() || group_.driver().failure())
    return fail(Code::NOT_LEADER, "this member is not the leader");
  if (raising_ || !group_.driver().core().reigns()) return version_is_changing();
  return {};
}

const raft::Member& ClusterVersion::oldest_member() const {
  const raft::Core& core = group_.driver().core();
  const raft::Member* oldest = &core.config().members.front();
  // A member counts until its removal is committed.
  for (const raft::Config* config : {&core.config(), &core.committed_config()}) {
    for (const auto* members : {&config->members, &config->leaving}) {
      for (const raft::Member& member : *members) {
        if (reported(member.node) < reported(oldest->node)) oldest = &member;
      }
    }
  }
  return *oldest;
}

bool ClusterVersion::raise(uint32_t version_max) {
  uint32_t version = std::min(version_max, reported(oldest_member().node));
  if (is_behind() || ASPEN_MUTANT("node-version-ignores-old-member")) version = version_max;
  if (version <= machine_.cluster_version() || !may_raise()) return false;
  raising_ = true;
  auto done = [this, version](const Result<Bytes>& reply) {
    raising_ = false;
    if (reply) log(LogLevel::info, "the cluster version is now {}", version);
  };
  const kv::Command command{.kind = kv::Command::Kind::raise_version, .cluster_version = version};
  group_.driver().propose(kv::encode(command), done, raft::Driver::Adds::nothing);
  return true;
}

uint32_t ClusterVersion::ceiling(Hold hold) const {
  const bool held = hold == Hold::begins || (hold == Hold::stays && is_held());
  if (!held) return newest();
  // A sole member's release would have raised the version on demand. The hold's row may say how far.
  const Result<kv::GetReply> row = machine_.get({upgrade_hold_key()}, kv::Keyspace::system);
  const bool is_sole = group_.driver().core().config().members.size() == 1;
  if (!is_sole || !row || !row->record || row->record->value.size() != 1) return kv::kClusterVersionHeldMax;
  return std::clamp<uint32_t>(static_cast<uint8_t>(row->record->value[0]), kv::kClusterVersionHeldMax,
                              kv::kClusterVersionMax);
}

Result<> ClusterVersion::require(uint32_t version, const kv::Command& command) {
  static const Bytes& kHoldKey = *new Bytes(upgrade_hold_key());
  const std::vector<kv::Op>& ops = command.transaction.then;
  if (!ops.empty() && ops.front().value.size() >= store::kSeparateValueBytesMin)
    large_values_bytes_ += ops.front().value.size();
  if (command.keyspace != kv::Keyspace::system || ops.empty() || ops.front().key != kHoldKey)
    return require(version);
  if (ops.front().kind == kv::Op::Kind::erase) return require(kv::kClusterVersionMax, Hold::ends);
  return require(version, Hold::begins);
}

Result<> ClusterVersion::require(uint32_t version, Hold hold) {
  // Steps that only ask for the version must not act as in an older cluster.
  if (machine_.cluster_version() < kv::kClusterVersionMax && is_behind() && check_settled()) raise(ceiling());
  if (version <= machine_.cluster_version()) return {};
  ASPEN_CHECK(check_settled());
  if (raise(ceiling(hold))) return version_is_changing();
  if (version > ceiling(hold)) {
    return fail(
        Code::UNSUPPORTED,
        "this operation needs cluster version {}, and the upgrade is held; run `aspen upgrade finish`",
        version);
  }
  ASPEN_CHECK(may_raise());
  const raft::Member& oldest = oldest_member();
  return fail(Code::UNSUPPORTED,
              "this operation needs cluster version {}, and the cluster has version {}: member {} at {} {}",
              version, machine_.cluster_version(), oldest.node.to_string(), oldest.address,
              reported(oldest.node) == 0 ? "is unreachable; upgrade and start it, or remove it"
                                         : "runs an older release; upgrade it");
}

Result<> ClusterVersion::admit(const NodeId& node, const JoinRequest& request) {
  // A removed member is told so, whatever its version.
  const bool removed = request.again && group_.driver().core().config().find(node) == nullptr;
  if (removed || is_self(node)) return {};
  const uint32_t version = reported(node);
  if (std::min(version, machine_.cluster_version()) == kv::kClusterVersionMax) return {};
  ASPEN_CHECK(check_settled());
  if (version == 0) return fail(Code::UNAVAILABLE, "{} is not connected as a member", node.short_string());
  if (version < machine_.cluster_version()) {
    return fail(
        Code::UNSUPPORTED,
        "the cluster has version {}, and node {} supports only version {}; upgrade it before it joins",
        machine_.cluster_version(), node.to_string(), version);
  }
  if (raise(std::min(version, ceiling()))) return version_is_changing();
  return {};
}

void ClusterVersion::keep() {
  if (machine_.cluster_version() == kv::kClusterVersionMax) return;
  const bool wanted =
      group_.driver().core().config().members.size() > 1 || large_values_bytes_ >= kValueFilesWantedBytes;
  if (wanted && check_settled()) raise(ceiling());
}

}  // namespace aspen::node
