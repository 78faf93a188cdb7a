// What the store's service and the node know about named stores (core/modules/stores).
#pragma once

#include <cstdint>

namespace aspen::module {
class ModuleSet;
}
namespace aspen::rt {
class Region;
}

namespace aspen::node {

class LeaseRenewer;
class OpenWatches;
class Router;

// Each named store begins at a revision of its own, far from the others'. Lease ids and fencing tokens are
// revisions too, so one store does not mistake another's for its own. All fit a JavaScript number.
inline constexpr uint64_t kNamedRevisionsBegin = uint64_t{1} << 47;
inline constexpr uint64_t kNamedRevisionsEnd = uint64_t{1} << 53;
inline constexpr uint64_t kNamedRevisionsApart = uint64_t{1} << 42;

inline uint64_t first_revision_of_store(uint64_t id) {
  constexpr uint64_t kRanges = (kNamedRevisionsEnd - kNamedRevisionsBegin) / kNamedRevisionsApart / 2;
  return kNamedRevisionsBegin + (id % kRanges * kNamedRevisionsApart);
}

// Whether a store that is at `applied` will never come to `revision`.
inline bool is_of_later_store(uint64_t revision, uint64_t applied) {
  return revision >= kNamedRevisionsBegin && revision < kNamedRevisionsEnd &&
         revision > applied + (kNamedRevisionsApart / 8);
}

// What a node's operations on one store use. Thread safety: none; the engine thread.
struct StoreClient {
  Router* router = nullptr;
  OpenWatches* watches = nullptr;
  LeaseRenewer* renewer = nullptr;
  module::ModuleSet* modules = nullptr;
  rt::Region* operations = nullptr;
};

}  // namespace aspen::node
