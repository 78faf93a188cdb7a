// aspen scope: jobs and daemons that end with the command.
#include "tools/support/json_input.h"
#include "tools/support/mesh_client.h"
#include "tools/support/program.h"

namespace aspen::tools {
namespace {

constexpr const char* kScopeHelp =
    R"(Starts the daemons and then the jobs, and prints their names and ids. It ends when the jobs have succeeded,
when one that it waits for fails, or with Ctrl-C; without jobs only then. It then cancels the other jobs and
deletes the daemons. If the command is killed, the cluster does so after the lease. It also ends at its
--deadline, which is a failure if a job is unfinished.

Examples:
  aspen scope --spawn cache=counter
  aspen scope --spawn db=postgres --submit 'migrate={"to": 7}' --submit report
  aspen scope --name nightly --deadline 1h --submit report)";

struct ScopeArguments {
  std::vector<std::string> daemons;
  std::vector<std::string> jobs;
  std::string name;
  int64_t lease_ns = 0;
  int64_t deadline_ns = 0;
};

// The parts around the first "=".
std::pair<std::string, std::string> split_assignment(const std::string& text, const std::string& otherwise) {
  const size_t equals = text.find('=');
  return {text.substr(0, equals), equals == std::string::npos ? otherwise : text.substr(equals + 1)};
}

void print_started(const Common& common, const char* what, const std::string& name) {
  common.format == Format::JSON ? static_cast<void>(std::puts(Json{{what, name}}.dump(-1, ' ', true).c_str()))
                                : print_reply(name, true);
  std::ignore = std::fflush(stdout);
}

Result<> use_scope(MeshClient& client, const Common& common, aspen_scope_t* scope,
                   const ScopeArguments& arguments) {
  const Deadline end(arguments.deadline_ns);
  const auto on_scope = [scope](auto function) {
    return [scope, function](aspen_node_t* /*node*/, auto... rest) { return function(scope, rest...); };
  };
  for (const std::string& daemon : arguments.daemons) {
    const auto [name, kind] = split_assignment(daemon, daemon);
    TOOLS_CHECK(client.run(Kind::WRITE, on_scope(aspen_scope_spawn), client.options(aspen_spawn_options_init),
                           kind.c_str(), name.c_str()));
    print_started(common, "daemon", name);
  }
  std::vector<std::string> ids;
  for (const std::string& job : arguments.jobs) {
    const auto [kind, payload] = split_assignment(job, "null");
    TOOLS_CHECK(check_json(payload));
    TOOLS_TRY(const Op op, client.run(Kind::WRITE, on_scope(aspen_scope_submit),
                                      client.options(aspen_jobs_submit_options_init), kind.c_str(),
                                      payload.data(), payload.size(), uint8_t{1}));
    print_started(common, "job", ids.emplace_back(aspen_op_scope_job(op.get())->id));
  }
  if (ids.empty()) return client.wait_for_signal(arguments.deadline_ns != 0 ? &end : nullptr);
  for (size_t i = 0; i < ids.size();) {
    client.restart_deadline();
    const Result<Op> op =
        client.run(Kind::READ, aspen_jobs_result, client.options(aspen_jobs_options_init), ids[i].c_str());
    if (!op && op.error().code != ASPEN_DEADLINE_EXCEEDED) return std::unexpected(op.error());
    if (op) ++i;
  }
  return {};
}

Result<int> run_scope(const Common& common, const ScopeArguments& arguments) {
  MeshClient client(common);
  auto options = client.options(aspen_scope_open_options_init);
  options.lease_ns = arguments.lease_ns;
  options.name = arguments.name.c_str();
  options.deadline_ns = arguments.deadline_ns;
  TOOLS_TRY(const Op opened, client.run(Kind::READ, aspen_scope_open, options));
  const auto scope = owned(aspen_op_take_scope(opened.get()), aspen_scope_free);
  const Result<> used = use_scope(client, common, scope.get(), arguments);
  Result<Op> finished = client.next(aspen_scope_finish, scope.get());
  TOOLS_CHECK(used);
  TOOLS_CHECK(std::move(finished));
  return kExitOk;
}

}  // namespace

void add_scope(Program& program) {
  const auto arguments = std::make_shared<ScopeArguments>();
  CLI::App* command =
      program.command(program.root(), "scope", "start jobs and daemons that end with this command",
                      kScopeHelp, [&program, arguments] { return run_scope(program.common(), *arguments); });
  command->add_option("--spawn", arguments->daemons, "a daemon; may be repeated")
      ->option_text("[NAME=]KIND")
      ->allow_extra_args(false);
  command->add_option("--submit", arguments->jobs, "a job; may be repeated")
      ->option_text("KIND[=JSON]")
      ->allow_extra_args(false);
  Program::add_time(command, "--lease", arguments->lease_ns,
                    "how long they outlive a killed command; default: 10s");
  command->add_option("--name", arguments->name, "for the errors of the jobs that it cancels")
      ->option_text("NAME");
  Program::add_time(command, "--deadline", arguments->deadline_ns, "end after this time; default: never");
  program.add_network(command, "for starting them");
}

}  // namespace aspen::tools
