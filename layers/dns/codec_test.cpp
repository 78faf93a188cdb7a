// The parsers and the answers, without a cluster.
#include <gtest/gtest.h>

#include <aspen/error.hpp>

#include "layers/dns/answer.hpp"
#include "layers/dns/services.hpp"
#include "layers/dns/zone_file.hpp"

namespace dns {
namespace {

using namespace std::string_literals;

const Name kApex = parse_name("z");

std::string query_for(std::string_view name, Type type, uint32_t udp_bytes = 0) {
  const std::string opt = "\0\0\x29"s + number_bytes(udp_bytes, 2) + std::string(6, 0);
  return "id\1\0\0\1\0\0\0\0"s + number_bytes(udp_bytes != 0, 2) + parse_name(name) +
         number_bytes(static_cast<uint16_t>(type), 2) + "\0\1"s + (udp_bytes != 0 ? opt : "");
}

struct Reply {
  Reply(const Zone& zone, const std::string& query, Transport transport = Transport::kUdp,
        uint32_t random = 0) {
    bytes.resize(answer({&zone, 1}, query, transport, random, bytes.data()));
  }
  Rcode rcode() const { return static_cast<Rcode>(bytes.at(3) & 15); }
  bool truncated() const { return (bytes.at(2) & 2) != 0; }
  size_t answers() const { return read_number(bytes.substr(6, 2)); }

  std::string bytes = std::string(kMessageBytesMax, 0);
};

Zone loaded_zone() {
  Zone zone(kApex);
  zone.set_serial(1);
  return zone;
}

TEST(ZoneFile, ReadsEveryWayToWriteARecord) {
  const char* text =
      "a 1h30m A 10.0.0.2\r\n\tin 60 a 10.0.0.1 ; two\r\n  A 10.0.0.1\n"
      "b TXT x\n$ttl 7\n$ORIGIN sub\n@ MX ( 1 ; why\n Mail )\nC\\.d TXT \"a;\\\"\\200\" \"\"";
  EXPECT_EQ(zone_file_text(parse_zone_file(text, kApex).records, kApex),
            "a.z. 60 IN A 10.0.0.1\na.z. 60 IN A 10.0.0.2\nb.z. 60 IN TXT \"x\"\n"
            "c\\046d.sub.z. 7 IN TXT \"a;\\\"\\200\" \"\"\nsub.z. 7 IN MX 1 mail.sub.z.\n");
}

TEST(ZoneFile, ErrorsNameTheLineAndTheCause) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"a A 10.0.0", "not an IPv4 address"},
      {"a A 10.0.0.1\0"s, "not an IPv4 address"},
      {"a MX mail", "PREFERENCE HOST"},
      {"a MX 65536 mail", "0 to 65535"},
      {"a 3000000000 A 10.0.0.1", "not a time"},
      {"a.example. A 10.0.0.1", "outside the zone z."},
      {"a..b A 10.0.0.1", "empty label"},
      {std::string(64, 'a') + " A 10.0.0.1", "more than 63"},
      {"b\xc3\xbc A 10.0.0.1", "Punycode"},
      {"a TXT \"open", "quote"},
      {"a TXT ( open", "never closed"},
      {"a TXT \\256", "bad escape"},
      {"a HINFO x " + std::string(256, 'x'), "more than 255"},
      {"a CH TXT x", "class IN"},
      {"a ALIAS b", "not supported"},
      {"a TYPE41 \\# 0", "not supported"},
      {"a NS \\# 1 3f", "too short"},
      {"a HTTPS 1 . port=70000", "0 to 65535"},
      {"a HTTPS 1 . port=1 port=2", "twice"},
      {"a HTTPS 1 . mandatory=port", "missing"},
      {"a DS 1 13 2 abc", "odd"},
      {"a LOC 90 1 N 0 E 0", "a location"},
      {"a DHCID ?", "base64"},
      {"$GENERATE 1-2/0 a$ A 10.0.0.$", "empty"},
      {"$GENERATE 0-2000000000 a$ TXT ${0,255}", "16 MiB"},
      {"$INCLUDE other.zone", "not supported"},
      {"ok CNAME b", "both a CNAME and other"},
      {"@ CNAME b", "own name"},
      {"a SOA a b 1 2 3 4 5", "not that of the zone"},
      {"a 60", "NAME [TTL]"},
  };
  for (const auto& [line, cause] : cases) {
    try {
      parse_zone_file("ok A 10.0.0.1\r\n" + line, kApex);
      ADD_FAILURE() << line;
    } catch (const aspen::Error& error) {
      const std::string message = error.what();
      EXPECT_TRUE(message.starts_with("line 2: ") && message.find(cause) != message.npos) << message;
    }
  }
}

TEST(Value, PlainTextIsSplitIntoStringsAndNothingIsDropped) {
  EXPECT_EQ(value_text(Type::kTxt, parse_value(Type::kTxt, std::string(255, 'a') + "; \\")),
            '"' + std::string(255, 'a') + "\" \"; \\\\\"");
  EXPECT_THROW(parse_value(parse_type("CAA"), "0 issue ca.example;policy=ev"), aspen::Error);
  EXPECT_THROW(parse_value(Type::kCname, "@"), aspen::Error);
}

