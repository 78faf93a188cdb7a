// The names of a certificate, and a CA's constraints on them (RFC 5280, 4.2.1.10).
#pragma once

#include "layers/secrets/common.hpp"

namespace secrets::x509 {

struct Names {
  string common_name{};  // empty: the subject is the serial number
  aspen::Strings hosts{};
  aspen::Strings addresses{};  // 4 or 16 bytes each
};

string address_text(const string& bytes);

struct Subtrees {
  aspen::Strings domains;
  aspen::Strings networks;  // an address and its mask
  aspen::Strings subjects;  // as in RFC 4514
};

struct NameConstraints {
  // Throws kPermissionDenied.
  void check(const Names& names) const;
  bool limits_hosts() const { return !permitted.domains.empty() || !excluded.domains.empty(); }

  Subtrees permitted, excluded;
};

}  // namespace secrets::x509
