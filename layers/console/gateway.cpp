#include "layers/console/gateway.hpp"

#include <sodium.h>
#include <strings.h>

#include <sstream>

#include "layers/support/text.hpp"

// page/build.mjs writes them. The first is the page, and one without a path ends the list.
struct ConsoleAsset {
  const char* path;
  const char* type;
  const unsigned char* data;
  size_t size;
};
extern "C" const ConsoleAsset console_assets[];

namespace console {
namespace {

constexpr std::string_view kApiPath = "/api/v1/";
constexpr const char* kContentPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; img-src 'self'; connect-src "
    "'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'";

// A proxy either removes its own path, or names it.
std::string own_path(const layers::HttpRequest& request) {
  std::string prefix = request.header("x-forwarded-prefix");
  if (!prefix.ends_with('/')) prefix += '/';
  const bool kept = request.path.starts_with(prefix) && !request.path.starts_with(kApiPath);
  return kept ? request.path.substr(prefix.size() - 1) : request.path;
}

bool is_api(const layers::HttpRequest& request) {
  return (own_path(request) + '/').starts_with("/api/");
}

std::string host_in(const std::string& authority) {
  return authority.ends_with(']') ? authority : authority.substr(0, authority.rfind(':'));
}

// The page's links lead from the view at `path` to the files, under whatever path a proxy adds.
std::string with_relative_links(std::string page, const std::string& path) {
  std::string root = ".";
  for (auto depth = std::ranges::count(path, '/'); depth > 1; --depth) root += "/..";
  for (size_t at = 0; (at = page.find("\"/assets/", at)) != page.npos;) page.insert(++at, root);
  return page;
}

bool same_secret(const std::string& given, const std::string& secret) {
  return given.size() == secret.size() && sodium_memcmp(given.data(), secret.data(), secret.size()) == 0;
}

bool is_among(const std::string& name, const aspen::Strings& names) {
  return std::ranges::any_of(names,
                             [&](const auto& one) { return strcasecmp(one.c_str(), name.c_str()) == 0; });
}

std::string query_text(const layers::HttpRequest& request, const std::string& name) {
  const auto found = request.query.find(name);
  return found == request.query.end() ? "" : found->second;
}

unsigned http_status(aspen::Code code) {
  using enum aspen::Code;
  switch (code) {
    case kInvalidArgument:
    case kBadRequest:
      return 400;
    case kTicketInvalid:
    case kGrantExpired:
    case kNotAMember:
      return 401;
    case kPermissionDenied:
      return 403;
    case kNotFound:
      return 404;
    case kAlreadyExists:
    case kWrongKind:
    case kInUse:
    case kFenced:
    case kCancelled:
      return 409;
    case kCompacted:
      return 410;
    case kLimitExceeded:
      return 413;
    case kOverloaded:
    case kBackpressure:
      return 429;
    case kUnsupported:
      return 501;
    case kRemoteError:
      return 502;
    case kUnavailable:
    case kNotLeader:
    case kConnectionLost:
    case kShutdown:
      return 503;
    case kDeadlineExceeded:
      return 504;
    case kQuotaExceeded:
      return 507;
    default:
      return 500;
  }
}

// Hides tickets and passwords, and keeps the lines of a stack trace.
std::string safe_lines(const std::string& message) {
  std::string safe;
  std::istringstream lines(message);
  for (std::string line; std::getline(lines, line);)
    safe += (safe.empty() ? "" : "\n") + layers::safe_message(line);
  return safe;
}

// Requires: an exception is being handled.
std::pair<unsigned, Json> current_failure() {
  const auto failure = [](unsigned status, const char* code, const char* message, bool maybe_applied) {
    const Json error{{"code", code}, {"message", safe_lines(message)}, {"maybe_applied", maybe_applied}};
    return std::pair(status, Json{{"error", error}});
  };
  try {
    throw;
  } catch (const aspen::Error& error) {
    auto made =
        failure(http_status(error.code), error.name(), error.what(), error.applied == aspen::Applied::kMaybe);
    if (!error.reason().empty()) made.second["error"]["reason"] = error.reason();
    if (error.status != 0) made.second["error"]["status"] = error.status;
    return made;
  } catch (const Refusal& refusal) {
    return failure(refusal.status, refusal.code, refusal.what(), false);
  } catch (const aspen::BadRequest& error) {
    return failure(400, "BAD_REQUEST", error.what(), false);
  } catch (const std::exception& error) {
    return failure(500, "INTERNAL", error.what(), true);
  }
}

layers::HttpResponse json_response(unsigned status, const Json& document) {
  layers::HttpResponse response{
      status, {{"Content-Type", "application/json"}}, layers::json_text(document) + "\n"};
  if (status == 401) response.headers["WWW-Authenticate"] = "Bearer";
  if (status == 405) response.headers["Allow"] = "POST";
  return response;
}

// An EventSource gives up after an error status, so one that resumes gets a passing failure as an event.
// Requires: an exception is being handled.
layers::HttpResponse failure_response(const layers::HttpRequest& request) {
  const auto [status, failure] = current_failure();
  if (request.headers.contains("last-event-id") && (status == 429 || status == 503 || status == 504))
    return {200, {{"Content-Type", "text/event-stream"}}, event_text("failure", failure)};
  return json_response(status, failure);
}

Json given_parameters(const layers::HttpRequest& request) {
  Json given = Json::object();
  for (const auto& [name, value] : request.query) {
    if (name == "token") continue;
    if (request.method == "POST") bad_request("a POST has its parameters in its body, as a JSON object");
    if (!layers::is_utf8(name) || !layers::is_utf8(value)) bad_request("the query string is not UTF-8");
    if (given.contains(name)) bad_request("`" + layers::display(name, 60) + "` is given twice");
    given[name] = value;
  }
  if (request.method != "POST" || request.body.empty()) return given;
  given = layers::parse_json(layers::decode_text_file(request.body));
  if (!given.is_object()) bad_request("the body must be a JSON object");
  return given;
}

}  // namespace

Gateway::Gateway(Settings settings, Clients& clients, std::stop_token stop)
    : settings_(std::move(settings)), clients_(clients), stop_(std::move(stop)) {
  for (const auto add : {add_cluster_routes, add_message_routes, add_job_routes, add_daemon_routes,
                         add_data_routes, add_layer_routes}) {
    add(routes_);
  }
  routes_.push_back({"routes", kReads, "", [this](const Request&) {
                       return page_json(json_list(routes_, [](const Route& route) {
                         return Json{{"name", route.name},
                                     {"writes", route.effect == kWrites},
                                     {"streams", route.stream != nullptr},
                                     {"parameters", route.parameters}};
                       }));
                     }});
}

void Gateway::check_source(const layers::HttpRequest& request) const {
  // Any port will do, because a tunnel changes it.
  const std::string authority = request.header("host"), origin = request.header("origin");
  const std::string host = host_in(authority);
  if (!is_among(host, {"localhost", "127.0.0.1", "[::1]", request.local_host, settings_.listen_host}) &&
      !is_among(host, settings_.hosts)) {
    throw Refusal(403, "FORBIDDEN_HOST",
                  "the host `" + layers::display(host, 80) + "` is not this console's; see --allow-host");
  }
  // The page's script loads from anywhere, so that it can show this refusal.
  if (origin.empty() || own_path(request).starts_with("/assets/")) return;
  const bool is_web = origin.starts_with("http://") || origin.starts_with("https://");
  if (!is_among(origin, {"http://" + authority, "https://" + authority}) &&
      !is_among(origin, settings_.origins) &&
      !(is_web && is_among(host_in(origin.substr(origin.find('/') + 2)), settings_.hosts))) {
    throw Refusal(403, "FORBIDDEN_ORIGIN",
                  "the origin `" + layers::display(origin, 80) +
                      "` is refused; name a proxy with --allow-host, or another site with --allow-origin");
  }
}

std::shared_ptr<const Client> Gateway::ticket_holder(const layers::HttpRequest& request) {
  const std::string header = request.header("authorization");
  // Any other scheme is meant for a proxy.
  std::string given =
      strncasecmp(header.c_str(), "Bearer ", 7) == 0 ? header.substr(7) : request.header("aspen-token");
  if (given.empty()) given = query_text(request, "token");
  if (same_secret(given, settings_.token)) return nullptr;
  if (strncasecmp(given.c_str(), "aspen1", 6) == 0) return clients_.of_ticket(given);
  throw Refusal(
      401, "UNAUTHENTICATED",
      std::string(given.empty() ? "the request has no token" : "the token is not this console's") +
          "; send `Authorization: Bearer` with the token that `aspen ui` printed, or with a ticket");
}

const Route& Gateway::route_of(const layers::HttpRequest& request) const {
  const std::string path = own_path(request),
                    name = path.starts_with(kApiPath) ? path.substr(kApiPath.size()) : "";
  const auto route = std::ranges::find(routes_, name, &Route::name);
  if (route == routes_.end())
    throw Refusal(404, "NO_ROUTE", "there is no such route; /api/v1/routes lists them");
  if (request.method != "POST" && (request.method != "GET" || route->effect == kWrites))
    throw Refusal(405, "WRONG_METHOD",
                  name + (route->effect == kWrites ? " needs POST" : " needs GET or POST"));
  if (route->effect == kWrites && settings_.read_only)
    throw Refusal(403, "READ_ONLY", name + " is refused, because the console runs with --read-only");
  return *route;
}

std::optional<layers::HttpResponse> Gateway::screen(const layers::HttpRequest& request) {
  try {
    check_source(request);
    const uint64_t length = std::strtoull(request.header("content-length").c_str(), nullptr, 10);
    if (is_api(request) && request.method != "OPTIONS") {
      ticket_holder(request);
      route_of(request);
    } else if (length > 0 || request.headers.contains("transfer-encoding") || request.method == "POST") {
      throw Refusal(404, "NO_ROUTE", "the API is under /api/v1/");
    }
    if (length > layers::kHttpBodyBytesMax) {
      throw Refusal(413, "LIMIT_EXCEEDED",
                    "the body is " + std::to_string(length) + " bytes; at most " +
                        std::to_string(layers::kHttpBodyBytesMax));
    }
    return std::nullopt;
  } catch (...) {
    return with_headers(request, failure_response(request));
  }
}

layers::HttpResponse Gateway::answer(const layers::HttpRequest& request) {
  try {
    if (request.method == "OPTIONS") return with_headers(request, {204});
    return with_headers(request, is_api(request) ? api(request) : page(request));
  } catch (...) {
    return with_headers(request, failure_response(request));
  }
}

// The files hold nothing of the cluster, so they need no token. Every other path is a view of the page.
layers::HttpResponse Gateway::page(const layers::HttpRequest& request) {
  if (same_secret(query_text(request, "launch"), launch_code_) && !launched_.exchange(true))
    return {303, {{"Location", "/?token=" + settings_.token}}};
  const std::string path = own_path(request);
  const ConsoleAsset* found = console_assets;
  for (const ConsoleAsset* asset = console_assets; asset->path != nullptr; ++asset) {
    if (path == asset->path) found = asset;
  }
  layers::HttpResponse response{
      200, {{"Content-Type", found->type}}, {found->data, found->data + found->size}};
  if (found == console_assets) response.body = with_relative_links(std::move(response.body), path);
  if (path.starts_with("/assets/") && found != console_assets)  // their names have a hash
    response.headers["Cache-Control"] = "max-age=31536000, immutable";
  return response;
}

layers::HttpResponse Gateway::api(const layers::HttpRequest& http) {
  const std::shared_ptr<const Client> holder = ticket_holder(http), client = holder ? holder : clients_.own();
  client->check_access();
  const Route& route = route_of(http);
  Json given = given_parameters(http);
  if (route.stream && http.method == "GET" && http.headers.contains("last-event-id"))
    given["after"] = http.header("last-event-id");
  Json parameters = checked_parameters(route, std::move(given), http.method == "GET");
  const auto timeout_ms = parameters.value("timeout_ms", static_cast<int64_t>(milliseconds(kTimeoutDefault)));
  if (timeout_ms == 0 || timeout_ms > kTimeoutMax / 1ms)
    bad_request("`timeout_ms` must be 1 to " + std::to_string(kTimeoutMax / 1ms));
  const aspen::Node node = client->node.store(parameters.value("store", settings_.store));
  parameters.erase("timeout_ms");
  parameters.erase("store");
  const Request request{client, node, settings_, !holder, std::move(parameters), timeout_ms * 1ms, stop_};
  return route.stream ? events(route, request) : json_response(200, route.answer(request));
}

layers::HttpResponse Gateway::events(const Route& route, const Request& request) {
  struct Open {
    std::shared_ptr<void> counted;
    std::shared_ptr<const Client> client;  // outlives the source, which uses its node
    std::optional<aspen::Node> store{};
    EventSource source{};
    std::chrono::steady_clock::time_point written = std::chrono::steady_clock::now();
  };
  const bool full = ++streams_ > kStreamsMax;
  const auto open = std::make_shared<Open>();
  open->counted = std::shared_ptr<void>(nullptr, [this](void*) { --streams_; });
  if (full)
    throw aspen::Error(aspen::Code::kOverloaded,
                       std::to_string(kStreamsMax) + " streams are open; close one");
  open->client = request.client;
  open->store = request.node;
  open->source = route.stream(request);
  auto more = [this, open]() -> std::optional<std::string> {
    if (!open->source || stop_.stop_requested()) return std::nullopt;
    try {
      open->client->check_access();
      std::optional<std::string> text = open->source();
      const auto now = std::chrono::steady_clock::now();
      if (text && text->empty() && now - open->written > kHeartbeat) text = ":\n\n";
      if (text && !text->empty()) open->written = now;
      return text;
    } catch (...) {
      open->source = nullptr;
      return event_text("failure", current_failure().second);
    }
  };
  return {200,
          {{"Content-Type", "text/event-stream"}, {"X-Accel-Buffering", "no"}},
          ": open\n\n",
          std::move(more)};
}

layers::HttpResponse Gateway::with_headers(const layers::HttpRequest& request,
                                           layers::HttpResponse response) const {
  response.headers.insert({{"Cache-Control", "no-store"},
                           {"Content-Security-Policy", kContentPolicy},
                           {"Cross-Origin-Opener-Policy", "same-origin"},
                           {"Cross-Origin-Resource-Policy", "same-origin"},
                           {"Referrer-Policy", "same-origin"},
                           {"X-Content-Type-Options", "nosniff"}});
  if (const std::string origin = request.header("origin"); is_among(origin, settings_.origins)) {
    response.headers.insert(
        {{"Access-Control-Allow-Origin", origin},
         {"Access-Control-Allow-Headers", "Aspen-Token, Authorization, Content-Type, Last-Event-ID"},
         {"Access-Control-Max-Age", "600"},
         {"Vary", "Origin"}});
  }
  return response;
}

}  // namespace console
