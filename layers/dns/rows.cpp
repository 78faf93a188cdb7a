#include "layers/dns/rows.hpp"

#include <set>

#include "layers/dns/health.hpp"
#include "layers/support/json.hpp"

namespace dns {
namespace {

constexpr size_t kBatchChangesMax = 4000;
constexpr size_t kBatchBytesMax = size_t{4} << 20U;

// Ends before the call does, so that the caller gets the store's reason, such as a full disk.
aspen::KvOptions in_time(const aspen::PluginCall& call) {
  return {.timeout = std::min<aspen::Duration>(call.timeout / 4 * 3, std::chrono::seconds(10))};
}

std::string row_value(const RecordSet& set) {
  aspen::Strings values;
  for (const std::string& value : set.values) values.push_back(stored_value_text(set.type, value));
  return layers::json_text({{"ttl", set.ttl}, {"values", values}});
}

// Release 3eb62b6 cannot read a DNAME.
void check_version(aspen::PluginCall& call, Type type) {
  if (type != Type::kDname) return;
  const layers::Json status = layers::parse_json(call.wait(call.node.status()));
  // A sole member raises the cluster's version only when the engine needs it.
  const layers::Json& members = status.at("members");
  const uint64_t own = members.size() == 1 ? layers::field<uint64_t>(members[0], "version", 0) : 0;
  if (std::max(own, layers::field<uint64_t>(status, "cluster_version", 0)) < 5)
    refuse("a DNAME needs cluster version 5; upgrade all members");
}

// The zones below `zone`.
class Subzones {
 public:
  Subzones(const std::vector<Row>& rows, NameView zone) : zone_(zone) {
    for (const Row& row : rows) {
      if (row.set.type == Type::kSoa && row.name != zone) apexes_.insert(row.name);
    }
  }
  // The highest that contains `name`, or empty.
  NameView around(NameView name) const {
    NameView found;
    for (; name != kRoot; name = parent(name)) {
      if (apexes_.contains(name)) found = name;
    }
    return found;
  }
  // Whether the set belongs to a zone below, or to the one above. A zone's DS is its parent's.
  bool is_foreign(NameView name, Type type) const {
    if (type != Type::kDs || name == kRoot) return !around(name).empty();
    return name == zone_ || !around(parent(name)).empty();
  }

 private:
  NameView zone_;
  std::set<NameView> apexes_;
};

void drop_foreign_sets(ZoneFile& file, const Subzones& subzones, const std::vector<Row>& stored) {
  for (const Row& row : stored) {  // those that say what is stored need no warning
    const auto sets = file.records.find(row.name);
    if (sets != file.records.end() && subzones.is_foreign(row.name, row.set.type))
      std::erase_if(sets->second, [&](const auto& one) { return one.second == row.set; });
  }
  for (auto& [name, sets] : file.records) {
    std::erase_if(sets, [&](const auto& one) {
      if (!subzones.is_foreign(name, one.first)) return false;
      file.warn("skipped: " + name_text(name) + ' ' + type_text(one.first) +
                " belongs to another zone; change it with `aspen dns set`");
      return true;
    });
  }
  std::erase_if(file.records, [](const auto& one) { return one.second.empty(); });
}

// Changes in as few transactions as the store's limits allow.
class Batches {
 public:
  explicit Batches(aspen::PluginCall& call) : call_(call) {}

  // An empty value deletes the key.
  void add(const std::string& key, const std::string& value) {
    if (changes_ == kBatchChangesMax || bytes_ >= kBatchBytesMax) flush();
    value.empty() ? batch_.erase(key) : batch_.put(key, value);
    ++changes_;
    bytes_ += key.size() + value.size();
  }
  void flush() {
    try {
      if (changes_ > 0) call_.wait(call_.node.kv_apply(batch_, in_time(call_)));
    } catch (const aspen::Error& error) {
      if (applied_ == 0) throw;
      throw aspen::Error(error.code, "the import stopped after " + std::to_string(applied_) +
                                         " changes, and can be repeated: " + error.what());
    }
    batch_ = aspen::Batch();
    applied_ += std::exchange(changes_, 0);
    bytes_ = 0;
  }

