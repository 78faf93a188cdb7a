// The DHT source. A member keeps its announcement in two mutable items (BEP 44):
//
//   under its own key    which nobody else can write; for nodes that know this member
//   under a shared key   which derives from the network id; for nodes whose known members are all gone
#include <unistd.h>

#include "core/base/paths.h"
#include "core/module/shared_library.h"
#include "core/modules/discovery/announcement.h"
#include "core/modules/discovery/dht_plugin.h"
#include "core/modules/discovery/source.h"
#include "core/rt/blocking.h"

namespace aspen::discovery {
namespace {

class Dht final : public Source {
 public:
  Dht(const Setting& setting, const DhtPlugin& plugin, std::string bootstrap)
      : setting_(setting),
        plugin_(plugin),
        bootstrap_(std::move(bootstrap)),
        salt_(network_label(setting.identity.network)),
        shared_key_(crypto::KeyPair::from_seed(hash("aspen/dht-key/1", {setting.identity.network.view()}))) {}
  ~Dht() override {
    if (session_ != nullptr) plugin_.close(session_);
  }

  void use(const std::vector<Interface>& interfaces) override {
    // The wildcard address would not do: libtorrent runs no DHT on a private network without a default route.
    const std::string entries = "," + bootstrap_;
    const bool local = entries.contains(",127.") || entries.contains(",localhost:");
    std::string listen;
    for (const Interface& one : interfaces) {
      if (!one.loopback || local) listen += fmt::format("{}{}:0", listen.empty() ? "" : ",", ip_text(one.ip));
    }
    // Closing waits for the session's name lookups.
    const auto close = [function = plugin_.close, session = session_] { function(session); };
    if (session_ != nullptr && !closer_.submit(close, [] {})) close();
    session_ = listen.empty() ? nullptr : plugin_.open(listen.c_str(), bootstrap_.c_str());
    if (session_ == nullptr)
      log(LogLevel::warn, "no interface of this node reaches the DHT at {}", bootstrap_);
  }
  void publish(const Bytes& sealed) override {
    sealed_ = sealed;
    publish_at_ = 0;
  }
  void look_up(const std::vector<NodeId>& members) override {
    if (session_ == nullptr) return;
    get(shared_key_.id());
    for (size_t i = 0; i < std::min(members.size(), kDhtLookupsMax); ++i)
      get(members[lookups_++ % members.size()]);
  }
  void tick() override {
    if (session_ == nullptr) return;
    const DhtEvents events{this,
                           [](void* self, const char* value, size_t size) {
                             static_cast<Dht*>(self)->setting_.found({value, size});
                           },
                           [](void* self, const uint8_t* key) {
                             static_cast<Dht*>(self)->stored(as_bytes(key, NodeId::kSize));
                           }};
    plugin_.poll(session_, &events);
    const TimeNs now = setting_.loop.executor().now();
    if (now >= publish_at_) {
      publish_at_ = now + kDhtPublishPeriod;
      unconfirmed_ = Retry();
    }
    if (sealed_.empty() || !unconfirmed_ || !unconfirmed_->take(now)) return;
    put(setting_.identity.key);
    put(shared_key_);
  }

 private:
  void get(const NodeId& key) {
    const DhtItem item{.key = key.key.data(), .salt = salt_.c_str()};
    plugin_.get(session_, &item);
  }

  void put(const crypto::KeyPair& key) {
    const int64_t sequence = setting_.loop.executor().env().wall_now() / kMillisecond;
    const crypto::Signature signature = key.sign(
        fmt::format("4:salt{}:{}3:seqi{}e1:v{}:{}", salt_.size(), salt_, sequence, sealed_.size(), sealed_));
    const DhtItem item{key.id().key.data(), salt_.c_str(), sealed_.data(),
                       sealed_.size(),      sequence,      signature.data()};
    plugin_.put(session_, &item);
  }

  // Another member may win the shared item, so only the own one is retried for.
  void stored(BytesView key) {
    ++setting_.counters["dht_stored_total"];
    if (key == setting_.identity.id().view()) unconfirmed_.reset();
  }

  const Setting setting_;
  const DhtPlugin& plugin_;
  const std::string bootstrap_;
  const std::string salt_;
  const crypto::KeyPair shared_key_;
  rt::ThreadLane closer_{setting_.loop};
  void* session_ = nullptr;
  Bytes sealed_;
  TimeNs publish_at_ = 0;
  std::optional<Retry> unconfirmed_;
  size_t lookups_ = 0;
};

// Beside the file that holds this code; else wherever the dynamic linker finds it.
std::string dht_plugin_path() {
  const std::string beside = library_directory() + "/" + kDhtPluginFile;
  return ::access(beside.c_str(), F_OK) == 0 ? beside : kDhtPluginFile;
}

}  // namespace

Result<std::unique_ptr<Source>> open_dht(const Source::Setting& setting,
                                         const std::vector<std::string>& bootstrap) {
  if (bootstrap.size() > kBootstrapNodesMax) {
    return fail(Code::LIMIT_EXCEEDED, "`dht_bootstrap` names {} nodes; at most {}", bootstrap.size(),
                kBootstrapNodesMax);
  }
  std::string joined;
  for (const std::string& node : bootstrap) {
    if (const Result<> checked = check_address(node); !checked) {
      return fail(Code::INVALID_ARGUMENT, "`dht_bootstrap`: {}", checked.error().message);
    }
    if (node.contains(',') || node.contains('[')) {
      return fail(Code::INVALID_ARGUMENT,
                  "`dht_bootstrap`: {} is not one host name or IPv4 address with a port", node);
    }
    joined += (joined.empty() ? "" : ",") + node;
  }
  SharedLibrary library(dht_plugin_path());
  if (const auto* plugin = library.find<const DhtPlugin>(kDhtPluginSymbol)) {
    return std::make_unique<Dht>(setting, *plugin, std::move(joined));
  }
  return fail(
      Code::UNSUPPORTED,
      "the DHT needs libtorrent 2.0 (Debian: libtorrent-rasterbar2.0), and {} from a build that had its "
      "headers: {}",
      kDhtPluginFile, library.failure());
}

}  // namespace aspen::discovery
