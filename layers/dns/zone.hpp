// A zone in memory, and the search for a name in it (RFC 1034, section 4.3.2; wildcards as in RFC 4592).
//
// Invariants: every ancestor of a node, up to the apex, is a node. Every other node has records or children.
// Thread safety: none.
#pragma once

#include <unordered_map>

#include "layers/dns/record.hpp"

namespace dns {

class Zone {
 public:
  static constexpr size_t kNamesMax = 1'000'000;
  static constexpr uint32_t kServiceTtl = 5;

  enum class Source { kStore, kRegistry };

  struct Node {
    // Stored records hide the registry's, so that registering a service cannot change them.
    const std::vector<RecordSet>& sets() const { return stored.empty() ? registered : stored; }
    const RecordSet* find(Type type) const;

    std::vector<RecordSet> stored, registered;  // sorted by type
    size_t children = 0;
  };

  struct Match {
    const Node* node = nullptr;  // of the name or its wildcard; null if the name does not exist
    const Node* delegation =
        nullptr;           // the highest node below the apex that has NS, if the name is within one
    NameView delegated{};  // its name
    const RecordSet* redirection = nullptr;  // a DNAME above the name, unless that is delegated
    NameView redirected{};                   // its name
  };

  explicit Zone(NameView apex);

  const Name& apex() const { return apex_; }
  // Requires: `name` is within the zone.
  Match find(NameView name) const;
  const RecordSet& soa() const { return soa_; }
  const RecordSet& servers() const { return servers_; }
  // Whether the registry could give this name records. Requires: it is within the zone.
  bool is_service(NameView name) const;

  // Both require that `name` is within the zone. False if the zone has too many names to add this one.
  bool put(Source source, NameView name, RecordSet set);
  void erase(Source source, NameView name, Type type);
  // Call it after the store's changes. It marks the zone as loaded, and is the serial unless the SOA has one.
  void set_serial(uint32_t serial);
  bool loaded() const { return !soa_.values.empty(); }

 private:
  struct Hash : std::hash<NameView> {
    using is_transparent = void;
  };

  const Node* exact(NameView name) const;
  Node& ensure(NameView name);

  Name apex_;
  RecordSet soa_, servers_;
  std::unordered_map<Name, Node, Hash, std::equal_to<>> nodes_;
};

}  // namespace dns
