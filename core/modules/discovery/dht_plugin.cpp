// libaspen_dht.so: a libtorrent session that is a DHT client and nothing else.
#include "core/modules/discovery/dht_plugin.h"

#include <chrono>
#include <future>
#include <libtorrent/alert_types.hpp>
#include <libtorrent/session.hpp>
#include <libtorrent/session_params.hpp>
#include <optional>
#include <utility>

namespace aspen::discovery {
namespace {

using Settings = lt::settings_pack;
using Clock = std::chrono::steady_clock;

constexpr std::chrono::seconds kRejoinPeriod(30);
constexpr size_t kRequestsMax = 64;

struct Session {
  using Request = std::function<void(lt::session&)>;

  std::future<lt::session> starting;  // takes too long for the caller's thread
  std::string bootstrap;
  std::optional<lt::session> torrent = {};
  std::vector<Request> requests = {};
  Clock::time_point rejoin_at = {};

  void submit(Request request) {
    if (requests.size() < kRequestsMax) requests.push_back(std::move(request));
    flush();
  }

  void flush() {
    if (starting.valid() && starting.wait_for(Clock::duration()) == std::future_status::ready)
      torrent = starting.get();
    if (!torrent || requests.empty()) return;
    rejoin();
    for (const Request& request : std::exchange(requests, {})) request(*torrent);
  }

  // libtorrent keeps bootstrap nodes out of its routing table, and resolves their names once. A small DHT
  // needs them there, and a name may resolve only later.
  void rejoin() {
    if (Clock::now() < rejoin_at) return;
    rejoin_at = Clock::now() + kRejoinPeriod;
    for (size_t begin = 0, end = 0; begin < bootstrap.size(); begin = end + 1) {
      end = std::min(bootstrap.find(',', begin), bootstrap.size());
      const size_t colon = bootstrap.rfind(':', end);
      torrent->add_dht_node({bootstrap.substr(begin, colon - begin), std::atoi(&bootstrap[colon + 1])});
    }
  }
};

template <size_t Size>
std::array<char, Size> array_of(const uint8_t* bytes) {
  std::array<char, Size> array;
  std::copy_n(bytes, Size, array.begin());
  return array;
}

void* open_session(const char* listen, const char* bootstrap) try {
  Settings settings;
  settings.set_str(Settings::listen_interfaces, listen);
  settings.set_str(Settings::dht_bootstrap_nodes, bootstrap);  // replaces the public default
  for (const int off :
       {Settings::enable_upnp, Settings::enable_natpmp, Settings::enable_lsd, Settings::enable_incoming_tcp,
        Settings::enable_incoming_utp, Settings::enable_outgoing_tcp, Settings::enable_outgoing_utp,
        Settings::enable_ip_notifier,
        // The nodes of a private DHT share a subnet.
        Settings::dht_restrict_routing_ips, Settings::dht_restrict_search_ips,
        Settings::dht_ignore_dark_internet}) {
    settings.set_bool(off, false);
  }
  settings.set_bool(Settings::dht_read_only, true);  // BEP 43: it answers nobody and stores nothing
  settings.set_int(Settings::dht_block_ratelimit, 100);
  settings.set_int(Settings::aio_threads, 1);
  settings.set_int(Settings::alert_mask, lt::alert_category::dht);
  const auto start = [settings] { return lt::session(lt::session_params(settings, {})); };
  return new Session{std::async(std::launch::async, start), bootstrap};
} catch (...) {
  return nullptr;
}

void close_session(void* session) {
  delete static_cast<Session*>(session);
}

void put_item(void* session, const DhtItem* item) try {
  auto fill = [value = std::string(item->value, item->value_size), sequence = item->sequence,
               signature = array_of<64>(item->signature)](lt::entry& its_value,
                                                          std::array<char, 64>& its_signature,
                                                          std::int64_t& its_sequence, const std::string&) {
    its_value = value;
    its_signature = signature;
    its_sequence = sequence;
  };
  static_cast<Session*>(session)->submit(
      [fill, key = array_of<32>(item->key), salt = std::string(item->salt)](lt::session& torrent) {
        torrent.dht_put_item(key, fill, salt);
      });
} catch (...) {  // lost, and repeated by the caller
}

void get_item(void* session, const DhtItem* item) try {
  static_cast<Session*>(session)->submit([key = array_of<32>(item->key), salt = std::string(item->salt)](
                                             lt::session& torrent) { torrent.dht_get_item(key, salt); });
} catch (...) {  // likewise
}

void poll_events(void* session, const DhtEvents* events) try {
  std::vector<lt::alert*> alerts;
  Session& self = *static_cast<Session*>(session);
  self.flush();
  if (self.torrent) self.torrent->pop_alerts(&alerts);
  for (const lt::alert* alert : alerts) {
    if (const auto* put = lt::alert_cast<lt::dht_put_alert>(alert); put != nullptr && put->num_success > 0) {
      events->stored(events->context, reinterpret_cast<const uint8_t*>(put->public_key.data()));
    }
    const auto* got = lt::alert_cast<lt::dht_mutable_item_alert>(alert);
    if (got == nullptr || got->item.type() == lt::entry::undefined_t) continue;
    const std::string value = got->item.type() == lt::entry::string_t ? got->item.string() : "";
    events->found(events->context, value.data(), value.size());
  }
} catch (...) {  // likewise
}

}  // namespace

extern "C" __attribute__((visibility("default")))
const DhtPlugin aspen_dht_plugin_1 = {open_session, close_session, put_item, get_item, poll_events};

}  // namespace aspen::discovery
