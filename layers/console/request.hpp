// A request of the JSON API, its route, and how the engine's values look in JSON. API.md is the reference.
#pragma once

#include "layers/console/clients.hpp"
#include "layers/support/json.hpp"

namespace console {

using layers::Json;
using namespace std::chrono_literals;

inline constexpr size_t kRowsDefault = 50;
inline constexpr size_t kRowsMax = 200;
inline constexpr size_t kPagesScannedMax = 8;      // of the engine, for one filtered page
inline constexpr size_t kPreviewBytes = 1024;      // of a value in a list
inline constexpr size_t kDetailBytes = 256 << 10;  // of a value in a report
inline constexpr size_t kValueBytesMax = 8 << 20;  // of a value that was asked for
inline constexpr aspen::Duration kTimeoutDefault = 10s;
inline constexpr aspen::Duration kTimeoutMax = 5min;
inline constexpr aspen::Duration kTick = 200ms;  // how soon a waiting request sees that the console stops

// What the operator chose on the command line.
struct Settings {
  std::string token;
  std::string store;  // of a request that names none
  bool read_only = false;
  std::string key;     // the SSH key that signs reviews and comments
  std::string author;  // the name on them
  std::string listen_host;
  aspen::Strings hosts, origins;
  std::map<std::string, aspen::Headers> layers;  // the settings of the plug-ins that routes load
};

// A refusal that has no counterpart in the engine.
struct Refusal : std::runtime_error {
  Refusal(unsigned http_status, const char* name, const std::string& message)
      : std::runtime_error(message), status(http_status), code(name) {}
  unsigned status;
  const char* code;
};

[[noreturn]] inline void bad_request(const std::string& message) {
  throw aspen::BadRequest(message, aspen::Applied::kNo);
}

class Request {
 public:
  const std::shared_ptr<const Client> client;
  const aspen::Node node;  // in the request's store
  const Settings& settings;
  const bool has_token;   // false: it carries a ticket
  const Json parameters;  // checked against the route
  const aspen::Duration timeout;
  const std::stop_token stop;

  bool has(const char* name) const { return parameters.contains(name); }
  std::string text(const char* name) const;
  uint64_t number(const char* name, uint64_t by_default = 0) const;
  bool flag(const char* name) const;
  size_t limit() const;
  // The parameter `name`, or `name`_base64 decoded.
  std::string bytes(const std::string& name) const;
  // From one of json, json_text, text and base64. Without any it is `absent`.
  aspen::Body value(const aspen::Body& absent = aspen::json("null")) const;

  // Like op.get(), but the operation is cancelled when the console stops.
  template <class T>
  T wait(const aspen::Op<T>& op) const {
    finish(op);
    return op.get();
  }
  void finish(const aspen::detail::Pending& op) const;
};

// Returns the next server-sent events, or an empty text after a tick without any, or nothing at the end.
using EventSource = std::function<std::optional<std::string>()>;

struct Route {
  enum class Effect { kReads, kWrites };

  const char* name;
  Effect effect;
  // Words of the form NAME[:TYPE][?]. A type is number, flag or json; the default is text. VALUE stands for
  // the parameters of Request::value.
  const char* parameters;
  std::function<Json(const Request&)> answer;
  std::function<EventSource(const Request&)> stream = {};
};

using Routes = std::vector<Route>;
inline constexpr Route::Effect kReads = Route::Effect::kReads, kWrites = Route::Effect::kWrites;

void add_cluster_routes(Routes& routes);
void add_message_routes(Routes& routes);
void add_job_routes(Routes& routes);
void add_daemon_routes(Routes& routes);
void add_data_routes(Routes& routes);
void add_layer_routes(Routes& routes);

// Refuses unknown and missing parameters and wrong types. The texts of a query string are converted.
Json checked_parameters(const Route& route, Json given, bool from_query);

// {"size", "text" or "base64"}, with "json" for a whole JSON document, or with "truncated".
Json value_json(std::string_view bytes, bool is_json, size_t bytes_max);
// Sets the member `name`, or `name`_base64 unless the bytes are UTF-8.
void set_bytes(Json& object, const std::string& name, std::string_view bytes);
double milliseconds(aspen::Duration duration);
std::string event_text(std::string_view event, const Json& data, const std::string& id = {});

// An object with these fields of a record.
#define CONSOLE_FIELDS(record, ...)                                          \
  [](const auto& nlohmann_json_t) {                                          \
    ::layers::Json nlohmann_json_j;                                          \
    NLOHMANN_JSON_EXPAND(NLOHMANN_JSON_PASTE(NLOHMANN_JSON_TO, __VA_ARGS__)) \
    return nlohmann_json_j;                                                  \
  }(record)

template <class Records, class Describe>
Json json_list(const Records& records, Describe describe) {
  Json list = Json::array();
  for (const auto& record : records) list.push_back(describe(record));
  return list;
}

inline Json page_json(Json items, Json next = nullptr) {
  return {{"items", std::move(items)}, {"next", std::move(next)}};
}

// One page of a list that the engine orders by name, under the request's `prefix`, `after` and `limit`.
// `fetch(after)` gives the engine's next records as objects, of which `name` is the member that orders them.
// With `keep`, a page may be short or empty and still have a `next`.
Json page_by_name(const Request& request, const char* name,
                  const std::function<Json(const std::string&)>& fetch,
                  const std::function<bool(const Json&)>& keep = {});

}  // namespace console
