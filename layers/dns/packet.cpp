#include "layers/dns/packet.hpp"

#include <algorithm>
#include <cstring>
#include <utility>

namespace dns {
namespace {

constexpr size_t kHeaderBytes = 12;
constexpr size_t kOptBytes = 11;
constexpr uint32_t kClassIn = 1, kClassAny = 255;
constexpr uint32_t kPointer = 0xc000, kPointerOffsetMax = 0x3fff;
// Bits of the header's second word.
constexpr uint32_t kIsResponse = 0x8000, kOpcode = 0x7800, kAuthoritative = 0x400, kTruncated = 0x200;
constexpr uint32_t kRecursionDesired = 0x100;
constexpr uint32_t kDnssecOk = 0x8000;

// Once a read has passed the end, `failed` is set and all reads give nothing.
struct PacketReader {
  std::string_view take(size_t size) {
    if (size > rest.size()) failed = true;
    if (failed) return {};
    const std::string_view taken = rest.substr(0, size);
    rest.remove_prefix(size);
    return taken;
  }
  uint32_t number(size_t size) { return read_number(take(size)); }

  // Pointers are never followed: the question is the first name, and no later one is needed.
  std::string_view name(bool may_point) {
    const std::string_view start = rest;
    while (const uint32_t length = number(1)) {
      if (may_point && length >= kPointer >> 8U) {
        take(1);
        break;
      }
      if (length > kLabelBytesMax) failed = true;
      take(length);
    }
    if (start.size() - rest.size() > kNameBytesMax) failed = true;
    return start.substr(0, start.size() - rest.size());
  }

