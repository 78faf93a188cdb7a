// aspen worker: runs a command in a sandbox for each job.
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <filesystem>
#include <thread>

#include "tools/support/job_options.h"
#include "tools/support/job_rights.h"
#include "tools/support/job_sandbox.h"
#include "tools/support/log.h"
#include "tools/support/sandbox_system.h"
#include "tools/support/signals.h"

namespace aspen::tools {
namespace {

constexpr const char* kWorkerHelp =
    R"(The command reads the payload from standard input. Its standard output is the result, its standard
error is the log, and an exit code other than 0 fails the attempt. With --shell the payload itself is
the script, so whoever may submit to KIND may run anything in the sandbox.

The sandbox needs bubblewrap. It has the system's programs, a private /tmp, ASPEN_JOB_ID and
ASPEN_JOB_ATTEMPT. No process outlives its job or the worker. A signal lets running jobs finish.
After --grace or a second Ctrl-C they are stopped and handed back, which costs them no attempt.
To stop a job, the worker sends SIGTERM to all its processes, and SIGKILL 10 s later.

--memory, --processes and --cpus limit each job as a whole. The last two need a cgroup. The worker
uses its own if it is alone there, as with systemd's Delegate=yes. A job asks for less with the
headers sandbox-memory, sandbox-processes, sandbox-cpus, sandbox-network=off and sandbox-write=off.

A job that is submitted with --allow, --secret or --path gets only those rights. Its paths must lie
within --read and --write, and its permissions within --allow. They need --network, and a ticket with
`invite`. A secret needs --allow kv-read:secrets/VAULT/secret/NAME. What such a job submits gets
no more than it has.

Examples:
  aspen worker checksum --concurrency 4 -- sha256sum
  aspen worker build --shell --read /srv/src --write /srv/out --memory 4GiB --network)";

constexpr size_t kShellTraceBytesMax = 16U << 10;  // the end of standard error
constexpr int kShellSignalWaitMs = 500;
constexpr int kShellExitInterrupted = 130;

std::atomic<bool> shell_worker_hurried = false;  // NOLINT(*-non-const-global-*): set by a signal handler

// The SIGTERM wakes the main loop. A third Ctrl-C ends the process.
void hurry_on_interrupt(int /*signal*/) {
  if (shell_worker_hurried.exchange(true)) _exit(kShellExitInterrupted);
  kill(getpid(), SIGTERM);
}

struct WorkerArguments {
  std::string kind;
  std::vector<std::string> words;
  bool shell = false;
  bool requires_rights = false;
  uint32_t concurrency = 1;
  int64_t lease_ns = 0;
  int64_t retry_for_ns = 0;
  int64_t failed_retention_ns = 0;
  int64_t grace_ns = INT64_MAX;
  std::vector<std::string> tags;
  std::vector<std::string> environment;
  std::vector<std::string> cgroups;
  std::vector<std::string> allow;
  SandboxPermissions permissions;
};

// One attempt on a thread of its own. Destroying it stops the command.
class ShellAttempt {
 public:
  ShellAttempt(const Confinement& confinement, const WorkerArguments& arguments,
               const aspen_jobs_request_t& request, int stopping_fd) {
    aspen_jobs_worker_t* worker = confinement.worker;
    if (request.confined != 0) rights_.emplace(confinement, request);
    SandboxCommand command{arguments.words,
                           arguments.environment,
                           {static_cast<const char*>(request.payload), request.payload_size},
                           stop_.get(),
                           {}};
    command.environment.push_back(fmt::format("ASPEN_JOB_ID={}", request.id));
    command.environment.push_back(fmt::format("ASPEN_JOB_ATTEMPT={}", request.attempt));
    command.on_error_line = [this, worker, token = request.token](const std::string& line) {
      aspen_jobs_worker_log(worker, token, line.c_str());
      errors_.append(line).push_back('\n');
      while (errors_.size() > kShellTraceBytesMax) errors_.erase(0, errors_.find('\n') + 1);
    };
    thread_ = std::jthread(
        [this, worker, stopping_fd, command = std::move(command),
         permissions = narrow_sandbox(arguments.permissions, {request.headers, request.headers_count}),
         token = request.token, quoted = arguments.shell && request.json != 0]() mutable {
          const Result<std::string> output =
              permissions ? run(*permissions, command, quoted) : std::unexpected(permissions.error());
          rights_.reset();
          if (output) {
            aspen_jobs_worker_succeed(worker, token, output->data(), output->size(), 0);
          } else if (ended_with_worker(output.error(), stopping_fd)) {
            aspen_jobs_worker_release(worker, token);
          } else {
            aspen_jobs_worker_fail_traced(worker, token, output.error().message.c_str(), errors_.c_str(), 1,
                                          output.error().code == ASPEN_BAD_REQUEST);
          }
          done_ = true;
        });
  }
  ~ShellAttempt() { stop(); }

