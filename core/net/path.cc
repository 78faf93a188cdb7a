#include "core/net/path.h"

namespace aspen::net {

Path::Path(const DatagramSocket& socket, Route route, bool routed, size_t packet_bytes_max)
    : mtu(kPacketBytesMax), route_(std::move(route)), routed_(routed) {
  if (!is_udp()) return;
  neighbour_ = socket.is_neighbour(route_.address);
  mtu = MtuGuard(std::min(packet_bytes_max, socket.packet_bytes_max(route_.address)));
}

Path Path::direct(const DatagramSocket& socket, const Address& to, const Address& source,
                  size_t packet_bytes_max) {
  return {socket, {.peer = {}, .address = to, .source = source}, false, packet_bytes_max};
}

Path Path::routed(const DatagramSocket& socket, Route route, size_t packet_bytes_max) {
  return {socket, std::move(route), true, packet_bytes_max};
}

bool Path::adopt(const Route& route) {
  if (route.relays != route_.relays || (!relayed() && route.address != route_.address)) return false;
  route_ = route;
  routed_ = true;
  return true;
}

size_t Path::due_probe_bytes(const DatagramSocket& socket, size_t wire_bytes, TimeNs now) {
  if (tunnelled()) return 0;
  if (!jumbo || jumbo->outdated(now)) jumbo.emplace(socket.first_hop_bytes(route_.address), now);
  // The loss of a probe shows only when a later packet is acknowledged, so it must not fill the window.
  const size_t bytes = jumbo->next_probe();
  return bytes + (2 * kPacketBytesMax) <= wire_bytes ? bytes : 0;
}

void Path::note_loss(TimeNs now) {
  growth.lost(now);
  if (jumbo_bytes() > 0) jumbo.reset();  // a router on the way may have changed
}

void Path::note_acknowledged(size_t bytes, TimeNs now) {
  growth.acknowledged(bytes, now);
  sent_.add(bytes, now, shortest.value());
}

}  // namespace aspen::net
