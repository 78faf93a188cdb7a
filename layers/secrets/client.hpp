// A node's link to the keepers of one vault.
//
// It trusts the keyring that it first reads from the store, and the rotations that follow from it. It sends
// requests only to a provider that has answered a sealed hello, and stays with that keeper until it fails.
//
// Thread safety: full.
#pragma once

#include "layers/secrets/bundle.hpp"
#include "layers/secrets/operation.hpp"
#include "layers/secrets/session.hpp"

namespace secrets {

// A client reads the keyring again after this time, and the removal of a holder waits as long. After that,
// nothing is sealed to a key that the holder knows.
inline constexpr std::chrono::seconds kKeyringLifetime{1};

class Client {
 public:
  Client(aspen::Node node, Place place) : node_(std::move(node)), place_(std::move(place)) {}

  // `request` and the result are JSON. `pin` is a fingerprint, or empty.
  string call(const aspen::PluginCall& caller, const Operation& operation, string_view request,
              const string& pin);

 private:
  struct Link {
    std::shared_ptr<const VaultRow> vault;
    std::shared_ptr<const Session> session;
    string keeper;  // empty until one has been authenticated
  };
  struct Greeted {
    aspen::Strings keepers;
    aspen::Strings late;  // or unable to serve
    aspen::Strings forged;
  };

  aspen::Result<string> send(const aspen::PluginCall& caller, const Operation& operation, string_view request,
                             const Deadline& deadline, const string& pin);
  Link link(const aspen::PluginCall& caller, const Deadline& deadline, const string& pin);
  void read_vault(const aspen::PluginCall& caller, const Deadline& deadline);
  string find_keeper(const aspen::PluginCall& caller, const Deadline& deadline) const;
  Greeted greet_all(const aspen::PluginCall& caller, const Session& session, aspen::Duration timeout) const;
  bool is_gone(const aspen::PluginCall& caller, const Link& link);
  template <class T>
  T await(const aspen::PluginCall& caller, const Link& link, const aspen::Op<T>& op);
  string exchange(const aspen::PluginCall& caller, const Link& link, const string& request, bool streams,
                  const Deadline& deadline);

  const aspen::Node node_;
  const Place place_;
  Bundler bundler_;
  std::timed_mutex mutex_;
  Link link_;
  Clock::time_point read_at_;
  std::atomic<Clock::time_point> probed_at_;
};

}  // namespace secrets
