// Relays and NAT traversal as a module of the node. Other modules never call it: it works beneath the
// endpoint's connections (core/net/paths.h).
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/network_options.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::relay {

// capi/api/relay.toml documents the fields of these.
enum class PathKind : uint8_t { direct = 0, relayed = 1, local = 2, tcp = 3 };

struct Ping {
  NodeId node;
  DurationNs round_trip = 0;
  PathKind path = PathKind::direct;
  std::string address = {};
  std::vector<NodeId> relays = {};
};

struct NatStatus {
  mesh::NatClass nat = mesh::NatClass::unknown;
  bool manual = false;
  std::vector<std::string> local_addresses = {};
  std::vector<std::string> observed_addresses = {};
  std::vector<NodeId> relays = {};
  std::string port_mapping = "off";
  std::string mapped_address = {};
  uint64_t relayed_connections = 0;
  uint64_t fallbacks = 0;
  uint64_t punch_attempts = 0;
  uint64_t punch_successes = 0;
  uint64_t forwarded_bytes = 0;
  uint64_t dropped_packets = 0;
};

class Relays : public module::Module {
 public:
  // Errors: INVALID_ARGUMENT.
  static Result<std::unique_ptr<Relays>> make(const module::Context& context, mesh::Mesh& mesh,
                                              const module::NetworkOptions& options);

  // Only for nat() to report.
  virtual void set_port_mapping(std::string state, std::string address) = 0;

  // Errors: UNAVAILABLE, listing the paths that were tried; UNSUPPORTED; CONNECTION_LOST.
  virtual rt::Task<Result<Ping>> ping(rt::Cx& cx, std::optional<NodeId> peer) = 0;
  virtual rt::Task<Result<NatStatus>> nat(rt::Cx& cx) = 0;
};

}  // namespace aspen::relay