  std::string_view rest;
  bool failed = false;
};

Rcode read_records(PacketReader& reader, Query& query) {
  const uint32_t before = read_number(query.header.substr(6, 2)) + read_number(query.header.substr(8, 2));
  const uint32_t count = before + read_number(query.header.substr(10, 2));
  uint32_t version = 0;
  for (uint32_t i = 0; i < count && !reader.failed; ++i) {
    const NameView owner = reader.name(true);
    const auto type = static_cast<Type>(reader.number(2));
    const size_t udp_bytes = reader.number(2);
    const uint32_t flags = reader.number(4);
    PacketReader options{reader.take(reader.number(2))};
    if (type != Type::kOpt || reader.failed) continue;
    while (!options.rest.empty() && !options.failed) {
      options.take(2);
      options.take(options.number(2));
    }
    if (query.edns || i < before || owner != kRoot || options.failed) return Rcode::kFormErr;
    query.edns = true;
    query.dnssec_ok = (flags & kDnssecOk) != 0;
    query.udp_bytes_max = std::clamp(udp_bytes, query.udp_bytes_max, kUdpBytesMax);
    version = flags >> 16U & 0xffU;
  }
  if (reader.failed || !reader.rest.empty()) return Rcode::kFormErr;
  return version == 0 ? Rcode::kNoError : Rcode::kBadVers;
}

}  // namespace

std::optional<Query> Query::parse(std::string_view packet) {
  if (packet.size() < kHeaderBytes) return std::nullopt;
  const uint32_t flags = read_number(packet.substr(2, 2));
  if ((flags & kIsResponse) != 0) return std::nullopt;
  Query query;
  PacketReader reader{packet};
  query.header = reader.take(kHeaderBytes);
  const NameView name = reader.name(false);
  query.type = static_cast<Type>(reader.number(2));
  const uint32_t query_class = reader.number(2);
  query.internet = query_class == kClassIn || query_class == kClassAny;
  if (reader.failed || read_number(packet.substr(4, 2)) != 1) {
    query.problem = Rcode::kFormErr;
  } else {
    query.question = packet.substr(kHeaderBytes, name.size() + 4);
    std::ranges::transform(name, query.lowered.begin(), lower);  // no label's length is a letter
    query.problem = read_records(reader, query);
  }
  if ((flags & kOpcode) != 0) query.problem = Rcode::kNotImp;
  return query;
}

Response::Response(const Query& query, Transport transport, char* buffer)
    : query_(query),
      buffer_(buffer),
      limit_((transport == Transport::kUdp ? query.udp_bytes_max : kMessageBytesMax) -
             (query.edns ? kOptBytes : 0)) {
  put(query.header);
  put(query.question);
  if (query.question.empty()) return;
  for (NameView name = query.name(); name != kRoot; name = parent(name))
    remember(name, kHeaderBytes + query.name().size() - name.size());
}

bool Response::add(Section section, NameView owner, Type type, uint32_t ttl, std::string_view data) {
  const Position before = at_;
  put_name(owner);
  put16(static_cast<uint16_t>(type));
  put16(kClassIn);
  put16(ttl >> 16U);
  put16(ttl);
  put16(0);
  const size_t start = at_.size;
  // Only the types of RFC 1035 may have compressed names (RFC 3597, section 4).
  if (type == Type::kMx) {
    put(data.substr(0, 2));
    put_name(data.substr(2));
  } else if (type == Type::kNs || type == Type::kCname || type == Type::kPtr) {
    put_name(data);
  } else if (type == Type::kSoa) {
    const NameView host = leading_name(data), mailbox = leading_name(data.substr(host.size()));
    put_name(host);
    put_name(mailbox);
    put(data.substr(host.size() + mailbox.size()));
  } else {
    put(data);
  }
  if (at_.size > limit_) {
    at_ = before;
    return false;
  }
  buffer_[start - 2] = static_cast<char>((at_.size - start) >> 8U);
  buffer_[start - 1] = static_cast<char>(at_.size - start);
  ++at_.counts[static_cast<size_t>(section)];
  return true;
}

bool Response::add(Section section, NameView owner, const RecordSet& set) {
  const Position before = at_;
  for (const std::string& value : set.values) {
    if (add(section, owner, set.type, set.ttl, value)) continue;
    at_ = before;
    return false;
  }
  return true;
}

size_t Response::finish() {
  const auto code = static_cast<uint32_t>(rcode);
  if (query_.edns) {
    limit_ += kOptBytes;
    put(kRoot);
    put16(static_cast<uint16_t>(Type::kOpt));
    put16(kUdpBytesMax);
    put16(code >> 4U << 8U);
    put16(query_.dnssec_ok ? kDnssecOk : 0);
    put16(0);
    ++at_.counts[static_cast<size_t>(Section::kAdditional)];
  }
  const size_t size = std::exchange(at_.size, 2);
  const uint32_t echoed = read_number(query_.header.substr(2, 2)) & (kOpcode | kRecursionDesired);
  put16(kIsResponse | echoed | (authoritative ? kAuthoritative : 0) | (truncated ? kTruncated : 0) |
        (code & 15U));
  put16(query_.question.empty() ? 0 : 1);
  for (const uint16_t count : at_.counts) put16(count);
  return size;
}

void Response::put(std::string_view bytes) {
  if (!bytes.empty() && at_.size + bytes.size() <= limit_)
    std::memcpy(buffer_ + at_.size, bytes.data(), bytes.size());
  at_.size += bytes.size();
}

void Response::put16(size_t number) {
  const std::array bytes = {static_cast<char>(number >> 8U), static_cast<char>(number)};
  put({bytes.data(), bytes.size()});
}

void Response::put_name(NameView name) {
  for (; name != kRoot; name = parent(name)) {
    for (const Suffix& suffix : std::span(suffixes_.data(), at_.suffixes)) {
      if (NameView(suffix.name, suffix.size) == name) return put16(kPointer | suffix.offset);
    }
    remember(name, at_.size);
    put(name.substr(0, 1 + first_label(name).size()));
  }
  put(kRoot);
}

void Response::remember(NameView name, size_t offset) {
  if (at_.suffixes < suffixes_.size() && offset <= kPointerOffsetMax)
    suffixes_[at_.suffixes++] = {name.data(), static_cast<uint16_t>(name.size()),
                                 static_cast<uint16_t>(offset)};
}

}  // namespace dns
