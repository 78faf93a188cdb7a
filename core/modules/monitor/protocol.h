// The messages of the monitor subprotocol ("Monitoring" in docs/reference/wire.md).
#pragma once

#include "core/base/limits.h"
#include "core/module/codec.h"
#include "core/modules/monitor/types.h"

namespace aspen::monitor {

inline constexpr uint32_t kVersionWithStore = 2;

enum class Topic : uint8_t {
  presence = 0,  // answered at once
  metrics = 1,
  quorum = 2,  // a member confirms the quorum first
  paths = 3,   // a member also dials the members that it is not connected to
};

struct Ask {
  static constexpr uint64_t kKind = 1;
  Topic topic = Topic::presence;
  DurationNs wait = 0;                   // for the quorum and the dials
  codec::Added<std::string> store = {};  // from version 2 on: leave out the named series of other stores

  static void fields(auto& self, auto& field) {
    field("topic", self.topic, {.max = 3});
    field("wait", self.wait, {.max = kAnswerTime});
    field("store", self.store, {.max = module::kNameBytesMax, .text = true});
  }
};

// A member, as the reporting member sees it.
struct MemberView {
  NodeId node;
  std::string address;
  bool voter = false;
  bool connected = false;
  uint64_t lag = 0;  // in log entries; only the leader knows it
  DurationNs round_trip = 0;
  uint64_t packet_bytes = 0;  // 0: unknown

  static void fields(auto& self, auto& field) {
    field("node", self.node);
    field("address", self.address, {.max = kTroubleBytesMax});
    field("voter", self.voter);
    field("connected", self.connected);
    field("lag", self.lag);
    field("round_trip", self.round_trip);
    field("packet_bytes", self.packet_bytes);
  }
};

// The state of a node that has a replica.
struct Vitals {
  bool leads = false;
  bool stopped = false;
  bool confirmed = false;  // a linearizable read succeeded after the request arrived
  std::string trouble;
  uint64_t commit = 0;
  uint32_t cluster_version = 0;
  uint32_t cluster_version_max = 0;
  DurationNs election = 0;
  uint64_t disk_bytes = 0;  // 0: unknown
  uint64_t free_bytes = 0;
  DurationNs sync_median = 0;  // of the latest writes; 0: there were none
  DurationNs sync_max = 0;
  std::vector<MemberView> members;
  std::optional<uint64_t> degraded_logs = 0;  // that lack a replica or a leader; none: the member is starting

  static void fields(auto& self, auto& field) {
    field("leads", self.leads);
    field("stopped", self.stopped);
    field("confirmed", self.confirmed);
    field("trouble", self.trouble, {.max = kTroubleBytesMax});
    field("commit", self.commit);
    field("cluster_version", self.cluster_version);
    field("cluster_version_max", self.cluster_version_max);
    field("election", self.election);
    field("disk_bytes", self.disk_bytes);
    field("free_bytes", self.free_bytes);
    field("sync_median", self.sync_median);
    field("sync_max", self.sync_max);
    field("members", self.members, {.count = 2 * limits::kMembersMax});
    field("degraded_logs", self.degraded_logs);
  }
};

struct Report {
  static constexpr uint64_t kKind = 2;
  std::string release;
  WallNs received_at = 0;
  WallNs sent_at = 0;
  WallNs ticket_expiry = 0;  // 0: never
  std::optional<Vitals> vitals;
  std::vector<Sample> samples;

  static void fields(auto& self, auto& field) {
    field("release", self.release, {.max = 64, .text = true});
    field("received_at", self.received_at);
    field("sent_at", self.sent_at);
    field("ticket_expiry", self.ticket_expiry);
    field("vitals", self.vitals);
    field("samples", self.samples, {.count = kSamplesMax});
  }
};

using Frame = std::variant<Ask, Report>;

}  // namespace aspen::monitor
