// The plug-in: a client for each vault that the node uses, and the keepers that it runs. README.md is the
// guide.
#include "layers/secrets/client.hpp"
#include "layers/secrets/command.hpp"
#include "layers/secrets/keeper.hpp"
#include "layers/secrets/vaults.hpp"

namespace secrets {
namespace {

constexpr size_t kClientsMax = 4096;

class Secrets {
 public:
  explicit Secrets(aspen::PluginCall& start) : prefix_(start.claim_prefix(start.setting("prefix"))) {
    start_crypto();
  }

  aspen::Body forward(aspen::PluginCall& call, const Operation& operation) {
    const Json body = parse_request(call.data);
    return aspen::json(client(call, field<string>(body, "vault"))
                           ->call(call, operation, call.data, field<string>(body, "fingerprint", "")));
  }

  aspen::Body read(aspen::PluginCall& call) {
    const auto [vault, name] = split_path(call.data);
    const Json request{{"name", checked_name(name)}};
    const string reply = client(call, vault)->call(call, find_operation("get"), request.dump(), "");
    return stored_bytes(Json::parse(reply).at("value"));
  }

  VaultCall vault_call(const aspen::PluginCall& call) const {
    return {call, prefix_, parse_request(call.data), Deadline(call.timeout)};
  }

  aspen::Body init(aspen::PluginCall& call) {
    const VaultCall request = vault_call(call);
    const Json reply = init_vault(request);
    const std::lock_guard lock(mutex_);
    clients_.erase(request.place().name);
    return layers::json_reply(reply);
  }

  void serve(aspen::PluginCall& call) {
    const VaultCall request = vault_call(call);
    const Place place = request.place();
    const HolderKey key = HolderKey::parse(field<string>(request.body, "key"));
    const std::lock_guard lock(keepers_mutex_);
    std::shared_ptr<Keeper>& keeper = keepers_[place.name];
    if (keeper && !keeper->has_ended())
      fail(Code::kAlreadyExists, "this node serves " + place.title() + " already");
    keeper = nullptr;
    keeper = std::make_shared<Keeper>(call.node, place, key, request.deadline);
  }

  void wait(aspen::PluginCall& call) {
    const Place place = vault_call(call).place();
    std::unique_lock lock(keepers_mutex_);
    const auto found = keepers_.find(place.name);
    if (found == keepers_.end() || !found->second)
      fail(Code::kNotFound, "this node does not serve " + place.title());
    const std::shared_ptr<Keeper> keeper = found->second;
    lock.unlock();
    keeper->wait(call.stop_token());
  }

 private:
  std::shared_ptr<Client> client(const aspen::PluginCall& call, const string& vault) {
    const std::lock_guard lock(mutex_);
    if (const auto found = clients_.find(vault); found != clients_.end()) return found->second;
    if (clients_.size() == kClientsMax) fail(Code::kLimitExceeded, "a node uses at most 4,096 vaults");
    auto made = std::make_shared<Client>(call.node, Place(call.node.store_name(), prefix_, vault));
    return clients_[vault] = std::move(made);
  }

  const string prefix_;
  std::mutex mutex_;
  std::map<string, std::shared_ptr<Client>> clients_;
  std::mutex keepers_mutex_;
  std::map<string, std::shared_ptr<Keeper>> keepers_;
};

aspen::Plugin<Secrets> describe() {
  const auto on_vault = [](Json (*function)(const VaultCall&)) {
    return [function](Secrets& self, aspen::PluginCall& call) {
      return layers::json_reply(function(self.vault_call(call)));
    };
  };
  aspen::Plugin<Secrets> plugin("secrets", "1.0.0", "secrets, encryption and certificates");
  plugin.setting("prefix", kDefaultPrefix, "where the vaults' keys, services and logs are")
      .command("secret", run_command, "keep secrets, encrypt, sign and issue certificates")
      .method("init", &Secrets::init, "create a vault")
      .method("serve", &Secrets::serve, "run a keeper in this node, until the plug-in stops")
      .method("wait", &Secrets::wait, "wait for this node's keeper to fail")
      .method("info", on_vault(describe_vault), "describe a vault")
      .method("vaults", on_vault(list_vaults), "list the vaults")
      .method("holder_add", on_vault(add_holder), "make another key that opens a vault")
      .method("holder_remove", on_vault(remove_holder), "remove a holder, and rotate")
      .method("rotate", on_vault(rotate_vault), "start a new epoch of a vault's keyring")
      .method("drop", on_vault(drop_vault), "delete a vault with everything in it")
      .method("read", &Secrets::read, "take VAULT/NAME as raw bytes, and reply with the raw value");
  for (const Operation& operation : all_operations()) {
    const auto forward = [&operation](Secrets& self, aspen::PluginCall& call) {
      return self.forward(call, operation);
    };
    plugin.method(operation.name, forward, operation.summary);
  }
  return plugin;
}

}  // namespace
}  // namespace secrets

ASPEN_PLUGIN(secrets::describe())
