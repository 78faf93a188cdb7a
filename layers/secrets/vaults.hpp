// The methods that work on a vault's own row, without a keeper. Changing the keyring takes a holder's key.
#pragma once

#include "layers/secrets/common.hpp"

namespace secrets {

struct VaultCall {
  Place place() const { return {call.node.store_name(), prefix, field<string>(body, "vault")}; }

  const aspen::PluginCall& call;
  const string& prefix;
  const Json body;
  const Deadline deadline;
};

Json init_vault(const VaultCall& request);
Json describe_vault(const VaultCall& request);
Json list_vaults(const VaultCall& request);
Json add_holder(const VaultCall& request);
Json remove_holder(const VaultCall& request);
Json rotate_vault(const VaultCall& request);
Json drop_vault(const VaultCall& request);

}  // namespace secrets
