#include "tools/support/workflow_status.h"

namespace aspen::tools {
namespace {

bool is_withheld(const Result<Op>& op) {
  return !op && (op.error().code == ASPEN_PERMISSION_DENIED || op.error().code == ASPEN_UNSUPPORTED);
}

Result<Json> workflow_waits(MeshClient& client, const std::string& id) {
  Json waits = Json::array();
  const Result<Op> op = jobs_call(client, Kind::READ, aspen_jobs_waits, id.c_str());
  if (is_withheld(op)) return waits;
  if (!op) return std::unexpected(op.error());
  for (const aspen_jobs_wait_t* wait : records(aspen_op_jobs_wait_list, *op))
    waits.push_back({{"kind", wait->kind}, {"name", wait->name}, {"until", time_or_null(wait->until_ms)}});
  return waits;
}

Result<Json> workflow_values(MeshClient& client, const std::string& id) {
  Json values = Json::array();
  const Result<Op> op = jobs_call(client, Kind::READ, aspen_jobs_values, id.c_str(), "");
  if (is_withheld(op)) return values;
  if (!op) return std::unexpected(op.error());
  for (const aspen_jobs_published_t* published : records(aspen_op_jobs_published_list, *op)) {
    Json value = {{"name", published->name}, {"json", published->json != 0}};
    add_bytes(value, "value", data_of(*published));
    values.push_back(std::move(value));
  }
  return values;
}

std::string status_cell(const Json& text, size_t width = 0) {
  return text.is_null() ? "" : display(text.get<std::string>(), width);
}

}  // namespace

Result<Json> workflow_status(MeshClient& client, const std::string& id) {
  Json status;
  TOOLS_TRY(status["waits"], workflow_waits(client, id));
  TOOLS_TRY(status["values"], workflow_values(client, id));
  return status;
}

void print_workflow_status(const Json& status) {
  if (!status["waits"].empty()) {
    Table table({"WAITS FOR", "NAME", "UNTIL"});
    for (const Json& wait : status["waits"])
      table.add({status_cell(wait["kind"]), status_cell(wait["name"]), status_cell(wait["until"])});
    fmt::print("\n");
    table.print(stdout);
  }
  if (!status["values"].empty()) {
    Table table({"PUBLISHED", "VALUE"});
    for (const Json& value : status["values"]) {
      table.add({status_cell(value["name"]), value["value"].is_null()
                                                 ? "base64:" + status_cell(value["value_base64"], 200)
                                                 : status_cell(value["value"], 200)});
    }
    fmt::print("\n");
    table.print(stdout);
  }
}

}  // namespace aspen::tools
