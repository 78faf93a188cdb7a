// DNS messages (RFC 1035, section 4) with EDNS(0) (RFC 6891). Neither direction allocates memory.
#pragma once

#include <array>
#include <optional>

#include "layers/dns/record.hpp"

namespace dns {

inline constexpr size_t kUdpBytesMax = 1232;  // fits any IPv6 path without fragments
inline constexpr size_t kMessageBytesMax = 65535;

enum class Transport { kUdp, kTcp };
enum class Section { kAnswer, kAuthority, kAdditional };
enum class Rcode : uint8_t {
  kNoError = 0,
  kFormErr = 1,
  kServFail = 2,
  kNxDomain = 3,
  kNotImp = 4,
  kRefused = 5,
  kYxDomain = 6,
  kBadVers = 16,
};

// Refers to its packet.
struct Query {
  // Nothing for what must not be answered: a response, or less than a header.
  static std::optional<Query> parse(std::string_view packet);
  // Requires: no `problem`.
  NameView name() const { return {lowered.data(), question.size() - 4}; }

  std::string_view header;
  std::string_view question;  // as it was sent; empty if it cannot be read
  std::array<char, kNameBytesMax> lowered;
  Type type{};
  bool internet = false;  // the class is IN or ANY
  bool edns = false;
  bool dnssec_ok = false;
  size_t udp_bytes_max = 512;
  Rcode problem = Rcode::kNoError;
};

// Writes the response to a query. Sections must be added in their order.
class Response {
 public:
  // `buffer` has at least kUdpBytesMax bytes for UDP, and kMessageBytesMax for TCP.
  Response(const Query& query, Transport transport, char* buffer);

  // False, and nothing is added, if it does not fit. The arguments must outlive the response.
  bool add(Section section, NameView owner, Type type, uint32_t ttl, std::string_view data);
  // All of the set, or none of it.
  bool add(Section section, NameView owner, const RecordSet& set);
  // Returns the size.
  size_t finish();

  Rcode rcode = Rcode::kNoError;
  bool authoritative = false;
  bool truncated = false;

 private:
  struct Suffix {
    const char* name;
    uint16_t size, offset;
  };
  struct Position {
    size_t size = 0;  // beyond `limit_` once something did not fit
    size_t suffixes = 0;
    std::array<uint16_t, 3> counts{};
  };

  void put(std::string_view bytes);
  void put16(size_t number);
  void put_name(NameView name);
  void remember(NameView name, size_t offset);

  const Query& query_;
  char* const buffer_;
  size_t limit_;
  Position at_;
  std::array<Suffix, 64> suffixes_;  // targets of compression pointers
};

}  // namespace dns
