// The functions of aspen_sim.h, and the C API's way to the current run (capi/process/simulated.h).
#include <fstream>
#include <thread>

#include "capi/include/aspen_sim.h"
#include "capi/op.h"
#include "capi/options.h"
#include "capi/process/simulated.h"
#include "capi/simulation/backups.h"
#include "capi/simulation/run.h"

struct aspen_sim {
  aspen::simulation::RunOptions options;
  std::optional<aspen::simulation::Search> search;  // none after a refusal
  std::string refusal;
  std::shared_ptr<aspen::simulation::Run> run;  // the latest
  bool running = false;
  bool current = false;  // the process's nodes are in its run, which refuses them once it has ended
  std::vector<std::thread> programs;  // guarded by the run's mutex
};

namespace aspen::simulation {
namespace {

constexpr DurationNs kSettlePeriod = 100 * kMillisecond;
constexpr DurationNs kStartPeriod = 5 * kMillisecond;

thread_local std::string last_message;
// The host of this thread's nodes. It holds only in the run that it was set in.
thread_local std::pair<std::weak_ptr<Run>, uint32_t> entered;

uint32_t host_in(const std::shared_ptr<Run>& run) {
  return entered.first.lock() == run ? entered.second : 0;
}

class Current final : public capi::Simulated {
 public:
  static Current& instance() {
    static Current& current = *new Current;  // outlives every thread that may still use it at exit
    return current;
  }

  Result<std::shared_ptr<Run>> begin(const RunOptions& options, const Trial& trial) {
    if (node::EngineThread::running > 0) {
      return fail(Code::IN_USE, "{} real nodes are open in this process; close them before a simulation",
                  node::EngineThread::running.load());
    }
    if (taken_.exchange(true))
      return fail(Code::IN_USE, "another simulation is running in this process; run them one at a time");
    auto made = std::make_shared<Run>(options, trial);
    const std::lock_guard lock(mutex_);
    run_ = made;
    node::EngineThread::stand_in = [](node::NodeOptions given) {
      const std::shared_ptr<Run> run = instance().run();
      return HostedNode::make(run, host_in(run), std::move(given));
    };
    capi::simulated = this;
    return made;
  }
  // The run stays, for threads that are about to use it.
  void end() {
    capi::simulated = nullptr;
    node::EngineThread::stand_in = nullptr;
    taken_ = false;
  }

  TimeNs now() override { return run()->now(); }
  WallNs wall_now() override { return run()->epoch() + now(); }
  void random(void* out, size_t size) override { rt::system_env().random(out, size); }
  bool wait(const std::atomic<bool>& flag, int64_t timeout_ns) override {
    return run()->wait([&flag] { return flag.load(); }, timeout_ns);
  }
  const char* release() override {
    const Defaults defaults = run()->options().defaults;
    return defaults == Defaults() ? "" : defaults.release();
  }
  void completed() override { run()->completed(); }
  void opened(const void* handle, const capi::NodeHandle& node, const char* kind) override {
    run()->leaks.opened(handle, node.facts.id, kind);
  }
  void closed(const void* handle) override { run()->leaks.closed(handle); }
  Result<node::VerifyReport> verify(const std::string& path) override { return verify_backup(*run(), path); }
  void will_read(BytesView start, std::optional<BytesView> end) override {
    Intent::announce_keys(start, end);
  }
  void will_write(const kv::Transaction& transaction) override { Intent::announce(transaction); }
  void will_only_read() override { Intent::announce_read_only(); }

 private:
  std::shared_ptr<Run> run() {
    const std::lock_guard lock(mutex_);
    return run_;
  }

