// Records in the store. The set www.example.com A is the key PREFIX + "com/example/www/A", so a zone or any
// other subtree is a key prefix, for watches, tickets and quotas. Its value is {"ttl": 300, "values":
// [TEXT]}.
//
// Thread safety: full.
#pragma once

#include <aspen/plugin.hpp>

#include "layers/dns/zone_file.hpp"

namespace dns {

struct Row {
  Name name;
  RecordSet set;
  uint64_t lease = 0;
};

struct Imported {
  size_t written = 0, unchanged = 0, deleted = 0;  // record sets
};

class Rows {
 public:
  explicit Rows(std::string prefix) : prefix_(std::move(prefix)) {}

  // Of the keys of `name` and all names below it.
  std::string prefix_of(NameView name) const;
  std::string key_of(NameView name, Type type) const { return prefix_of(name) + stored_type_text(type); }
  bool is_marker(std::string_view key) const { return key.substr(prefix_.size()) == ".plugin"; }
  // Both refuse what this layer would not have written. The first gives a set without values.
  Row decode_key(std::string_view key) const;
  Row decode(const aspen::Entry& entry) const;

  // Replaces the set. Returns the revision.
  uint64_t put(aspen::PluginCall& call, const Row& row) const;
  // One type, or all of the name, or with `recursive` also the names below. Returns the number of sets.
  uint64_t erase(aspen::PluginCall& call, NameView name, std::optional<Type> type, bool recursive) const;
  // The rows at and below `name`, at one revision. An invalid row is an error that names its key.
  std::vector<Row> list(aspen::PluginCall& call, NameView name) const;

  // With `replace`, also deletes what `read_zone` would give and the file lacks. Removes from the file, with
  // a warning, what belongs to another zone.
  Imported write_zone(aspen::PluginCall& call, NameView zone, ZoneFile& file, bool replace) const;
  // Without leased records. Of a zone below, which has its own SOA, it has only the NS records and their
  // glue.
  Records read_zone(aspen::PluginCall& call, NameView zone) const;

 private:
  aspen::RangeOptions own_keys(NameView name) const;

  std::string prefix_;
};

}  // namespace dns