  void stop() { eventfd_write(stop_.get(), 1); }
  bool done() const { return done_; }

 private:
  // A service manager may send SIGTERM to all the worker's processes, in any order.
  static bool ended_with_worker(const Failure& failure, int stopping_fd) {
    pollfd stopping{stopping_fd, POLLIN, 0};
    return failure.command_exit == 128 + SIGTERM && poll(&stopping, 1, kShellSignalWaitMs) > 0;
  }

  Result<std::string> run(SandboxPermissions& permissions, SandboxCommand& command, bool quoted) {
    if (stop_.get() < 0) return fail(ASPEN_IO, "the worker is out of file descriptors; lower --concurrency");
    if (quoted) {
      const Json script =
          trimmed(command.input).starts_with('"') ? Json::parse(command.input, nullptr, false) : Json();
      if (!script.is_string())
        return fail(ASPEN_BAD_REQUEST, "the payload must be a script, as bytes or a JSON string");
      command.input = script.get<std::string>();
    }
    if (rights_) TOOLS_CHECK(rights_->apply(permissions, command));
    return run_sandboxed(permissions, command);
  }

  Descriptor stop_{eventfd(0, EFD_CLOEXEC)};
  std::string errors_;               // the thread's
  std::optional<JobRights> rights_;  // likewise
  std::atomic<bool> done_ = false;
  std::jthread thread_;
};

// Returns a sentence on the limits that apply.
Result<std::string> prepare_sandbox(WorkerArguments& arguments) {
  if (arguments.shell == !arguments.words.empty())
    return fail(kUsage, "give either a command after --, or --shell");
  for (auto* paths : {&arguments.permissions.readable, &arguments.permissions.writable}) {
    for (std::string& path : *paths) {
      std::error_code error;
      if (!std::filesystem::exists(path, error))
        return fail(kUsage, "the path {} does not exist", display(path, 0));
      path = (std::filesystem::absolute(path) / "").lexically_normal().parent_path();
    }
  }
  for (const std::string& variable : arguments.environment) {
    if (variable.starts_with('=') || !variable.contains('='))
      return fail(kUsage, "--env {} needs the form NAME=VALUE", display(variable, 0));
  }
  if (!arguments.allow.empty()) TOOLS_CHECK(check_tickets_hidden(arguments.permissions));
  const std::string user = sandbox_user();
  for (const std::string& variable : std::array<std::string, 4>{
           "PATH=/usr/local/bin:/usr/bin:/bin", "HOME=/tmp", "USER=" + user, "LOGNAME=" + user}) {
    const auto sets_it = [&variable](const std::string& given) {
      return given.starts_with(variable.substr(0, variable.find('=') + 1));
    };
    if (std::ranges::none_of(arguments.environment, sets_it)) arguments.environment.push_back(variable);
  }
  TOOLS_TRY(arguments.permissions.cgroups, open_cgroups(arguments.cgroups));
  TOOLS_TRY(std::string limits, settle_limits(arguments.permissions));
  std::signal(SIGCHLD, SIG_DFL);  // if it is ignored, exit codes are lost
  const std::string program = arguments.shell ? "sh" : arguments.words.front();
  const Result<std::string> probe =
      run_sandboxed(arguments.permissions,
                    {{"/bin/sh", "-c", R"(command -v "$0")", program}, arguments.environment, {}, -1, {}});
  if (probe) return limits;
  if (probe.error().code != ASPEN_REMOTE_ERROR) return std::unexpected(probe.error());
  return fail_hint(ASPEN_INVALID_ARGUMENT,
                   fmt::format("the sandbox has no program `{}`", display(program, 80)),
                   "give its absolute path, and grant it with --read");
}

Result<int> run_shell_worker(const Common& common, WorkerArguments& arguments) {
  TOOLS_TRY(const std::string limits, prepare_sandbox(arguments));
  if (!arguments.allow.empty()) remove_stale_tickets();
  Confinement confinement = make_confinement(common, arguments.environment);
  const Result<> confines = check_can_confine(confinement, arguments.permissions);
  if (!confines && (arguments.requires_rights || !arguments.allow.empty())) {
    return fail(ASPEN_UNSUPPORTED, "this worker cannot enforce {}: {}",
                arguments.requires_rights ? "--require-rights" : "--allow", confines.error().message);
  }
  MeshClient client(common);
  const std::vector<const char*> tags = c_strings(arguments.tags), allow = c_strings(arguments.allow);
  aspen_jobs_work_options_t options = client.options(aspen_jobs_work_options_init);
  options.concurrency = arguments.concurrency;
  options.lease_ns = arguments.lease_ns;
  options.retry_for_ns = arguments.retry_for_ns;
  options.failed_retention_ns = arguments.failed_retention_ns;
  options.tags = tags.data();
  options.tags_count = tags.size();
  options.confines = confines ? 1 : 0;
  options.requires_rights = arguments.requires_rights ? 1 : 0;
  options.allow = allow.data();
  options.allow_count = allow.size();
  TOOLS_TRY(const Op opened, client.run(Kind::READ, aspen_jobs_work, options, arguments.kind.c_str()));
  const auto worker = owned(aspen_op_take_jobs_worker(opened.get()), aspen_jobs_worker_free);
  confinement.node = client.node();
  confinement.worker = worker.get();
  log_event(ASPEN_LOG_INFO, limits);
  if (!confines)
    log_event(ASPEN_LOG_INFO, "this worker takes no jobs with rights: " + confines.error().message);
  common.format == Format::JSON ? print_json({{"kind", arguments.kind}, {"node", client.id()}})
                                : print_reply("working on " + arguments.kind, true);
  const Descriptor stopping(eventfd(0, EFD_CLOEXEC));
  Signals::on_second_interrupt = hurry_on_interrupt;
  std::map<int64_t, Op> drains;  // by grace period
  for (std::map<uint64_t, ShellAttempt> attempts;;) {
    if (client.interrupted()) {
      eventfd_write(stopping.get(), 1);
      const int64_t grace_ns = shell_worker_hurried ? 0 : arguments.grace_ns;
      aspen_op_t* drain = nullptr;
      if (!drains.contains(grace_ns))
        aspen_jobs_worker_drain(worker.get(), grace_ns, nullptr, nullptr, 0, &drain);
      drains.try_emplace(grace_ns, drain);
    }
    const Result<Op> op = client.next(aspen_jobs_worker_next, worker.get());
    if (!op && op.error().code == ASPEN_CANCELLED && client.interrupted()) continue;
    if (!op) return std::unexpected(op.error());
    const auto requests = records(aspen_op_jobs_request_list, *op);
    if (requests.empty()) return shell_worker_hurried ? kShellExitInterrupted : kExitOk;
    std::erase_if(attempts, [](const auto& attempt) { return attempt.second.done(); });
    for (const aspen_jobs_request_t* request : requests) {
      if (request->cancel == 0) {
        attempts.try_emplace(request->token, confinement, arguments, *request, stopping.get());
      } else if (attempts.contains(request->token)) {
        attempts.at(request->token).stop();
      }
    }
  }
}

}  // namespace

