#include "core/modules/discovery/dns_sd.h"

#include <arpa/nameser.h>
#include <resolv.h>

#include <algorithm>
#include <map>

#include "core/base/assert.h"
#include "core/base/base32.h"
#include "core/modules/discovery/limits.h"

namespace aspen::discovery {
namespace {

constexpr char kServiceName[] = "_aspen._udp.local";
constexpr char kServiceListName[] = "_services._dns-sd._udp.local";
constexpr uint16_t kResponseFlag = 0x8000;
constexpr uint16_t kAuthoritativeFlag = 0x0400;
constexpr uint16_t kOpcodeAndErrorMask = 0x780f;
constexpr uint16_t kCacheFlushFlag = 0x8000;
constexpr size_t kTextChunkBytes = 240;

std::string big_endian(uint32_t value, size_t size) {
  std::string bytes;
  while (size-- > 0) bytes += static_cast<char>(value >> (8 * size));
  return bytes;
}

uint32_t number_at(BytesView bytes, size_t at, size_t size) {
  uint32_t value = 0;
  for (const char byte : bytes.substr(at, size)) value = value << 8 | static_cast<uint8_t>(byte);
  return value;
}

std::string in_lower_case(std::string text) {
  for (char& c : text) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return text;
}

// Advances `at`.
Result<std::string> read_dns_name(BytesView packet, size_t& at) {
  const auto* begin = reinterpret_cast<const uint8_t*>(packet.data());
  char name[NS_MAXDNAME];
  const int size = ::dn_expand(begin, begin + packet.size(), begin + at, name, sizeof name);
  if (size < 0) return fail(Code::PROTOCOL, "the DNS name at byte {} is malformed", at);
  at += static_cast<size_t>(size);
  return in_lower_case(name);
}

Bytes dns_name(const std::string& name) {
  uint8_t bytes[NS_MAXCDNAME];
  const int size = ::dn_comp(name.c_str(), bytes, sizeof bytes, nullptr, nullptr);
  ASPEN_ASSERT(size > 0);
  return Bytes(as_bytes(bytes, static_cast<size_t>(size)));
}

Bytes dns_header(uint16_t flags, uint16_t questions, uint16_t answers) {
  return big_endian(flags, 4) + big_endian(questions, 2) + big_endian(answers, 2) + big_endian(0, 4);
}

std::string instance_name(const ServiceInstance& instance) {
  return instance.label + "." + kServiceName;
}

std::string host_name(const ServiceInstance& instance) {
  return instance.label + ".local";
}

// Of a key that is repeated, the first value counts (RFC 6763, section 6.4).
std::map<std::string, BytesView> text_values(BytesView data) {
  std::map<std::string, BytesView> values;
  while (!data.empty()) {
    const BytesView pair = data.substr(1, static_cast<uint8_t>(data[0]));
    data.remove_prefix(1 + pair.size());
    const size_t equals = pair.find('=');
    if (equals == BytesView::npos) continue;
    values.emplace(in_lower_case(std::string(pair.substr(0, equals))), pair.substr(equals + 1));
  }
  return values;
}

}  // namespace

Result<DnsPacket> decode_dns(BytesView bytes) {
  const auto truncated = [] { return fail(Code::PROTOCOL, "the DNS packet is truncated"); };
  if (bytes.size() < NS_HFIXEDSZ) return truncated();
  const size_t questions = number_at(bytes, 4, 2);
  const size_t entries =
      questions + number_at(bytes, 6, 2) + number_at(bytes, 8, 2) + number_at(bytes, 10, 2);
  if (bytes.size() > kMdnsPacketBytesMax || entries > kMdnsEntriesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the DNS packet has {} bytes and {} entries; at most {} and {}",
                bytes.size(), entries, kMdnsPacketBytesMax, kMdnsEntriesMax);
  }
  const uint32_t flags = number_at(bytes, 2, 2);
  if ((flags & kOpcodeAndErrorMask) != 0) return fail(Code::PROTOCOL, "mDNS has no opcodes or error codes");
  DnsPacket packet;
  packet.response = (flags & kResponseFlag) != 0;
  for (size_t i = 0, at = NS_HFIXEDSZ; i < entries; ++i) {
    DnsEntry entry;
    ASPEN_TRY(entry.name, read_dns_name(bytes, at));
    const size_t fixed = i < questions ? NS_QFIXEDSZ : NS_RRFIXEDSZ;
    if (bytes.size() - at < fixed) return truncated();
    entry.type = static_cast<uint16_t>(number_at(bytes, at, 2));
    at += fixed;
    if (i < questions) {
      packet.questions.push_back(std::move(entry));
      continue;
    }
    entry.ttl_seconds = number_at(bytes, at - 6, 4);
    const size_t size = number_at(bytes, at - 2, 2);
    if (bytes.size() - at < size) return truncated();
    entry.data = bytes.substr(at, size);
    if (size_t target = at; entry.type == ns_t_ptr) {
      ASPEN_TRY(entry.data, read_dns_name(bytes, target));
    }
    at += size;
    packet.records.push_back(std::move(entry));
  }
  return packet;
}