 private:
  aspen::PluginCall& call_;
  aspen::Batch batch_;
  size_t changes_ = 0, bytes_ = 0, applied_ = 0;
};

}  // namespace

std::string Rows::prefix_of(NameView name) const {
  if (name == kRoot) return prefix_;
  const std::string text = name_text(name);
  return prefix_of(parent(name)) + text.substr(0, text.find('.')) + '/';
}

// Only types begin with a capital letter.
aspen::RangeOptions Rows::own_keys(NameView name) const {
  return {.start = prefix_of(name) + 'A', .end = prefix_of(name) + '['};
}

Row Rows::decode_key(std::string_view key) const {
  Row row{Name(kRoot), {}};
  std::string_view rest = key.substr(prefix_.size());
  for (size_t slash = 0; (slash = rest.find('/')) != rest.npos; rest.remove_prefix(slash + 1))
    row.name = parse_name(rest.substr(0, slash), row.name);
  row.set.type = parse_type(rest);
  // Another spelling could name a record outside the prefix that the writer's ticket allows.
  if (key_of(row.name, row.set.type) != key) refuse("it is not spelled as `aspen dns set` would");
  return row;
}

Row Rows::decode(const aspen::Entry& entry) const {
  Row row = decode_key(entry.key);
  row.lease = entry.lease;
  try {
    const layers::Json value = layers::parse_json(entry.value);
    row.set.ttl = std::min(layers::field<uint32_t>(value, "ttl"), kTtlMax);
    for (const std::string& text : layers::field<aspen::Strings>(value, "values"))
      row.set.values.push_back(parse_value(row.set.type, text));
  } catch (const aspen::BadRequest&) {
    refuse("its value is not a JSON object with `ttl` and `values`");
  }
  row.set.check();
  return row;
}

uint64_t Rows::put(aspen::PluginCall& call, const Row& row) const {
  check_version(call, row.set.type);
  for (;;) {
    aspen::Transaction txn = call.node.txn_new();
    std::map<Type, RecordSet> sets = {{row.set.type, {}}};
    aspen::RangeOptions others = own_keys(row.name);
    others.keys_only = true;
    others.timeout = in_time(call).timeout;
    for (const aspen::Entry& entry : call.wait(txn.range(others)).entries) {
      const std::string type = entry.key.substr(prefix_of(row.name).size());
      if (type != stored_type_text(row.set.type)) sets[type == "CNAME" ? Type::kCname : Type::kAny];
    }
    check_alias(row.name, sets);
    txn.put(key_of(row.name, row.set.type), row_value(row.set), row.lease);
    if (const aspen::Outcome outcome = call.wait(txn.commit(in_time(call))); outcome.succeeded)
      return outcome.revision;
  }
}

uint64_t Rows::erase(aspen::PluginCall& call, NameView name, std::optional<Type> type, bool recursive) const {
  if (recursive && (type || name == kRoot))
    refuse("a recursive delete takes a name other than the root, and no type");
  if (type) return call.wait(call.node.kv_delete(key_of(name, *type), in_time(call))).existed ? 1 : 0;
  aspen::RangeOptions keys = own_keys(name);
  if (recursive) {
    keys.start = keys.end = prefix_of(name);
    ++keys.end.back();
    retire_zones(call.node, *this, name);
  }
  return call.wait(call.node.kv_delete_range(keys.start, keys.end, in_time(call))).deleted;
}

std::vector<Row> Rows::list(aspen::PluginCall& call, NameView name) const {
  std::vector<Row> rows;
  for (const aspen::Entry& entry : call.node.kv_scan({.prefix = prefix_of(name)})) {
    try {
      if (!is_marker(entry.key)) rows.push_back(decode(entry));
    } catch (const aspen::Error& error) {
      throw aspen::Error(aspen::Code::kWrongKind, "the key " + cited(entry.key) + " is not a record: " +
                                                      error.what() + "; remove it with `aspen kv remove`");
    }
  }
  return rows;
}

Imported Rows::write_zone(aspen::PluginCall& call, NameView zone, ZoneFile& file, bool replace) const {
  const std::vector<Row> before = list(call, zone);
  const Subzones subzones(before, zone);
  drop_foreign_sets(file, subzones, before);
  const Records& records = file.records;
  bool has_soa = records.contains(Name(zone)) && records.at(Name(zone)).contains(Type::kSoa);
  if (std::ranges::any_of(records, [](const auto& one) { return one.second.contains(Type::kDname); }))
    check_version(call, Type::kDname);
  std::set<std::string> unchanged;
  aspen::Strings obsolete;
  for (const Row& row : before) {
    const auto sets = records.find(row.name);
    if (sets != records.end() && sets->second.contains(row.set.type)) {
      if (row.lease == 0 && sets->second.at(row.set.type) == row.set)
        unchanged.insert(key_of(row.name, row.set.type));
    } else if (row.name == zone && (row.set.type == Type::kSoa || row.set.type == Type::kNs)) {
      has_soa |= row.set.type == Type::kSoa;  // the NS may be the parent's delegation
    } else if (replace && row.lease == 0 && !subzones.is_foreign(row.name, row.set.type)) {
      obsolete.push_back(key_of(row.name, row.set.type));
    } else if (row.name == zone) {
      check_alias(zone, {{row.set.type, {}}, {Type::kSoa, {}}});
    } else if (sets != records.end()) {
      check_alias(row.name, {{row.set.type, {}}, {sets->second.begin()->first, {}}});
    }
  }
  Imported imported{.unchanged = unchanged.size(), .deleted = obsolete.size()};
  Batches batches(call);
  // An SOA marks the zone's border for the imports of its parent.
  if (!has_soa) batches.add(key_of(zone, Type::kSoa), row_value(default_soa(zone)));
  for (const auto& [name, sets] : records) {
    for (const auto& [type, set] : sets) {
      if (unchanged.contains(key_of(name, type))) continue;
      batches.add(key_of(name, type), row_value(set));
      ++imported.written;
    }
  }
  for (const std::string& key : obsolete) batches.add(key, "");
  batches.flush();
  if (before.empty()) report_zone(call.node, *this, zone, false);
  return imported;
}

Records Rows::read_zone(aspen::PluginCall& call, NameView zone) const {
  const std::vector<Row> rows = list(call, zone);
  const Subzones subzones(rows, zone);
  std::set<NameView> servers;
  for (const Row& row : rows) {
    if (row.set.type == Type::kNs) servers.insert(row.set.values.begin(), row.set.values.end());
  }
  Records records;
  for (const Row& row : rows) {
    const NameView subzone = subzones.around(row.name);
    const Type type = row.set.type;
    const bool glue = (type == Type::kA || type == Type::kAaaa) && servers.contains(row.name);
    if (row.lease == 0 &&
        (!subzones.is_foreign(row.name, type) || glue || (type == Type::kNs && row.name == subzone)))
      records[row.name][type] = row.set;
  }
  return records;
}

}  // namespace dns
