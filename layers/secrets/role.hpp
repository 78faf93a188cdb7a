// A role limits the names, lifetime and usage of the certificates that its users get.
#pragma once

#include "layers/secrets/x509.hpp"

namespace secrets {

// The checked rules of a `role_put` request, with their defaults.
Json make_role(const Json& request);

// Adds a DNS name or an IP address, as a user writes it.
void add_name(x509::Names& names, const string& text);
// The names of a CSR. A common name such as "Shop frontend" is left out if there are others.
x509::Names requested_names(const string& csr);
// Returns the names in lower case, with the common name among them. Throws kPermissionDenied for one that the
// role does not allow, and kInvalidArgument for one that is not valid.
x509::Names allowed_names(const Json& role, x509::Names names);

// A member in seconds: from 1 s to 30 years.
int64_t lifetime_field(const Json& request, const string& name, int64_t by_default);

}  // namespace secrets