  std::atomic<bool> taken_ = false;
  std::mutex mutex_;
  std::shared_ptr<Run> run_;
};

int32_t status_of(const Result<>& result) {
  if (result) return ASPEN_OK;
  last_message = result.error().message;
  return static_cast<int32_t>(result.error().code);
}

// Calls `use(run)` under its lock, unless it has stopped.
template <typename Use>
int32_t with_run(aspen_sim_t* sim, Use use) {
  if (sim == nullptr || sim->run == nullptr)
    return status_of(fail(Code::INVALID_ARGUMENT, "no run has begun; call aspen_sim_next first"));
  const std::lock_guard lock(sim->run->mutex);
  if (sim->run->stopped()) return status_of(fail(Code::SHUTDOWN, "this run of the simulation has ended"));
  if constexpr (std::is_void_v<decltype(use(*sim->run))>) {
    use(*sim->run);
    return ASPEN_OK;
  } else {
    return status_of(use(*sim->run));
  }
}

std::string first_given(std::initializer_list<const char*> texts) {
  for (const char* text : texts) {
    if (text != nullptr && *text != '\0') return text;
  }
  return {};
}

std::string own_command_line() {
  std::string command = "ASPEN_SIM_SEEDS={seeds}";
  std::ifstream words("/proc/self/cmdline");
  for (std::string word; std::getline(words, word, '\0');) {
    command += " '";
    for (const char c : word) command += c == '\'' ? "'\\''" : std::string(1, c);
    command += '\'';
  }
  return command;
}

Result<> configure(aspen_sim& sim, const aspen_sim_options_t* options) {
  aspen_sim_options_t in;
  if (!capi::read_options(options, &in, offsetof(aspen_sim_options_t, defaults)))
    return fail(Code::INVALID_ARGUMENT, "the options' struct_size is unknown; use aspen_sim_options_init");
  if (in.members > kMembersMax)
    return fail(Code::INVALID_ARGUMENT, "members is {}; 1 to {}", in.members, kMembersMax);
  if (in.busy_ns_max < 0) return fail(Code::INVALID_ARGUMENT, "the limit of busy time is negative");
  ASPEN_TRY(sim.options.defaults, Defaults::of_program(in.defaults));
  sim.options.scheduled = in.scheduled != 0;
  sim.options.unordered = in.unordered != 0;
  if (in.members > 0) sim.options.members = in.members;
  if (in.busy_ns_max > 0) sim.options.busy_max = in.busy_ns_max;
  ASPEN_TRY(sim.search,
            Search::make({first_given({in.name, "test"}),
                          first_given({getenv("ASPEN_SIM_SEEDS"), in.seeds, "1..10"}),
                          in.command != nullptr ? in.command : own_command_line(),
                          first_given({in.timelines, getenv("ASPEN_SIM_TIMELINES"), "aspen-timelines"}),
                          in.unordered != 0}));
  return {};
}

aspen_node_t* connect(const Run& run) {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_CLIENT;
  options.ticket = run.ticket().c_str();
  aspen_op_t* op = nullptr;
  aspen_node_open(&options, nullptr, 0, &op);
  aspen_op_wait(op, -1);
  aspen_node_t* node = aspen_op_take_node(op);
  aspen_op_free(op);
  return node;
}

// The thread of a program. After the program has returned, its node serves on until the host crashes.
void run_program(const std::shared_ptr<Run>& run, uint32_t index,
                 const std::function<void(aspen_node_t*)>& program, std::atomic<bool>& connected) {
  entered = {run, index};
  uint64_t start = 0;
  const auto is_up = [&] { return start = run->hosts()[index].starts, !run->hosts()[index].down; };
  const auto has_crashed = [&] { return run->hosts()[index].down || run->hosts()[index].starts != start; };
  while (run->wait(is_up, -1)) {
    aspen_node_t* node = connect(*run);
    if (node == nullptr) {
      (void)run->wait(has_crashed, kSecond);
      continue;
    }
    connected = true;
    program(node);
    (void)run->wait(has_crashed, -1);
    aspen_node_free(node);
  }
}

}  // namespace
}  // namespace aspen::simulation

namespace simulation = aspen::simulation;
using aspen::Result;
using simulation::Run;
using simulation::with_run;

void aspen_sim_options_init(aspen_sim_options_t* options, size_t struct_size) {
  aspen::capi::init_options(options, struct_size);
}

int32_t aspen_sim_new(const aspen_sim_options_t* options, aspen_sim_t** sim) {
  if (sim == nullptr) return ASPEN_INVALID_ARGUMENT;
  *sim = new aspen_sim;
  const Result<> configured = simulation::configure(**sim, options);
  if (!configured) (*sim)->refusal = configured.error().message + "\n";
  return simulation::status_of(configured);
}

void aspen_sim_free(aspen_sim_t* sim) {
  if (sim == nullptr) return;
  sim->search.reset();
  aspen_sim_fail(sim, "it was freed during a run");
  (void)aspen_sim_next(sim);
  delete sim;
}

