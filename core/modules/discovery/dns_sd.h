// The DNS-SD service _aspen._udp.local (RFC 6763) in mDNS packets (RFC 6762). No I/O.
//
// The C library expands and writes the names. An instance is named by a hash of its node's key, so names do
// not conflict and are not probed.
#pragma once

#include <netinet/in.h>

#include <string>
#include <vector>

#include "core/base/bytes.h"
#include "core/base/error.h"

namespace aspen::discovery {

struct DnsEntry {
  std::string name;  // in lower case, without the final dot
  uint16_t type = 0;
  uint32_t ttl_seconds = 0;  // of a record
  Bytes data = {};           // of a record; of a PTR record, the expanded name
};

struct DnsPacket {
  bool response = false;
  std::vector<DnsEntry> questions;
  std::vector<DnsEntry> records;  // of all three sections
};

// Errors: PROTOCOL, LIMIT_EXCEEDED.
Result<DnsPacket> decode_dns(BytesView bytes);

struct ServiceInstance {
  std::string label;    // node_label()
  std::string network;  // network_label()
  uint16_t port = 0;
  Bytes announcement;  // sealed
};

Bytes browse_query();
// The instance's records. A `ttl_seconds` of 0 withdraws them.
Bytes instance_response(const ServiceInstance& instance, in_addr_t ip, uint32_t ttl_seconds);
// Whether a query asks for one of the instance's records, and does not list it as known already.
bool asks_for(const DnsPacket& query, const ServiceInstance& instance);
// The sealed announcements in a response that claim to be of that network. One that is not base32 is empty.
std::vector<Bytes> announcements_in(const DnsPacket& response, std::string_view network);

}  // namespace aspen::discovery
