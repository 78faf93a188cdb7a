// aspen lock and aspen elect: hold a lock or a leadership while a command runs.
#include <csignal>

#include "tools/support/guarded_command.h"
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kLockHelp =
    R"(Waits for the lock, runs COMMAND and exits with its exit code. COMMAND gets ASPEN_LOCK_NAME, ASPEN_LOCK_TOKEN
and ASPEN_FENCE. If the lock is lost, its process group gets SIGTERM, then SIGKILL, and the exit code is 1.
Without COMMAND, prints the token and holds the lock until Ctrl-C.

Examples:
  aspen lock report -- ./make-report
  aspen lock report --try -- ./make-report      exits with 3 if the lock is held
  aspen lock report -- sh -c 'aspen kv put report/out done --fence "$ASPEN_FENCE"')";

constexpr const char* kElectHelp =
    R"(Waits to become the leader, publishes VALUE, and then works as `aspen lock` does.
Without VALUE and COMMAND, prints the current leader's value, or exits with 3 if there is none.

Examples:
  aspen elect cron host-a -- ./scheduler
  aspen elect cron
  aspen elect cron --observe)";

constexpr int64_t kCommandPollNs = 10'000'000;

struct HoldArguments {
  std::string name;
  std::optional<std::string> value;  // of a candidate
  std::vector<std::string> command;
  int64_t ttl_ns = 0;
  int64_t grace_ns = 2'000'000'000;
  bool timed = false;
  bool no_wait = false;
  bool shared = false;
  bool observe = false;
};

// `queue` gets an event when the lock is lost.
Result<int> run_while_held(const HoldArguments& arguments, uint64_t token, aspen_cq_t* queue,
                           Signals& signals) {
  GuardedCommand command;
  TOOLS_CHECK(
      command.start(arguments.command, {{"ASPEN_LOCK_NAME", arguments.name},
                                        {"ASPEN_LOCK_TOKEN", std::to_string(token)},
                                        {"ASPEN_FENCE", fmt::format("{}:{}", arguments.name, token)}}));
  std::optional<Deadline> grace;
  for (;;) {
    aspen_event_t event;
    const bool signalled = signals.wait(queue, kCommandPollNs);
    if ((aspen_cq_poll(queue, &event, 1) > 0 || signalled) && !grace) {
      grace.emplace(arguments.grace_ns);
      command.send(SIGTERM);
    }
    const std::optional<int> code = command.poll();
    if (grace && (code || grace->passed())) command.send(SIGKILL);
    if (code) return *code;
  }
}

int32_t begin_hold(aspen_node_t* node, const HoldArguments& arguments, int64_t timeout_ns, aspen_cq_t* queue,
                   aspen_op_t** op) {
  const char* name = arguments.name.c_str();
  const auto options = [&]<typename Options>(void (*init)(Options*, size_t)) {
    Options made;
    init(&made, sizeof made);
    made.timeout_ns = timeout_ns;
    made.ttl_ns = arguments.ttl_ns;
    made.no_wait = arguments.no_wait ? 1 : 0;
    return made;
  };
  if (arguments.value) {
    const auto campaign = options(aspen_acquire_options_init);
    return aspen_election_campaign(node, name, arguments.value->data(), arguments.value->size(), &campaign,
                                   queue, 0, op);
  }
  auto lock = options(aspen_lock_options_init);
  lock.shared = arguments.shared ? 1 : 0;
  return aspen_lock_acquire(node, &name, 1, &lock, queue, 0, op);
}

Result<int> keep_held(const Common& common, const HoldArguments& arguments, aspen_held_t* held,
                      Signals& signals) {
  TOOLS_TRY(const Op info, call(Kind::READ, [&](aspen_op_t** op) {
              return aspen_held_info(held, nullptr, nullptr, 0, op);
            }));
  const uint64_t token = aspen_op_held_state(info.get())->token;
  aspen_cq_t* made = nullptr;
  aspen_op_t* started = nullptr;
  int32_t status = aspen_cq_new(&made);
  const Queue queue(made);
  if (status == ASPEN_OK) status = aspen_held_wait_lost(held, nullptr, made, 0, &started);
  if (status != ASPEN_OK) return std::unexpected(refused(status));
  const Op loss(started);
  int code = kExitOk;
  if (arguments.command.empty()) {
    print_json(common.format == Format::JSON ? Json{{"name", arguments.name}, {"token", token}}
                                             : Json(token));
    signals.wait(queue.get(), -1);
  } else {
    TOOLS_TRY(code, run_while_held(arguments, token, queue.get(), signals));
  }
  signals.second_interrupt_ends_process();
  // Only the end of the node's access fails that wait.
  if (aspen_op_done(loss.get()) != 0 && aspen_op_status(loss.get()) != ASPEN_OK)
    return std::unexpected(failure_of(loss.get(), Kind::READ));
  if (aspen_op_done(loss.get()) == 0) {
    const Result<Op> released =
        call(Kind::WRITE, [&](aspen_op_t** op) { return aspen_held_release(held, nullptr, nullptr, 0, op); });
    if (released || released.error().code != ASPEN_FENCED) return code;
  }
  return fail_hint(ASPEN_FENCED,
                   fmt::format("the {} `{}` was lost: its lease could not be renewed in time",
                               arguments.value ? "leadership" : "lock", display(arguments.name, 80)),
                   "see `aspen status`; a longer --ttl survives longer outages");
}

