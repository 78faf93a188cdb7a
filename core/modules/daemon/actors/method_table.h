// The methods that a host has, and their time limits. Sans-I/O.
#pragma once

#include <map>
#include <set>

#include "core/modules/daemon/actors/types.h"

namespace aspen::daemon {

class MethodTable {
 public:
  // Errors: INVALID_ARGUMENT.
  static Result<MethodTable> make(const ActorKindOptions& options);

  // The host's spelling of a name, or null. An exact match wins. Otherwise underscores and ASCII case do not
  // count, except that a name that begins with an underscore is private. Without a list, every name is found.
  const std::string* find(const std::string& name) const;
  // Of a name that find() has returned; 0: none.
  DurationNs timeout(const std::string& method) const;
  // Why find() has returned null.
  std::string explain(const std::string& name) const;

 private:
  std::set<std::string> names_;
  std::multimap<std::string, std::string> by_folded_;
  std::map<std::string, DurationNs> timeouts_;
  DurationNs timeout_ = 0;
};

}  // namespace aspen::daemon
