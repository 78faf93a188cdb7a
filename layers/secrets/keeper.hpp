// A keeper holds a vault's key, and serves the vault's operations to clients.
//
// One thread takes requests in batches. For each batch it reads one snapshot, runs the requests whose rows
// are cached, and hands their replies to the access log, which sends them once their records are durable. A
// request that needs the store goes to a worker, which logs a change before it commits it.
//
// Invariant: no reply leaves and no change is committed before its record is logged, or deferred.
#pragma once

#include <array>

#include "layers/secrets/access_log.hpp"
#include "layers/secrets/opened_vault.hpp"
#include "layers/secrets/operation.hpp"
#include "layers/secrets/session.hpp"
#include "layers/secrets/workers.hpp"

namespace secrets {

// Proves that a provider is a keeper. The reply is its node id, or its error if it cannot read the store.
// A hello touches no name, and is not logged.
inline constexpr const char* kHello = "hello";

class Keeper {
 public:
  // Throws if the key does not open the vault, or the ticket lacks a permission that a keeper needs.
  Keeper(const aspen::Node& node, const Place& place, const HolderKey& key, const Deadline& deadline);
  // Answers the requests that it has taken.
  ~Keeper();

  // Returns when `stop` is requested. Throws the reason if the keeper ends by itself.
  void wait(const std::stop_token& stop);
  bool has_ended();

 private:
  struct Rpc;
  struct Call;
  using Calls = std::vector<std::shared_ptr<Call>>;

  void run();
  void take(std::vector<aspen::RpcRequest> requests);
  void open(const aspen::RpcRequest& request, const Keyring& keyring, const aspen::Result<Snapshot>& snapshot,
            Calls& calls);
  void find_rights(Calls& calls);
  aspen::Result<Snapshot> refresh();
  aspen::Result<string> attempt(Call& call, View& view, string& record) const;
  aspen::Result<string> complete(Call& call, Snapshot snapshot);
  void answer(const Call& call, const aspen::Result<string>& reply) const;
  void answer(const Rpc& rpc, const aspen::Result<string>& reply) const;

  const aspen::Node node_;
  const Place place_;
  const string id_;
  OpenedVault vault_;
  const aspen::Service service_;
  std::unordered_map<string, std::shared_ptr<const Session>> sessions_;  // of run()'s thread
  std::array<std::mutex, 251> names_;
  std::atomic<bool> enabling_cache_ = false;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  std::optional<aspen::Error> failure_;
  AccessLog log_;
  Workers workers_;
  std::thread thread_;
};

}  // namespace secrets
