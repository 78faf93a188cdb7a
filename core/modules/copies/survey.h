// All objects of the network in one census, and their verdicts as findings. No I/O.
#pragma once

#include "core/modules/copies/protocol.h"

namespace aspen::copies {

struct Survey {
  std::shared_ptr<replicas::Census> census;
  module::Shortfalls inspections = {};  // of all members, one after the other
  uint64_t received_bytes = 0;
  std::vector<std::pair<replicas::Kind*, std::vector<replicas::Object>>> kinds = {};

  // The objects that `judge` does not find fine.
  using Judge = std::function<replicas::Verdict(const replicas::Object&)>;
  module::Shortfalls findings(const Judge& judge) const;
  bool has_lag() const;
  // As an object like the others.
  replicas::Object default_store() const;
};

// Combines what the members' own inspections found, each for the whole network. Findings with one kind and
// remedy belong together. An object is lost if all that report those agree, since one may have a copy that
// the others do not know of; but any one can object to a departure.
module::Shortfalls merge_inspections(const module::Shortfalls& inspections, bool of_departure);

// Leaves out clients' groups. `rest` is as for module::describe. Names at most so many of each kind.
std::vector<std::string> sentences_of(module::Shortfalls all, std::string_view rest, size_t named_max);

}  // namespace aspen::copies
