// The permission that the name of a coordination object needs.
//
// The object of a job kind is named with a leading space, which no other name may contain. So job kinds have
// a name space and a permission of their own.
#pragma once

#include "core/crypto/grant.h"

namespace aspen::module {

inline constexpr BytesView kJobKindMark = " ";

struct ObjectName {
  crypto::Permission permission = crypto::Permission::coordinate;
  BytesView name;  // as the user wrote it

  explicit ObjectName(BytesView stored) : name(stored) {
    if (!stored.starts_with(kJobKindMark)) return;
    permission = crypto::Permission::job;
    name.remove_prefix(kJobKindMark.size());
  }
  bool is_job_kind() const { return permission == crypto::Permission::job; }
  Result<> authorize(const crypto::Membership& who) const { return who.require(permission, name); }
};

}  // namespace aspen::module