uint8_t aspen_sim_next(aspen_sim_t* sim) {
  aspen_sim_end(sim);
  if (sim != nullptr && std::exchange(sim->current, false)) {
    const std::lock_guard lock(sim->run->mutex);
    simulation::Outcome outcome = sim->run->end();
    simulation::Current::instance().end();
    if (sim->search) sim->search->record(std::move(outcome));
  }
  if (sim == nullptr || !sim->search || !sim->search->trial()) return 0;
  auto run = simulation::Current::instance().begin(sim->options, *sim->search->trial());
  if (!run) {
    sim->refusal = run.error().message + "\n";
    sim->search.reset();
    return 0;
  }
  sim->run = *std::move(run);
  sim->running = sim->current = true;
  return 1;
}

void aspen_sim_end(aspen_sim_t* sim) {
  if (sim == nullptr || !std::exchange(sim->running, false)) return;
  while (aspen_sim_settle(sim) == 0) aspen_sim_sleep(sim, simulation::kSettlePeriod);
  std::unique_lock lock(sim->run->mutex);
  sim->run->stop_all("the simulation has ended");
  std::vector<std::thread> programs = std::exchange(sim->programs, {});
  lock.unlock();
  for (std::thread& program : programs) program.join();
}

void aspen_sim_fail(aspen_sim_t* sim, const char* reason) {
  if (sim == nullptr || !sim->run) return;
  const std::lock_guard lock(sim->run->mutex);
  sim->run->fail(reason != nullptr ? reason : "");
}

const char* aspen_sim_report(const aspen_sim_t* sim) {
  if (sim == nullptr) return "";
  return sim->search ? sim->search->report().c_str() : sim->refusal.c_str();
}

const char* aspen_sim_summary(const aspen_sim_t* sim) {
  return sim != nullptr && sim->search ? sim->search->summary().c_str() : "";
}

const char* aspen_sim_message() {
  return simulation::last_message.c_str();
}

uint64_t aspen_sim_seed(const aspen_sim_t* sim) {
  return sim != nullptr && sim->run ? sim->run->seed() : 0;
}

const char* aspen_sim_ticket(const aspen_sim_t* sim) {
  return sim != nullptr && sim->run ? sim->run->ticket().c_str() : "";
}

const char* aspen_sim_trace(aspen_sim_t* sim) {
  if (sim == nullptr || !sim->run) return "";
  thread_local std::string trace;
  const std::lock_guard lock(sim->run->mutex);
  trace = sim->run->trace();
  return trace.c_str();
}

int64_t aspen_sim_now(const aspen_sim_t* sim) {
  return sim != nullptr && sim->run ? sim->run->now() : 0;
}

int64_t aspen_sim_epoch(const aspen_sim_t* sim) {
  return sim != nullptr && sim->run ? sim->run->epoch() : 0;
}

uint64_t aspen_sim_random(aspen_sim_t* sim) {
  if (sim == nullptr || !sim->run) return 0;
  const std::lock_guard lock(sim->run->mutex);
  return sim->run->random.next();
}

void aspen_sim_note(aspen_sim_t* sim, const char* text) {
  with_run(sim,
           [&](Run& run) { run.note(simulation::host_in(sim->run), "note", text != nullptr ? text : ""); });
}

int32_t aspen_sim_sleep(aspen_sim_t* sim, int64_t duration_ns) {
  if (sim != nullptr && sim->run)
    (void)sim->run->wait([] { return false; }, std::max<int64_t>(duration_ns, 0));
  return with_run(sim, [](Run&) {});
}

