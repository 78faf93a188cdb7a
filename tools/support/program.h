// The command line: one CLI11 application, the options every command shares, and which command was chosen.
// Each command lives in its own file, which adds itself with one function (listed at the end).
//
// Thread safety: none; main's.
#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "tools/support/client.h"
#include "tools/support/quantity.h"

namespace aspen::tools {

class Program;
void add_sim_launcher(Program& program);

class Program {
 public:
  // aspen-sim passes add_sim, so that no other program links the lab.
  explicit Program(void (*add_sim_command)(Program&) = add_sim_launcher);
  // Parses, runs, prints a failure, and returns the exit code.
  int run(int argc, char** argv);

  CLI::App* root() { return &app_; }
  // A group of commands, such as `aspen kv`.
  CLI::App* group(const std::string& name, const std::string& description, const std::string& footer);
  // A command; `run` gives the exit code. `examples` stand below its options.
  CLI::App* command(CLI::App* parent, const std::string& name, const std::string& description,
                    const std::string& examples, std::function<Result<int>()> run);

  // The shared options. `common()` holds what they were set to when the command runs.
  void add_output(CLI::App* command);
  // --ticket, --timeout (which is for what `timeout` says), -o
  void add_network(CLI::App* command, const std::string& timeout = "for the whole command");
  // --store. add_network adds it to the built-in commands that work in a store.
  void add_store(CLI::App* command);
  static CLI::Option* add_defaults(CLI::App* command);
  void add_timeout(CLI::App* command, int64_t& timeout_ns, const std::string& description);
  // An option that is a time, such as 500ms.
  static void add_time(CLI::App* command, const std::string& name, int64_t& time_ns,
                       const std::string& description);
  void add_fence(CLI::App* command);
  // For a top-level command: `words` gets all that follows `--`, unparsed.
  void add_trailing_command(CLI::App* command, std::vector<std::string>& words);
  void add_log(CLI::App* command);  // warnings, unless it says otherwise
  // For Option::transform: they rewrite a count, a size or a duration as the plain number that CLI11 reads.
  static CLI::Validator whole_number();
  static CLI::Validator byte_size();
  static CLI::Validator time_in(double unit_seconds);
  const Common& common() const { return common_; }

 private:
  // The command that was chosen, or the innermost group of it; the root when none was.
  const CLI::App* innermost() const;
  Result<int> dispatch(const std::vector<std::string>& arguments);
  Result<int> usage_failure(const CLI::ParseError& error) const;
  std::string usage_hint() const;

  CLI::App app_;
  bool launches_sim_;
  Common common_;
  std::map<std::string, std::vector<std::string>*> trailing_;  // by command
  std::function<Result<int>()> chosen_;
};

void add_up(Program& program);
void add_node(Program& program);
void add_status(Program& program);
void add_health(Program& program);
void add_top(Program& program);
void add_member(Program& program);
void add_member_list(Program& program, CLI::App* member);
void add_group(Program& program);
void add_stores(Program& program);
void add_ticket(Program& program);
void add_peers(Program& program);
void add_find(Program& program);
void add_subnet(Program& program);
void add_ping(Program& program);
void add_channel(Program& program);
void add_rpc(Program& program);
void add_actor(Program& program);
void add_daemon(Program& program);
void add_daemon_history(Program& program, CLI::App* group);
void add_supervision(Program& program);
void add_scope(Program& program);
void add_hosts(Program& program);
void add_force(Program& program);
void add_object(Program& program);
void add_kv(Program& program);
void add_lock(Program& program);
void add_inspect(Program& program);
void add_locks(Program& program);
void add_lease(Program& program);
void add_kv_range(Program& program, CLI::App* kv);
void add_kv_txn(Program& program, CLI::App* kv);
void add_kv_compact(Program& program, CLI::App* kv);
void add_kv_protect(Program& program, CLI::App* kv);
void add_index(Program& program);
void add_quota(Program& program);
void add_queue(Program& program);
void add_blob(Program& program);
void add_wasm(Program& program);
void add_bus(Program& program);
void add_event_log(Program& program);
void add_jobs(Program& program);
void add_dir(Program& program);
void add_collection(Program& program);
void add_registry(Program& program);
void add_watch(Program& program);
void add_bench(Program& program);
void add_bench_watch(Program& program, CLI::App* bench);
void add_backup(Program& program);
void add_verify(Program& program);
void add_salvage(Program& program);
void add_restore(Program& program);
void add_upgrade(Program& program);
void add_clock(Program& program);
void add_sim(Program& program);
void add_version(Program& program);

}  // namespace aspen::tools
