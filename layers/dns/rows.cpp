#include "layers/dns/rows.hpp"

#include <set>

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
  for (const std::string& value : set.values) values.push_back(value_text(set.type, value));
  return layers::json_text({{"ttl", set.ttl}, {"values", values}});
}

// The zones below `zone`.
class Subzones {
 public:
  Subzones(const std::vector<Row>& rows, NameView zone) {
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

 private:
  std::set<NameView> apexes_;
};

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
  for (;;) {
    aspen::Transaction txn = call.node.txn_new();
    std::map<Type, RecordSet> sets = {{row.set.type, {}}};
    aspen::RangeOptions others = own_keys(row.name);
    others.keys_only = true;
    others.timeout = in_time(call).timeout;
    for (const aspen::Entry& entry : call.wait(txn.range(others)).entries) {
      const std::string type = entry.key.substr(prefix_of(row.name).size());
      if (type != type_text(row.set.type)) sets[type == "CNAME" ? Type::kCname : Type::kAny];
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

Imported Rows::write_zone(aspen::PluginCall& call, NameView zone, const Records& records,
                          bool replace) const {
  const std::vector<Row> before = list(call, zone);
  const Subzones subzones(before, zone);
  std::set<std::string> unchanged;
  aspen::Strings obsolete;
  for (const Row& row : before) {
    const auto sets = records.find(row.name);
    if (sets != records.end() && sets->second.contains(row.set.type)) {
      if (row.lease == 0 && sets->second.at(row.set.type) == row.set)
        unchanged.insert(key_of(row.name, row.set.type));
    } else if (replace && row.lease == 0 && subzones.around(row.name).empty()) {
      obsolete.push_back(key_of(row.name, row.set.type));
    } else if (sets != records.end()) {
      check_alias(row.name, {{row.set.type, {}}, {sets->second.begin()->first, {}}});
    }
  }
  Imported imported{.unchanged = unchanged.size(), .deleted = obsolete.size()};
  Batches batches(call);
  for (const auto& [name, sets] : records) {
    for (const auto& [type, set] : sets) {
      if (unchanged.contains(key_of(name, type))) continue;
      batches.add(key_of(name, type), row_value(set));
      ++imported.written;
    }
  }
  for (const std::string& key : obsolete) batches.add(key, "");
  batches.flush();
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
    if (row.lease == 0 && (subzone.empty() || glue || (type == Type::kNs && row.name == subzone)))
      records[row.name][type] = row.set;
  }
  return records;
}

}  // namespace dns