TEST(Answer, MalformedPacketsGetAnErrorOrNothing) {
  const Zone zone = loaded_zone();
  const std::string good = query_for("z", Type::kSoa, 1232);
  EXPECT_EQ(Reply(zone, good).answers(), 1U);
  for (size_t size = 0; size < good.size(); ++size) {
    const Reply reply(zone, good.substr(0, size));
    EXPECT_TRUE(size < 12 ? reply.bytes.empty() : reply.rcode() == Rcode::kFormErr) << size;
  }
  EXPECT_EQ(Reply(zone, good + "x").rcode(), Rcode::kFormErr);
  EXPECT_EQ(Reply(zone, good.substr(0, 12) + "\xc0\x0c\0\1\0\1"s).rcode(), Rcode::kFormErr);
  EXPECT_EQ(Reply(zone, "id\x28" + good.substr(3)).rcode(), Rcode::kNotImp);
  EXPECT_EQ(Reply(zone, query_for("z", Type::kAxfr), Transport::kTcp).rcode(), Rcode::kRefused);
  EXPECT_EQ(Reply(zone, Reply(zone, good).bytes).bytes, "");
}

TEST(Answer, IsServFailUntilTheZoneIsLoaded) {
  EXPECT_EQ(Reply(Zone(kApex), query_for("a.z", Type::kA)).rcode(), Rcode::kServFail);
}

TEST(Answer, AnAncestorExistsOnlyWhileANameIsBelowIt) {
  Zone zone = loaded_zone();
  for (const char* name : {"a.b.c.z", "d.c.z"})
    zone.put(Zone::Source::kStore, parse_name(name), {Type::kA, 1, {"1234"}});
  zone.erase(Zone::Source::kStore, parse_name("a.b.c.z"), Type::kA);
  EXPECT_EQ(Reply(zone, query_for("b.c.z", Type::kA)).rcode(), Rcode::kNxDomain);
  EXPECT_EQ(Reply(zone, query_for("c.z", Type::kA)).rcode(), Rcode::kNoError);
  zone.erase(Zone::Source::kStore, parse_name("d.c.z"), Type::kA);
  EXPECT_EQ(Reply(zone, query_for("c.z", Type::kA)).rcode(), Rcode::kNxDomain);
}

TEST(Services, TheLargestServiceGetsASubsetThatFits) {
  Zone zone = loaded_zone();
  Services services;
  for (uint32_t i = 0; i < 4096; ++i)
    services.put("web", std::to_string(i), Target{number_bytes(i + 1, 4), {}, 80});
  services.publish_changes({&zone, 1});
  for (const Type type : {Type::kA, Type::kSrv}) {
    for (const uint32_t size : {0, 700, 4096}) {
      const Reply reply(zone, query_for("web.service.z", type, size));
      EXPECT_TRUE(reply.truncated() && reply.answers() > 5);
      EXPECT_LE(reply.bytes.size(), std::clamp(size, 512U, 1232U));
    }
    const Reply reply(zone, query_for("web.service.z", type), Transport::kTcp);
    EXPECT_FALSE(reply.truncated());
    const size_t record_bytes = type == Type::kA ? 16 : 42;
    EXPECT_EQ(reply.answers(), (kMessageBytesMax - 31) / record_bytes);
    EXPECT_EQ(reply.bytes.size(), 31 + reply.answers() * record_bytes);
    EXPECT_NE(reply.bytes, Reply(zone, query_for("web.service.z", type), Transport::kTcp, 1).bytes);
  }
  services.clear();
  services.publish_changes({&zone, 1});
  EXPECT_EQ(Reply(zone, query_for("web.service.z", Type::kA)).rcode(), Rcode::kNxDomain);
}

TEST(Services, ReadsTheUsualAddresses) {
  const auto shown = [](std::string_view address) -> std::string {
    const std::optional<Target> target = Target::parse(address);
    if (!target) return "none";
    return (target->ip.empty() ? name_text(target->host) : hex_text(target->ip)) + " " +
           std::to_string(target->port);
  };
  EXPECT_EQ(shown("10.0.0.1"), "0a000001 0");
  EXPECT_EQ(shown("https://10.0.0.1/a:b"), "0a000001 443");
  EXPECT_EQ(shown("postgres://user:word@DB.example:5432/x"), "db.example. 5432");
  EXPECT_EQ(shown("[::1]:53"), std::string(31, '0') + "1 53");
  EXPECT_EQ(shown("::1"), std::string(31, '0') + "1 0");
  for (const char* address :
       {"/run/a.sock", "host", "0.0.0.0:80", ":80", "10.0.0.1:99999", "10.0.0.256:1", "[", ""})
    EXPECT_EQ(shown(address), "none") << address;
}

}  // namespace
}  // namespace dns
