#include "layers/console/request.hpp"

#include <charconv>
#include <sstream>

#include "layers/support/text.hpp"

namespace console {
namespace {

struct Parameter {
  std::string type;
  bool optional;
};

std::map<std::string, Parameter> declared_parameters(const Route& route) {
  std::map<std::string, Parameter> all{{"store", {"text", true}}, {"timeout_ms", {"number", true}}};
  std::istringstream words(route.parameters);
  for (std::string word; words >> word;) {
    if (word == "VALUE") {
      all["json"] = {"json", true};
      all["json_text"] = all["text"] = all["base64"] = {"text", true};
      continue;
    }
    const bool optional = word.ends_with('?');
    if (optional) word.pop_back();
    const size_t colon = word.find(':');
    all[word.substr(0, colon)] = {colon == word.npos ? "text" : word.substr(colon + 1), optional};
  }
  return all;
}

// A text that is not of the type stays a text, which the caller refuses.
Json query_value(const std::string& text, const std::string& type) {
  if (type == "json") return layers::parse_json(text);
  if (type == "flag" && (text == "true" || text == "false")) return text == "true";
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (type == "number" && error == std::errc() && end == text.data() + text.size()) return number;
  return text;
}

std::string decoded(const std::string& name, const std::string& base64) {
  std::optional<std::string> bytes = layers::from_base64(base64);
  if (!bytes) bad_request("`" + name + "` is not Base64");
  return *std::move(bytes);
}

// A name that sorts just before all names with the prefix, for lists that start after a name.
std::string just_before(std::string prefix) {
  const auto last = static_cast<unsigned char>(prefix.back());
  if (last > 1 && last < 0x80) {
    --prefix.back();
    return prefix + "\U0010FFFF";
  }
  do prefix.pop_back();
  while (!layers::is_utf8(prefix));
  return prefix;
}

}  // namespace

std::string Request::text(const char* name) const {
  return parameters.value(name, "");
}

uint64_t Request::number(const char* name, uint64_t by_default) const {
  return parameters.value(name, by_default);
}

bool Request::flag(const char* name) const {
  return parameters.value(name, false);
}

size_t Request::limit() const {
  const uint64_t rows = number("limit", kRowsDefault);
  if (rows == 0 || rows > kRowsMax) bad_request("`limit` must be 1 to " + std::to_string(kRowsMax));
  return rows;
}

std::string Request::bytes(const std::string& name) const {
  const std::string encoded = name + "_base64";
  if (!has(encoded.c_str())) return text(name.c_str());
  if (has(name.c_str())) bad_request("give `" + name + "` or `" + encoded + "`, not both");
  return decoded(encoded, text(encoded.c_str()));
}

aspen::Body Request::value(const aspen::Body& absent) const {
  if (has("json") + has("json_text") + has("text") + has("base64") > 1)
    bad_request("give only one of `json`, `json_text`, `text` and `base64`");
  if (has("json")) return layers::json_reply(parameters["json"]);
  if (has("text")) return text("text");
  if (has("base64")) return decoded("base64", text("base64"));
  if (!has("json_text")) return absent;
  layers::parse_json(text("json_text"));
  return aspen::json(text("json_text"));
}

void Request::finish(const aspen::detail::Pending& op) const {
  while (!op.wait_for(kTick)) {
    if (stop.stop_requested()) op.cancel();
  }
}

Json checked_parameters(const Route& route, Json given, bool from_query) {
  const std::map<std::string, Parameter> declared = declared_parameters(route);
  Json checked = Json::object();
  for (const auto& item : given.items()) {
    const auto found = declared.find(item.key());
    if (found == declared.end()) {
      std::string names;
      for (const auto& [name, parameter] : declared) names += (names.empty() ? "" : ", ") + name;
      bad_request(std::string(route.name) + " has no parameter `" + layers::display(item.key(), 60) +
                  "`; it has " + names);
    }
    const std::string& type = found->second.type;
    Json value = from_query ? query_value(item.value(), type) : std::move(item.value());
    if (value.is_null() && type != "json") continue;
    if (type == "text" && !value.is_string()) bad_request("`" + item.key() + "` must be a string");
    if (type == "flag" && !value.is_boolean()) bad_request("`" + item.key() + "` must be true or false");
    if (type == "number" && (!value.is_number_unsigned() || value.get<uint64_t>() > INT64_MAX))
      bad_request("`" + item.key() + "` must be a whole number from 0 to 2^63 - 1");
    checked[item.key()] = std::move(value);
  }
  for (const auto& [name, parameter] : declared) {
    if (!parameter.optional && !checked.contains(name)) bad_request("`" + name + "` is missing");
  }
  return checked;
}

Json value_json(std::string_view bytes, bool is_json, size_t bytes_max) {
  Json value{{"size", bytes.size()}};
  std::string_view shown = bytes.substr(0, bytes_max);
  if (shown.size() < bytes.size()) {
    value["truncated"] = true;
    for (int i = 0; i < 3 && !shown.empty() && (bytes[shown.size()] & 0xC0) == 0x80; ++i)
      shown.remove_suffix(1);
  } else if (is_json) {
    try {
      value["json"] = layers::parse_json(bytes);
    } catch (const aspen::BadRequest&) {  // the engine does not check what senders call JSON
    }
  }
  if (layers::is_utf8(shown)) {
    value["text"] = shown;
  } else {
    value["base64"] = layers::to_base64(shown);
  }
  return value;
}

void set_bytes(Json& object, const std::string& name, std::string_view bytes) {
  if (layers::is_utf8(bytes)) {
    object[name] = bytes;
  } else {
    object[name + "_base64"] = layers::to_base64(bytes);
  }
}

double milliseconds(aspen::Duration duration) {
  return std::chrono::duration<double, std::milli>(duration).count();
}

std::string event_text(std::string_view event, const Json& data, const std::string& id) {
  return "event: " + std::string(event) + (id.empty() ? "" : "\nid: " + id) +
         "\ndata: " + layers::json_text(data) + "\n\n";
}

Json page_by_name(const Request& request, const char* name,
                  const std::function<Json(const std::string&)>& fetch,
                  const std::function<bool(const Json&)>& keep) {
  const size_t limit = request.limit();
  const std::string prefix = request.text("prefix");
  std::string after = request.text("after");
  if (after < prefix) after = just_before(prefix);
  Json items = Json::array();
  for (size_t pages = 0; pages < kPagesScannedMax; ++pages) {
    Json records = fetch(after);
    if (records.empty()) return page_json(std::move(items));
    for (Json& record : records) {
      const std::string current = record[name];
      const bool inside = current.starts_with(prefix);
      if (!inside && current > prefix) return page_json(std::move(items));
      if (inside && (!keep || keep(record))) {
        // Records of one name, such as the claims of a lock, stay on one page.
        if (items.size() >= limit && current != after) return page_json(std::move(items), after);
        items.push_back(std::move(record));
      }
      after = current;
    }
  }
  return page_json(std::move(items), after);
}

}  // namespace console
