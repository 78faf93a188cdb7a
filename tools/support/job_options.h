// The options that `aspen job submit`, `aspen schedule set` and `aspen hook set` share.
#pragma once

#include "tools/support/mesh_client.h"

namespace aspen::tools {

// Valid as long as `texts`.
std::vector<const char*> c_strings(const std::vector<std::string>& texts);

struct JobPolicy {
  int64_t priority = 0;
  std::vector<std::string> tags;
  uint32_t attempts_max = 0;
  int64_t backoff_ns = 0;
  int64_t attempt_timeout_ns = 0;
  int64_t retention_ns = 0;
  std::vector<const char*> tag_pointers;

  void add_to(CLI::App* command);
  template <typename Options>
  Options apply(Options options) {
    tag_pointers = c_strings(tags);
    options.priority = priority;
    options.tags = tag_pointers.data();
    options.tags_count = tag_pointers.size();
    options.attempts_max = attempts_max;
    options.backoff_ns = backoff_ns;
    options.attempt_timeout_ns = attempt_timeout_ns;
    options.retention_ns = retention_ns;
    return options;
  }
};

struct StatedRights {
  std::vector<std::string> allow, secrets, paths;
  bool confined = false;
  std::vector<const char*> allow_pointers, secret_pointers, path_pointers;

  void add_to(CLI::App* command);
  // For a supervisor's child: empty if none are stated.
  std::string json() const;
  template <typename Options>
  Options apply(Options options) {
    options.allow = (allow_pointers = c_strings(allow)).data();
    options.allow_count = allow.size();
    options.secrets = (secret_pointers = c_strings(secrets)).data();
    options.secrets_count = secrets.size();
    options.paths = (path_pointers = c_strings(paths)).data();
    options.paths_count = paths.size();
    options.confined = confined ? 1 : 0;
    return options;
  }
};

struct JobPayload {
  std::string argument;
  bool raw = false;

  void add_to(CLI::App* command);
  Result<std::string> read() const;
};

// Calls a function that takes aspen_jobs_options_t, with the whole --timeout.
template <typename Function, typename... Arguments>
Result<Op> jobs_call(MeshClient& client, Kind kind, Function function, Arguments... arguments) {
  client.restart_deadline();
  return client.run(kind, function, client.options(aspen_jobs_options_init), arguments...);
}

void add_job_worker(Program& program);
void add_job_triggers(Program& program);

// Null for 0.
Json time_or_null(int64_t unix_ms);

}  // namespace aspen::tools