Result<int> hold_and_run(const Common& common, const HoldArguments& arguments) {
  const Deadline deadline(common.timeout_ns);
  aspen_cq_t* made = nullptr;
  if (const int32_t status = aspen_cq_new(&made); status != ASPEN_OK) return std::unexpected(refused(status));
  const Queue queue(made);
  TOOLS_TRY(const Node node, open_client(common, deadline));
  Signals signals;
  aspen_op_t* started = nullptr;
  const int32_t status =
      begin_hold(node.get(), arguments, arguments.timed ? deadline.left_ns() : 0, made, &started);
  if (status != ASPEN_OK) return std::unexpected(refused(status));
  const Op acquire(started);
  if (Result<> acquired = wait_or_signal({&acquire, 1}, made, signals); !acquired) {
    if (acquired.error().is_only(ASPEN_DEADLINE_EXCEEDED))
      acquired.error().hint = "see `aspen locks`; --timeout allows more time";
    if (acquired.error().code != ASPEN_IN_USE) return std::unexpected(acquired.error());
    acquired.error().hint = "without --try, the command waits its turn";
    print_failure(acquired.error(), common.format);
    return kExitNo;
  }
  return keep_held(common, arguments, owned(aspen_op_take_held(started), aspen_held_free).get(), signals);
}

void print_elected(const Common& common, const aspen_leader_t& leader) {
  const std::string_view value(static_cast<const char*>(leader.value), leader.value_size);
  if (common.format != Format::JSON) return print_reply(value, true);
  Json document{{"token", leader.token}};
  add_bytes(document, "value", value);
  print_json(document);
}

Result<int> run_election(const Common& common, const HoldArguments& arguments) {
  if (arguments.value) return hold_and_run(common, arguments);
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, arguments.observe ? aspen_election_observe : aspen_election_leader,
                       client.options(aspen_coord_options_init), arguments.name.c_str()));
  if (!arguments.observe) {
    const aspen_leader_t& leader = *aspen_op_leader(op.get());
    if (leader.token == 0)
      return fail_hint(ASPEN_NOT_FOUND, "the election has no leader", "give a VALUE to campaign");
    print_elected(common, leader);
    return kExitOk;
  }
  const auto watch = owned(aspen_op_take_leader_watch(op.get()), aspen_leader_watch_free);
  while (std::ferror(stdout) == 0) {
    const Result<Op> batch = client.next(aspen_leader_watch_next, watch.get());
    if (client.interrupted()) break;
    if (!batch) return std::unexpected(batch.error());
    for (const aspen_leader_t* leader : records(aspen_op_leader_list, *batch)) print_elected(common, *leader);
  }
  return kExitOk;
}

void add_hold_options(Program& program, CLI::App* command, HoldArguments& arguments) {
  Program::add_time(command, "--ttl", arguments.ttl_ns,
                    "how long it outlasts this process's death (default: 10s)");
  Program::add_time(command, "--grace", arguments.grace_ns, "from SIGTERM to SIGKILL (default: 2s)");
  command->add_flag("--try,--no-wait", arguments.no_wait, "exit with 3 instead of waiting");
  program.add_network(command);
  command->get_option("--timeout")
      ->description("time limit for acquiring (default: none)")
      ->each([&arguments](const std::string&) { arguments.timed = true; });
  program.add_trailing_command(command, arguments.command);
}

}  // namespace

void add_lock(Program& program) {
  auto arguments = std::make_shared<HoldArguments>();
  CLI::App* lock =
      program.command(program.root(), "lock", "run a command while holding a lock", kLockHelp,
                      [&program, arguments] { return hold_and_run(program.common(), *arguments); });
  lock->add_option("NAME", arguments->name, "the lock")->option_text(" ")->required();
  lock->add_flag("--shared", arguments->shared, "a read lock, which excludes only writers");
  add_hold_options(program, lock, *arguments);

  CLI::App* elect = program.command(program.root(), "elect", "campaign in an election, or show its leader",
                                    kElectHelp, [&program, arguments] {
                                      if (!arguments->command.empty() && !arguments->value)
                                        arguments->value = "";
                                      return run_election(program.common(), *arguments);
                                    });
  elect->add_option("NAME", arguments->name, "the election")->option_text(" ")->required();
  CLI::Option* value = elect
                           ->add_option_function<std::string>(
                               "VALUE", [arguments](const std::string& text) { arguments->value = text; },
                               "what observers see while this process leads")
                           ->option_text(" ");
  elect->add_flag("--observe", arguments->observe, "print the leader, then each new one")->excludes(value);
  add_hold_options(program, elect, *arguments);
}

}  // namespace aspen::tools
