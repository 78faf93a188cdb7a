// How a node makes itself reachable and finds its first peer. The module that uses a field checks it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "core/base/time.h"

namespace aspen::module {

struct NetworkOptions {
  bool relay = false;                   // forwards packets between other nodes
  uint64_t relay_bytes_per_second = 0;  // 0: the default
  std::string nat = {};                 // "open", "cone", "symmetric" or "off"; empty: detected
  bool port_mapping = false;
  bool mdns = false;
  std::vector<std::string> dht_bootstrap = {};  // each is host:port; empty: no DHT
  std::string peers_file = {};
  std::string listen_tcp = {};     // host:port; empty: no listener
  std::string advertise_tcp = {};  // its URL; empty: made from the address
  std::string forward = {};        // of a member: "none", "members" or "all"; empty: the default
  DurationNs silence_timeout = 0;  // 0: the default
  bool trains = true;              // net/train.h
};

}  // namespace aspen::module