Bytes browse_query() {
  return dns_header(0, 1, 0) + dns_name(kServiceName) + big_endian(ns_t_ptr, 2) + big_endian(ns_c_in, 2);
}

Bytes instance_response(const ServiceInstance& instance, in_addr_t ip, uint32_t ttl_seconds) {
  Bytes text;
  const auto add_text = [&](const std::string& pair) { text += static_cast<char>(pair.size()) + pair; };
  add_text("net=" + instance.network);
  const std::string encoded = base32_encode(instance.announcement);
  for (size_t at = 0; at < encoded.size(); at += kTextChunkBytes) {
    add_text(fmt::format("a{}={}", at / kTextChunkBytes, encoded.substr(at, kTextChunkBytes)));
  }
  Bytes records;
  uint16_t count = 0;
  const auto add = [&](const std::string& name, uint16_t type, const Bytes& data) {
    const uint16_t flush = type == ns_t_ptr ? 0 : kCacheFlushFlag;
    records += dns_name(name) + big_endian(type, 2) + big_endian(ns_c_in | flush, 2) +
               big_endian(ttl_seconds, 4) + big_endian(static_cast<uint32_t>(data.size()), 2) + data;
    ++count;
  };
  // Other instances share this record, so it is not withdrawn.
  if (ttl_seconds > 0) add(kServiceListName, ns_t_ptr, dns_name(kServiceName));
  add(kServiceName, ns_t_ptr, dns_name(instance_name(instance)));
  add(instance_name(instance), ns_t_srv,
      big_endian(0, 4) + big_endian(instance.port, 2) + dns_name(host_name(instance)));
  add(instance_name(instance), ns_t_txt, text);
  add(host_name(instance), ns_t_a, big_endian(ntohl(ip), 4));
  return dns_header(kResponseFlag | kAuthoritativeFlag, 0, count) + records;
}

bool asks_for(const DnsPacket& query, const ServiceInstance& instance) {
  const auto unknown = [&](const DnsEntry& question, const std::string& target) {
    return (question.type == ns_t_ptr || question.type == ns_t_any) &&
           std::ranges::none_of(query.records, [&](const DnsEntry& known) {
             return known.type == ns_t_ptr && known.data == target &&
                    known.ttl_seconds >= kMdnsTtlSeconds / 2;
           });
  };
  return !query.response && std::ranges::any_of(query.questions, [&](const DnsEntry& question) {
    if (question.name == kServiceName) return unknown(question, instance_name(instance));
    if (question.name == kServiceListName) return unknown(question, kServiceName);
    return question.name == instance_name(instance) || question.name == host_name(instance);
  });
}

std::vector<Bytes> announcements_in(const DnsPacket& response, std::string_view network) {
  std::vector<Bytes> found;
  for (const DnsEntry& record : response.records) {
    if (!response.response || record.type != ns_t_txt || record.ttl_seconds == 0) continue;
    if (!record.name.ends_with(std::string(".") + kServiceName)) continue;
    std::map<std::string, BytesView> values = text_values(record.data);
    if (values["net"] != network) continue;
    std::string encoded;
    for (size_t i = 0; values.contains(fmt::format("a{}", i)); ++i) encoded += values[fmt::format("a{}", i)];
    found.push_back(base32_decode(encoded, "announcement").value_or(Bytes()));
  }
  return found;
}

}  // namespace aspen::discovery
