// The text forms of a run and its report.
#include <nlohmann/json.hpp>

#include "core/lab/scenario.h"

namespace aspen::lab {

std::string replay_command(const RunOptions& options) {
  std::string command = fmt::format("aspen sim --scenario {} --seeds {}..{} --faults {}", options.scenario,
                                    options.seed, options.seed, options.faults.to_string());
  if (options.nodes > 0) command += fmt::format(" --nodes {}", options.nodes);
  if (options.duration > 0) {
    command += fmt::format(" --minutes-virtual {}", static_cast<double>(options.duration) / 60e9);
  }
  if (options.operations_max > 0) command += fmt::format(" --ops {}", options.operations_max);
  return command;
}

std::string to_json(const RunReport& report) {
  nlohmann::ordered_json json = {{"scenario", report.scenario},
                                 {"seed", report.seed},
                                 {"ok", report.ok},
                                 {"virtual_s", static_cast<double>(report.virtual_time) / 1e9},
                                 {"wall_s", static_cast<double>(report.wall_time) / 1e9},
                                 {"events", report.events},
                                 {"faults", report.faults},
                                 {"ops", report.operations},
                                 {"trace_hash", report.trace_hash}};
  if (!report.ok) {
    json["oracle"] = report.oracle;
    json["detail"] = report.detail;
    json["replay"] = report.replay;
  }
  if (!report.note.empty()) json["note"] = report.note;
  return json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
}

}  // namespace aspen::lab
