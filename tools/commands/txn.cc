// aspen kv txn: a transaction as a JSON document. What it may say is in kExamples; everything else is refused
// by its place in the document, so that a misspelt member is never silently nothing.
#include <algorithm>
#include <array>
#include <cmath>

#include "tools/support/entry.h"
#include "tools/support/json_input.h"

namespace aspen::tools {
namespace {

constexpr const char* kExamples =
    R"(TRANSACTION is JSON text, @FILE, or - for standard input. If every condition in "if" is true, "then"
runs; otherwise "else" runs. The transaction is atomic, and each operation sees the earlier ones.

  "if"            one of "key", "prefix", "start" with "end"; one of "value", "version", "create_revision",
                  "mod_revision", "lease", "exists", "unchanged_since"; "is": "=" (default), "!=", "<", ">"
  "then", "else"  {"put": KEY, "value": VALUE, "lease": N}   {"delete": KEY}   {"get": KEY}
                  {"attach": KEY, "lease": N}   {"txn": TRANSACTION}
                  {"range": {"prefix": P, "limit": N, "reverse": true, "keys_only": true}}
                  {"delete_range": {"start": KEY, "end": KEY}}
  keys, values    text, or {"base64": "AP8="}

Exits with 3 if a condition was false.

Examples:
  aspen kv txn '{"if": [{"key": "seat", "exists": false}], "then": [{"put": "seat", "value": "ada"}]}'
  aspen kv txn '{"then": [{"delete": "a"}, {"put": "b", "value": "moved"}]}'
  aspen kv txn @transfer.json -o json | jq .results)";

using Names = std::initializer_list<const char*>;

constexpr std::array<std::pair<const char*, int32_t>, 7> kTargets = {
    {{"value", ASPEN_TARGET_VALUE},
     {"version", ASPEN_TARGET_VERSION},
     {"create_revision", ASPEN_TARGET_CREATE_REVISION},
     {"mod_revision", ASPEN_TARGET_MOD_REVISION},
     {"lease", ASPEN_TARGET_LEASE},
     {"exists", ASPEN_TARGET_EXISTS},
     {"unchanged_since", ASPEN_TARGET_UNCHANGED_SINCE}}};
constexpr std::array<std::pair<const char*, int32_t>, 4> kRelations = {
    {{"=", ASPEN_EQUAL}, {"!=", ASPEN_NOT_EQUAL}, {"<", ASPEN_LESS}, {">", ASPEN_GREATER}}};

// --- the document ---

std::unexpected<Failure> wrong(const std::string& where, const std::string& what) {
  return fail_hint(kUsage, fmt::format("{}: {}", where, what), "see `aspen kv txn --help`");
}

Result<> check_object(const Json& json, Names known, const std::string& where) {
  if (!json.is_object()) return wrong(where, "not a JSON object");
  for (const auto& [name, value] : json.items()) {
    if (std::ranges::count(known, name) == 0)
      return wrong(where, fmt::format("no member `{}` is known", name));
  }
  return {};
}

Result<std::string> bytes_of(const Json& json, const std::string& where) {
  if (json.is_string()) return json.get<std::string>();
  if (json.is_object() && json.size() == 1 && json.contains("base64") && json["base64"].is_string()) {
    return decode(json["base64"].get<std::string>(), Encoding::BASE64);
  }
  return wrong(where, R"(expected a string or {"base64": "..."})");
}

// 0 when there is none.
Result<uint64_t> number_of(const Json& json, const char* name, const std::string& where) {
  if (!json.contains(name)) return 0;
  if (json[name].is_number_unsigned()) return json[name].get<uint64_t>();
  // Some programs write 12 as 12.0. From 2^53 on, a double may have lost digits.
  const double number = json[name].is_number_float() ? json[name].get<double>() : -1;
  if (number >= 0 && number < 0x1p53 && number == std::floor(number)) return static_cast<uint64_t>(number);
  return wrong(where + "." + name,
               json[name].is_string() ? "write the number without quotes" : "not a whole number");
}

Result<bool> flag_of(const Json& json, const char* name, const std::string& where) {
  if (!json.contains(name)) return false;
  if (json[name].is_boolean()) return json[name].get<bool>();
  return wrong(where + "." + name, "neither true nor false");
}

// A key, or all from `start` to before `end` (empty: to the last).
struct Keys {
  std::string start;
  std::optional<std::string> end;
};

Result<Keys> keys_of(const Json& json, const std::string& where) {
  const size_t ways =
      json.contains("key") + json.contains("prefix") + (json.contains("start") || json.contains("end"));
  if (ways != 1) return wrong(where, R"(one of "key", "prefix", or "start" and "end" is needed)");
  Keys keys;
  if (json.contains("key")) {
    TOOLS_TRY(keys.start, bytes_of(json["key"], where + ".key"));
  } else if (json.contains("prefix")) {
    TOOLS_TRY(keys.start, bytes_of(json["prefix"], where + ".prefix"));
    keys.end = prefix_end(keys.start);
  } else {
    TOOLS_TRY(keys.start, bytes_of(json.value("start", Json("")), where + ".start"));
    TOOLS_TRY(keys.end, bytes_of(json.value("end", Json("")), where + ".end"));
  }
  return keys;
}

Result<> add_compare(aspen_batch_t* batch, const Json& json, const std::string& where) {
  TOOLS_CHECK(check_object(json,
                           {"key", "prefix", "start", "end", "is", "value", "version", "create_revision",
                            "mod_revision", "lease", "exists", "unchanged_since"},
                           where));
  TOOLS_TRY(const Keys keys, keys_of(json, where));
  aspen_compare_t compare;
  aspen_compare_init(&compare, sizeof compare);
  compare.key = keys.start.data();
  compare.key_size = keys.start.size();
  if (keys.end) compare.end = keys.end->data(), compare.end_size = keys.end->size();
  const auto given = [&json](const auto& target) { return json.contains(target.first); };
  if (std::ranges::count_if(kTargets, given) != 1) return wrong(where, "one thing to compare is needed");
  const auto [name, target] = *std::ranges::find_if(kTargets, given);
  compare.target = target;
  std::string value;
  if (target == ASPEN_TARGET_VALUE) {
    TOOLS_TRY(value, bytes_of(json[name], where + ".value"));
    compare.value = value.data();
    compare.value_size = value.size();
  } else if (target == ASPEN_TARGET_EXISTS) {
    TOOLS_TRY(compare.number, flag_of(json, name, where));
  } else {
    TOOLS_TRY(compare.number, number_of(json, name, where));
  }
  const Json is = json.value("is", Json("="));
  const auto relation = std::ranges::find_if(kRelations, [&is](const auto& one) { return is == one.first; });
  if (relation == kRelations.end()) return wrong(where + ".is", R"(not "=", "!=", "<" or ">")");
  compare.relation = relation->second;
  aspen_batch_compare(batch, &compare);
  return {};
}

Result<> add_transaction(aspen_batch_t* batch, const Json& json, const std::string& where);

Result<> add_put(aspen_batch_t* batch, const Json& json, const std::string& where) {
  TOOLS_CHECK(check_object(json, {"put", "value", "lease"}, where));
  TOOLS_TRY(const std::string key, bytes_of(json["put"], where + ".put"));
  if (!json.contains("value")) return wrong(where, R"(a "put" needs a "value")");
  TOOLS_TRY(const std::string value, bytes_of(json["value"], where + ".value"));
  TOOLS_TRY(const uint64_t lease, number_of(json, "lease", where));
  aspen_batch_put_with(batch, key.data(), key.size(), value.data(), value.size(), lease, 0);
  return {};
}

Result<> add_attach(aspen_batch_t* batch, const Json& json, const std::string& where) {
  TOOLS_CHECK(check_object(json, {"attach", "lease"}, where));
  TOOLS_TRY(const std::string key, bytes_of(json["attach"], where + ".attach"));
  TOOLS_TRY(const uint64_t lease, number_of(json, "lease", where));
  aspen_batch_attach(batch, key.data(), key.size(), lease);
  return {};
}

Result<> add_range(aspen_batch_t* batch, const Json& range, const std::string& where) {
  TOOLS_CHECK(check_object(range, {"prefix", "start", "end", "limit", "reverse", "keys_only"}, where));
  TOOLS_TRY(const Keys keys, keys_of(range, where));
  aspen_range_options_t options;
  aspen_range_options_init(&options, sizeof options);
  options.start = keys.start.data();
  options.start_size = keys.start.size();
  options.end = keys.end->data();
  options.end_size = keys.end->size();
  TOOLS_TRY(options.limit, number_of(range, "limit", where));
  TOOLS_TRY(options.reverse, flag_of(range, "reverse", where));
  TOOLS_TRY(options.keys_only, flag_of(range, "keys_only", where));
  aspen_batch_range(batch, &options);
  return {};
}

Result<> add_operation(aspen_batch_t* batch, const Json& json, const std::string& where) {
  if (!json.is_object()) return wrong(where, "not a JSON object");
  if (json.contains("put")) return add_put(batch, json, where);
  if (json.contains("attach")) return add_attach(batch, json, where);
  if (json.size() != 1) return wrong(where, "one operation is needed");
  const std::string name = json.begin().key();
  const Json& of = *json.begin();
  const std::string here = where + "." + name;
  if (name == "range") return add_range(batch, of, here);
  if (name == "get" || name == "delete") {
    TOOLS_TRY(const std::string key, bytes_of(of, here));
    name == "get" ? aspen_batch_get(batch, key.data(), key.size())
                  : aspen_batch_delete(batch, key.data(), key.size());
    return {};
  }
  if (name == "delete_range") {
    TOOLS_CHECK(check_object(of, {"prefix", "start", "end"}, here));
    TOOLS_TRY(const Keys keys, keys_of(of, here));
    aspen_batch_delete_range(batch, keys.start.data(), keys.start.size(), keys.end->data(), keys.end->size(),
                             0);
    return {};
  }
  if (name == "txn") {
    aspen_batch_begin(batch);
    TOOLS_CHECK(add_transaction(batch, of, here));
    aspen_batch_end(batch);
    return {};
  }
  return wrong(where, fmt::format("no operation `{}` is known", name));
}

Result<> add_all(aspen_batch_t* batch, const Json& json, const char* name, const std::string& where,
                 Result<> (*add)(aspen_batch_t*, const Json&, const std::string&)) {
  if (!json.contains(name)) return {};
  const std::string here = where.empty() ? name : where + "." + name;
  if (!json[name].is_array()) return wrong(here, "not a JSON array");
  for (size_t i = 0; i < json[name].size(); ++i) {
    TOOLS_CHECK(add(batch, json[name][i], fmt::format("{}[{}]", here, i)));
  }
  return {};
}

Result<> add_transaction(aspen_batch_t* batch, const Json& json, const std::string& where) {
  TOOLS_CHECK(check_object(json, {"if", "then", "else"}, where.empty() ? "the transaction" : where));
  TOOLS_CHECK(add_all(batch, json, "if", where, add_compare));
  TOOLS_CHECK(add_all(batch, json, "then", where, add_operation));
  aspen_batch_else(batch);
  return add_all(batch, json, "else", where, add_operation);
}

// --- the answer ---

Json entries_json(const aspen_op_t* op, const aspen_result_t& result) {
  Json entries = Json::array();
  aspen_entry_t entry;
  for (size_t i = result.entry_begin; i < result.entry_end && aspen_op_entry(op, i, &entry) == ASPEN_OK;
       ++i) {
    entries.push_back(entry_json(entry, aspen_op_entry_lease(op, i)));
  }
  return entries;
}

// From result `at` on, to the end of the transaction that it is in.
Json results_json(const aspen_op_t* op, size_t& at) {
  Json results = Json::array();
  aspen_result_t result;
  for (; aspen_op_result(op, at, &result) == ASPEN_OK && result.kind != ASPEN_RESULT_END; ++at) {
    Json entries = entries_json(op, result);
    switch (result.kind) {
      case ASPEN_RESULT_DELETE_RANGE:
        results.push_back({{"deleted", result.count}});
        break;
      case ASPEN_RESULT_GET:
        results.push_back({{"entry", entries.empty() ? Json(nullptr) : entries[0]}});
        break;
      case ASPEN_RESULT_RANGE:
        results.push_back({{"entries", std::move(entries)}, {"more", result.more != 0}});
        break;
      case ASPEN_RESULT_TRANSACTION: {
        Json inner = results_json(op, ++at);
        results.push_back({{"succeeded", result.succeeded != 0}, {"results", std::move(inner)}});
        break;
      }
      default:
        results.push_back(
            {{"existed", result.existed != 0}, {"previous_revision", result.previous_revision}});
    }
  }
  return results;
}

// What it read, of all its operations.
void print_entries(const aspen_op_t* op) {
  Table table({"KEY", "VALUE", "REVISION", "VERSION"});
  aspen_result_t result;
  bool any = false;
  for (size_t i = 0; aspen_op_result(op, i, &result) == ASPEN_OK; ++i) {
    aspen_entry_t entry;
    for (size_t j = result.entry_begin; j < result.entry_end && aspen_op_entry(op, j, &entry) == ASPEN_OK;
         ++j) {
      table.add({display(key_of(entry), 60), display(value_of(entry), 60), std::to_string(entry.mod_revision),
                 std::to_string(entry.version)});
      any = true;
    }
  }
  if (any) table.print(stdout);
}

Result<int> txn(const Common& common, const std::string& text) {
  TOOLS_TRY(const std::string document, read_value(text, 2 * aspen_limit_get(ASPEN_LIMIT_TRANSACTION_BYTES)));
  TOOLS_TRY(const std::string utf8, decode_text_file(document));
  const Result<Json> json = parse_json(utf8);
  if (!json) return wrong("the transaction is not JSON", json.error().message);
  aspen_batch_t* raw = nullptr;
  if (const int32_t status = aspen_batch_new(&raw); status != ASPEN_OK)
    return std::unexpected(refused(status));
  const Batch batch(raw);
  TOOLS_CHECK(add_transaction(batch.get(), *json, ""));
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  const aspen_call_options_t options = write_options(common, deadline);
  TOOLS_TRY(Op op, with_lease(call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_kv_apply(node.get(), batch.get(), &options, nullptr, 0, out);
            })));
  const bool succeeded = aspen_op_succeeded(op.get());
  if (common.format == Format::JSON) {
    size_t at = 0;
    print_json({{"succeeded", succeeded},
                {"revision", aspen_op_revision(op.get())},
                {"failed_condition", succeeded ? Json(nullptr) : Json(aspen_op_failed_condition(op.get()))},
                {"results", results_json(op.get(), at)}});
  } else {
    if (succeeded) fmt::print("done at revision {}\n", aspen_op_revision(op.get()));
    if (!succeeded) fmt::print("if[{}] does not hold\n", aspen_op_failed_condition(op.get()));
    print_entries(op.get());
  }
  return succeeded ? kExitOk : kExitNo;
}

}  // namespace

void add_kv_txn(Program& program, CLI::App* kv) {
  auto text = std::make_shared<std::string>();
  CLI::App* command = program.command(kv, "txn", "run an atomic transaction", kExamples,
                                      [&program, text] { return txn(program.common(), *text); });
  command->add_option("TRANSACTION", *text, "JSON text, @FILE, or - for standard input")
      ->option_text(" ")
      ->required();
  program.add_network(command);
  program.add_fence(command);
}

}  // namespace aspen::tools
