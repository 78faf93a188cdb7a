#include "layers/support/json.hpp"

#include <cstdio>

#include "layers/support/command_text.hpp"

namespace layers {

Json parse_json(std::string_view text) {
  const std::string problem = detail::json_problem(text);
  if (!problem.empty()) throw aspen::BadRequest(problem, aspen::Applied::kNo);
  return Json::parse(text);
}

Json request_of(const aspen::PluginCall& call) {
  Json request = call.data.empty() ? Json::object() : parse_json(call.data);
  if (!request.is_object()) throw aspen::BadRequest("the request must be a JSON object", aspen::Applied::kNo);
  return request;
}

std::string json_text(const Json& document) {
  return detail::json_line(document.dump(-1, ' ', false, Json::error_handler_t::replace));
}

void print_json(const Json& document) {
  std::puts(json_text(document).c_str());
  std::fflush(stdout);
}

}  // namespace layers
