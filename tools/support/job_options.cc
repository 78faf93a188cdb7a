#include "tools/support/job_options.h"

#include "tools/support/json_input.h"

namespace aspen::tools {

std::vector<const char*> c_strings(const std::vector<std::string>& texts) {
  std::vector<const char*> pointers(texts.size());
  std::ranges::transform(texts, pointers.begin(), &std::string::c_str);
  return pointers;
}

void JobPolicy::add_to(CLI::App* command) {
  const auto read_priority = [this](std::string_view text) {
    const bool negative = text.starts_with('-');
    const Result<uint64_t> size = parse_count(text.substr(negative ? 1 : 0));
    if (!size || *size > 100) throw CLI::ValidationError("--priority", "use a whole number from -100 to 100");
    priority = static_cast<int64_t>(*size) * (negative ? -1 : 1);
  };
  command->add_option_function<std::string>("--priority", read_priority, "-100 to 100; higher runs first")
      ->option_text("N");
  command->add_option("--tag", tags, "only a worker with this tag runs it; may be repeated")
      ->option_text("TAG")
      ->allow_extra_args(false);
  command->add_option("--attempts-max", attempts_max, "failed attempts before the job fails; default: 3")
      ->option_text("N")
      ->transform(Program::whole_number());
  Program::add_time(command, "--backoff", backoff_ns, "before the first retry, then doubling; default: 1s");
  Program::add_time(command, "--attempt-timeout", attempt_timeout_ns, "after which an attempt fails");
  Program::add_time(command, "--retention", retention_ns, "how long the finished job is kept; default: 1d");
}

void StatedRights::add_to(CLI::App* command) {
  const auto repeated = [command](const char* name, auto& values, const char* text, const char* description) {
    command->add_option(name, values, description)->option_text(text)->allow_extra_args(false);
  };
  repeated("--allow", allow, "PERMISSION", "a permission of the job, as for a ticket");
  repeated("--secret", secrets, "VAR=VAULT/NAME", "a secret for the job's environment");
  repeated("--path", paths, "PATH[:rw]", "a path of the worker that the job may use");
  command->add_flag("--confined", confined, "give the job no other rights; those three imply it");
}

std::string StatedRights::json() const {
  if (!confined && allow.empty() && secrets.empty() && paths.empty()) return {};
  return Json{{"allow", allow}, {"secrets", secrets}, {"paths", paths}}.dump(-1, ' ', false,
                                                                             Json::error_handler_t::replace);
}

void JobPayload::add_to(CLI::App* command) {
  command->add_option("PAYLOAD", argument, "JSON, @FILE, or - for standard input; default: null")
      ->option_text(" ");
  command->add_flag("--raw", raw, "the payload is bytes, not JSON");
}

Result<std::string> JobPayload::read() const {
  if (raw) return read_value(argument);
  if (argument.empty()) return "null";
  TOOLS_TRY(std::string payload, read_value(argument));
  TOOLS_TRY(payload, decode_text_file(payload));
  const Result<> valid = check_json(payload);
  if (valid) return payload;
  return std::unexpected(Failure{ASPEN_INVALID_ARGUMENT,
                                 "the payload is not valid JSON: " + valid.error().message, false,
                                 "correct it, or send it as bytes with --raw"});
}

Json time_or_null(int64_t unix_ms) {
  return unix_ms != 0 ? Json(utc_time(static_cast<uint64_t>(unix_ms))) : Json();
}

}  // namespace aspen::tools
