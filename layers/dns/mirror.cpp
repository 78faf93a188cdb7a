#include "layers/dns/mirror.hpp"

#include "layers/support/basics.hpp"

namespace dns {
namespace {

constexpr size_t kWarningsMax = 16;  // between two calls of status()
constexpr std::chrono::milliseconds kRetryPause(500);

}  // namespace

Mirror::Mirror(aspen::Node node, Rows rows, const std::vector<Name>& zones,
               std::optional<std::string> services, aspen::PluginMetric skipped)
    : node_(std::move(node)),
      rows_(std::move(rows)),
      apexes_(zones),
      service_prefix_(std::move(services)),
      skipped_(skipped),
      zones_(zones.begin(), zones.end()) {
  if (service_prefix_) start("the registry", std::bind_front(&Mirror::follow_registry, this));
  for (size_t i = 0; i < zones.size(); ++i)
    start("the zone " + name_text(zones[i]), std::bind_front(&Mirror::follow_zone, this, i));
}

size_t Mirror::answer(std::string_view packet, Transport transport, uint32_t random, char* buffer) const {
  const std::shared_lock lock(data_mutex_);
  return dns::answer(zones_, packet, transport, random, buffer);
}

Mirror::Status Mirror::status() {
  const std::lock_guard lock(status_mutex_);
  if (failure_) throw *failure_;
  return {loaded_ == threads_.size(), following_ == threads_.size(), std::exchange(warnings_, {})};
}

bool Mirror::is_permanent(const aspen::Error& error) {
  using enum aspen::Code;
  return error.code == kPermissionDenied || error.code == kNotAMember || error.code == kGrantExpired ||
         error.code == kInvalidArgument || error.code == kShutdown;
}

void Mirror::start(std::string subject, Follower follower) {
  threads_.emplace_back(
      [this, subject = std::move(subject), follower = std::move(follower)](std::stop_token token) {
        const aspen::Cancellable stop(std::move(token));
        bool loaded = false, warned = false;
        do {
          bool following = false;
          try {
            follower(stop, [&] {
              const std::lock_guard lock(status_mutex_);
              if (!std::exchange(loaded, true)) ++loaded_;
              ++following_;
              following = true, warned = false;
            });
          } catch (const aspen::Error& error) {
            const std::string message = "cannot read " + subject + ": " + error.what();
            if (!std::exchange(warned, true)) warn(message + "; retrying");
            const std::lock_guard lock(status_mutex_);
            if (following) --following_;
            if (is_permanent(error)) failure_.emplace(error.code, message);
          }
        } while (!stop.wait_cancelled(kRetryPause));
      });
}

void Mirror::follow_zone(size_t index, const aspen::Cancellable& stop, const std::function<void()>& loaded) {
  // A zone without its services would deny that they exist.
  while (service_prefix_ && !registry_loaded_) {
    if (stop.wait_cancelled(std::chrono::milliseconds(10))) return;
  }
  auto [entries, watch] = node_.kv_follow(rows_.prefix_of(apexes_[index]), stop.stop_token());
  // The serial is the time, because a restore takes the revision back to that of its backup.
  auto serial = static_cast<uint32_t>(layers::unix_seconds());
  {
    Zone zone(apexes_[index]);
    for (const aspen::Entry& entry : entries) apply(zone, entry, false);
    zone.set_serial(serial);
    const std::lock_guard lock(data_mutex_);
    if (service_prefix_) services_.publish_all(zone);
    std::swap(zones_[index], zone);
  }
  loaded();
  // After a change within the second of the last one, the serial is behind until the next second.
  for (bool behind = true; !stop.cancelled();) {
    const auto next = watch.next();
    for (bool arrived = false; !arrived;) {
      arrived = !behind || next.wait_for(kRetryPause) || stop.cancelled();
      const aspen::WatchBatch batch = arrived ? next.get(stop.stop_token()) : aspen::WatchBatch();
      const std::lock_guard lock(data_mutex_);
      for (const aspen::WatchEvent& event : batch.events) apply(zones_[index], event.entry, event.deleted);
      const auto now = static_cast<uint32_t>(layers::unix_seconds());
      behind = now <= serial;
      zones_[index].set_serial(serial = std::max(serial, now));
    }
  }
}

void Mirror::follow_registry(const aspen::Cancellable& stop, const std::function<void()>& loaded) {
  // A watch does not say where its current endpoints end, so a lookup gives the first complete state. The
  // watch is older, and so also reports every change that the lookup has seen.
  const aspen::RegistryWatch watch = node_.registry_watch_prefix(*service_prefix_).get(stop.stop_token());
  std::vector<aspen::Endpoint> endpoints =
      node_.registry_lookup_prefix(*service_prefix_, {.include_unhealthy = true}).get(stop.stop_token());
  for (bool first = true; !stop.cancelled(); first = false) {
    {
      const std::lock_guard lock(data_mutex_);
      if (first) services_.clear();
      for (const aspen::Endpoint& endpoint : endpoints) apply(endpoint);
      services_.publish_changes(zones_);
    }
    registry_loaded_ = true;
    if (first) loaded();
    endpoints = watch.next().get(stop.stop_token());
    if (endpoints.empty()) throw aspen::Error(aspen::Code::kUnavailable, "its watch ended");
  }
}

void Mirror::apply(Zone& zone, const aspen::Entry& entry, bool deleted) {
  if (rows_.is_marker(entry.key)) return;
  try {
    const Row old = rows_.decode_key(entry.key);
    zone.erase(Zone::Source::kStore, old.name, old.set.type);
    if (deleted) return;
    Row row = rows_.decode(entry);
    if (row.set.type == Type::kCname && row.name == zone.apex())
      refuse("the zone's own name cannot have a CNAME");
    if (!zone.put(Zone::Source::kStore, row.name, std::move(row.set)))
      refuse("the zone has " + std::to_string(Zone::kNamesMax) + " names, which is the limit");
  } catch (const aspen::Error& error) {
    if (!deleted) skip("the key " + cited(entry.key), error.what());
  }
}

void Mirror::apply(const aspen::Endpoint& endpoint) {
  const std::string service = endpoint.service.substr(service_prefix_->size());
  if (!Services::is_label(service)) {
    if (!endpoint.removed)
      skip("the service " + cited(endpoint.service),
           "its name must be at most 62 of a-z, 0-9, - and inner _");
  } else if (endpoint.removed) {
    services_.erase(service, endpoint.address);
  } else {
    const std::optional<Target> target = Target::parse(endpoint.address);
    // The address is not shown, because a URL may hold a password.
    if (!target)
      skip("an endpoint of " + cited(endpoint.service), "it has no IP address, or host name and port");
    services_.put(service, endpoint.address, endpoint.healthy ? target : std::nullopt);
  }
}

void Mirror::skip(const std::string& what, const std::string& why) {
  ++skipped_;
  warn(what + " is not served: " + why);
}

void Mirror::warn(const std::string& message) {
  const std::lock_guard lock(status_mutex_);
  if (warnings_.size() < kWarningsMax && std::ranges::count(warnings_, message) == 0)
    warnings_.push_back(message);
}

}  // namespace dns