void add_job_worker(Program& program) {
  auto arguments = std::make_shared<WorkerArguments>();
  CLI::App* command =
      program.command(program.root(), "worker", "run a sandboxed command for each job of a kind", kWorkerHelp,
                      [&program, arguments] { return run_shell_worker(program.common(), *arguments); });
  const auto repeated = [command](const char* name, auto& values, const char* text, const char* description) {
    command->add_option(name, values, description)->option_text(text)->allow_extra_args(false);
  };
  command->add_option("KIND", arguments->kind, "the kind of job")->option_text(" ")->required();
  program.add_trailing_command(command, arguments->words);
  command->add_flag("--shell", arguments->shell, "run each payload as a shell script");
  command->add_option("--concurrency", arguments->concurrency, "jobs at a time; default: 1")
      ->option_text("N")
      ->transform(Program::whole_number());
  Program::add_time(command, "--lease", arguments->lease_ns,
                    "until its jobs are retried if it dies; default: 10s");
  Program::add_time(command, "--retry-for", arguments->retry_for_ns,
                    "set how long the kind retries jobs without --attempts-max");
  Program::add_time(command, "--failed-retention", arguments->failed_retention_ns,
                    "set how long the kind keeps failed jobs; initially 14d");
  Program::add_time(command, "--grace", arguments->grace_ns,
                    "how long running jobs may go on after a signal; default: no limit");
  repeated("--tag", arguments->tags, "TAG", "a tag that jobs may require");
  command
      ->add_option("--memory", arguments->permissions.limits.memory_bytes,
                   "that a job's processes use together; default: 2GiB")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  command
      ->add_option("--processes", arguments->permissions.limits.processes,
                   "of a job, with threads; needs a cgroup; default: 4096")
      ->option_text("N")
      ->transform(Program::whole_number());
  command
      ->add_option("--cpus", arguments->permissions.limits.cpus,
                   "of a job, such as 0.5; needs a cgroup; default: all")
      ->option_text("N");
  repeated("--cgroup", arguments->cgroups, "DIR",
           "where jobs get cgroups; with version 1, once per controller");
  repeated("--read", arguments->permissions.readable, "PATH", "a path that jobs may read");
  repeated("--write", arguments->permissions.writable, "PATH", "a path that jobs may read and write");
  command->add_flag("--network", arguments->permissions.network, "let jobs use this host's network");
  repeated("--allow", arguments->allow, "PERMISSION", "a permission that jobs may ask for");
  command->add_flag("--require-rights", arguments->requires_rights, "fail every job that has no rights");
  repeated("--env", arguments->environment, "NAME=VALUE", "an environment variable");
  program.add_network(command, "for starting");
  program.add_log(command);
}

}  // namespace aspen::tools
