// SQL, mirrors, the forge and CI: methods of those plug-ins, which run with the request's node and ticket.
//
// Only the listed methods and parameters pass. Others take paths of this machine, such as a key or a
// checkout's.
#include "layers/console/request.hpp"

namespace console {
namespace {

constexpr uint64_t kSqlMemoryBytes = 128 << 20;

Json call_layer(const Request& r, const std::string& layer, const std::string& method, const Json& request) {
  const auto settings = r.settings.layers.find(layer);
  aspen::PluginLoadOptions load{.timeout = r.timeout};
  if (settings != r.settings.layers.end()) load.settings = settings->second;
  r.wait(r.node.plugin_load(layer, load));
  return Json::parse(
      r.wait(r.node.plugin_call(layer + "." + method, request.dump(), true, {.timeout = r.timeout})).data);
}

// The route LAYER/METHOD.
Route passed_on(const char* name, Route::Effect effect, const char* parameters) {
  const std::string_view route = name;
  const std::string layer(route.substr(0, route.find('/'))), method(route.substr(layer.size() + 1));
  return {name, effect, parameters,
          [=](const Request& r) { return call_layer(r, layer, method, r.parameters); }};
}

Route signed_by_operator(const char* name, const char* method, const char* parameters) {
  return {name, kWrites, parameters, [method](const Request& r) {
            if (!r.has_token)
              throw Refusal(403, "NO_KEY", "a ticket cannot sign with the console's key; use `aspen patch`");
            if (r.settings.key.empty())
              throw Refusal(403, "NO_KEY", "signing needs a key; start `aspen ui --key FILE`");
            Json request = r.parameters;
            request["key"] = r.settings.key;
            request["author"] = r.settings.author;
            return call_layer(r, "forge", method, request);
          }};
}

Json sql_query(const Request& r) {
  Json request = r.parameters;
  request["memory_max"] = kSqlMemoryBytes;
  request["timeout_ms"] = r.timeout / 1ms;
  return call_layer(r, "sql", "query", request);
}

}  // namespace

void add_layer_routes(Routes& routes) {
  routes.insert(routes.end(),
                {
                    {"sql/query", kReads, "query params:json? revision:number?", sql_query},
                    passed_on("mirror/list", kReads, ""),
                    passed_on("forge/repos", kReads, "after? limit:number?"),
                    passed_on("forge/repo", kReads, "repo"),
                    passed_on("forge/refs", kReads, "repo prefix? after? limit:number?"),
                    passed_on("forge/tree", kReads, "repo rev? path? after? limit:number?"),
                    passed_on("forge/file", kReads, "repo rev? path offset:number? length:number?"),
                    passed_on("forge/log", kReads, "repo rev? path? after? limit:number?"),
                    passed_on("forge/commit", kReads, "repo rev after?"),
                    passed_on("forge/issues", kReads, "repo state? after? limit:number?"),
                    passed_on("forge/issue", kReads, "repo id after?"),
                    passed_on("forge/patches", kReads, "repo state? after? limit:number?"),
                    passed_on("forge/patch", kReads, "repo id after?"),
                    passed_on("forge/patch_diff", kReads, "repo id commit? after?"),
                    signed_by_operator("forge/review", "review", "repo id commit verdict body? repo_id?"),
                    signed_by_operator("forge/comment", "comment", "repo kind id body repo_id?"),
                    passed_on("ci/list", kReads, "repo commit? before:number? limit:number?"),
                    passed_on("ci/get", kReads, "repo run:number"),
                    passed_on("ci/log", kReads, "repo run:number step attempt:number? offset:number?"),
                    passed_on("ci/cancel", kWrites, "repo run:number"),
                    passed_on("ci/retry", kWrites, "repo run:number"),
                });
}

}  // namespace console