int32_t aspen_sim_start(aspen_sim_t* sim, const char* name, aspen_sim_program_fn program, void* context,
                        uint32_t* host) {
  if (program == nullptr)
    return simulation::status_of(aspen::fail(aspen::Code::INVALID_ARGUMENT, "the program is NULL"));
  uint32_t index = 0;
  if (const int32_t status = aspen_sim_add_host(sim, name, &index); status != ASPEN_OK) return status;
  if (host != nullptr) *host = index;
  const auto connected = std::make_shared<std::atomic<bool>>(false);
  const int32_t status = with_run(sim, [&](Run&) -> Result<> {
    try {
      sim->programs.emplace_back([run = sim->run, index, program, context, connected] {
        simulation::run_program(run, index, [&](aspen_node_t* node) { program(node, context); }, *connected);
      });
    } catch (const std::system_error& error) {
      return aspen::fail(aspen::Code::IO, "the process is out of threads: {}", error.what());
    }
    return {};
  });
  if (status != ASPEN_OK) return status;
  const int64_t end = aspen_sim_now(sim) + simulation::kStartTimeMax;
  while (aspen_sim_sleep(sim, simulation::kStartPeriod) == ASPEN_OK && aspen_sim_now(sim) < end) {
    if (*connected && aspen_sim_host_busy(sim, index) == 0) break;
  }
  return ASPEN_OK;
}

uint32_t aspen_sim_leader(aspen_sim_t* sim) {
  uint32_t leader = 0;
  with_run(sim, [&](Run& run) { leader = run.leader(); });
  return leader;
}

int32_t aspen_sim_inject(aspen_sim_t* sim, int32_t action, uint32_t host, uint32_t other,
                         int64_t duration_ns) {
  return with_run(sim, [&](Run& run) { return run.faults.inject(action, host, other, duration_ns); });
}

int32_t aspen_sim_faults(aspen_sim_t* sim, const char* kinds) {
  return with_run(sim, [&](Run& run) { return run.faults.set_random(kinds != nullptr ? kinds : ""); });
}

int32_t aspen_sim_add_host(aspen_sim_t* sim, const char* name, uint32_t* host) {
  return with_run(sim, [&](Run& run) -> Result<> {
    ASPEN_TRY(const uint32_t index, run.add_host(name != nullptr ? name : ""));
    run.gate.pace.starting(index);
    if (host != nullptr) *host = index;
    return {};
  });
}

void aspen_sim_enter(aspen_sim_t* sim, uint32_t host) {
  with_run(sim, [&](Run& run) {
    if (host < run.hosts().size() && !run.is_member(host)) simulation::entered = {sim->run, host};
  });
}

void aspen_sim_adopt(aspen_sim_t* sim, const char* node_id) {
  with_run(sim, [&](Run& run) {
    for (simulation::HostedNode* node : run.nodes()) {
      if (node_id != nullptr && node->id() == node_id) node->adopted = true;
    }
  });
}

int64_t aspen_sim_host_state(aspen_sim_t* sim, uint32_t host) {
  int64_t state = 0;
  with_run(sim, [&](Run& run) {
    if (host >= run.hosts().size() || run.hosts()[host].down) return;
    state = static_cast<int64_t>(run.hosts()[host].starts) * (run.hosts()[host].paused ? -1 : 1);
  });
  return state;
}

uint8_t aspen_sim_host_busy(aspen_sim_t* sim, uint32_t host) {
  bool busy = false;
  with_run(sim, [&](Run& run) {
    run.take_inputs();
    for (const simulation::HostedNode* node : run.nodes())
      busy = busy || (node->host() == host && !node->calls().empty());
    if (!busy) run.gate.pace.started(host);
  });
  return busy ? 1 : 0;
}

uint8_t aspen_sim_reorder(aspen_sim_t* sim, uint32_t number, const char* text) {
  bool admitted = false;
  with_run(sim, [&](Run& run) {
    admitted = text != nullptr && run.faults.admit(number);
    if (admitted)
      run.note(simulation::host_in(sim->run), "order", fmt::format("{} (fault {})", text, number));
  });
  return admitted ? 1 : 0;
}

int32_t aspen_sim_advance(aspen_sim_t* sim, int64_t until_ns) {
  if (sim != nullptr && sim->run) {
    const std::lock_guard lock(sim->run->mutex);
    sim->run->advance(until_ns < 0 ? aspen::kNever : until_ns);
  }
  return with_run(sim, [](Run&) {});
}

int64_t aspen_sim_skip(aspen_sim_t* sim, int64_t duration_ns) {
  int64_t left = 0;
  with_run(sim, [&](Run& run) { left = run.skip(duration_ns); });
  return left;
}

uint8_t aspen_sim_settle(aspen_sim_t* sim) {
  bool settled = true;
  with_run(sim, [&](Run& run) {
    run.gate.open();
    settled = run.leaks.settle();
  });
  return settled ? 1 : 0;
}
