// Any packet is dropped, or gets a well-formed response within the transport's limit.
#include <cstdlib>

#include "layers/dns/answer.hpp"
#include "layers/dns/zone_file.hpp"

namespace {

void expect(bool holds) {
  if (!holds) std::abort();
}

dns::Zone example_zone() {
  std::string text =
      "@ NS n\n@ MX 1 n\nn A 10.0.0.1\n AAAA ::1\n*.w CNAME c\nc CNAME n\nl CNAME l\nx CNAME gone\n"
      "d NS n.d\nn.d A 10.0.0.2\ns SRV 1 1 1 b\na.e.e PTR n\nm DNAME m.m\n";
  for (int i = 0; i < 100; ++i)
    text += "b A 10.0.1." + std::to_string(i) + "\nr MX 1 h" + std::to_string(i) + "\n";
  dns::Zone zone(dns::parse_name("z"));
  for (const auto& [name, sets] : dns::parse_zone_file(text, zone.apex()).records) {
    const auto source =
        dns::first_label(name) == "r" ? dns::Zone::Source::kRegistry : dns::Zone::Source::kStore;
    for (const auto& [type, set] : sets) zone.put(source, name, set);
  }
  zone.set_serial(1);
  return zone;
}

// Returns where the name ends. Pointers must lead backwards.
size_t check_name(std::string_view message, size_t at) {
  for (const size_t start = at;; at += 1 + static_cast<uint8_t>(message[at])) {
    expect(at < message.size());
    if (message[at] == 0) return at + 1;
    if (static_cast<uint8_t>(message[at]) <= dns::kLabelBytesMax) continue;
    const size_t target = dns::read_number(message.substr(at, 2)) - 0xc000;
    expect(target < start);
    check_name(message, target);
    return at + 2;
  }
}

void check_response(std::string_view message) {
  const auto number = [&](size_t at) { return dns::read_number(message.substr(at, 2)); };
  size_t at = number(4) == 0 ? 12 : check_name(message, 12) + 4;
  for (size_t records = number(6) + number(8) + number(10); records > 0; --records) {
    at = check_name(message, at) + 8;
    at += 2 + number(at);
  }
  expect(at == message.size());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  static const dns::Zone zone = example_zone();
  static std::vector<char> udp(dns::kUdpBytesMax), tcp(dns::kMessageBytesMax);
  const std::string_view packet(reinterpret_cast<const char*>(data), size);
  for (const dns::Transport transport : {dns::Transport::kUdp, dns::Transport::kTcp}) {
    char* buffer = transport == dns::Transport::kUdp ? udp.data() : tcp.data();
    const std::string_view response(buffer, dns::answer({&zone, 1}, packet, transport, size, buffer));
    if (response.empty()) continue;
    expect(response.substr(0, 2) == packet.substr(0, 2));
    expect(transport == dns::Transport::kTcp || response.size() <= dns::Query::parse(packet)->udp_bytes_max);
    expect(!dns::Query::parse(response));  // two servers cannot be made to answer each other forever
    check_response(response);
  }
  return 0;
}
