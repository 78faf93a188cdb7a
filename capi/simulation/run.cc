#include "capi/simulation/run.h"

#include <fmt/ranges.h>
#include <unistd.h>

#include "capi/simulation/backups.h"
#include "core/base/printable.h"
#include "core/lab/oracles/kernel_oracles.h"
#include "core/modules/jobs/pause_observer.h"

namespace aspen::simulation {
namespace {

constexpr DurationNs kFormTimeMax = 120 * kSecond;
constexpr DurationNs kSupervisePeriod = 100 * kMillisecond;
constexpr uint64_t kRepairRounds = 10;
constexpr size_t kSegmentBytes = 128U << 10;  // of the journal, which makes each one whole, in memory
constexpr uint64_t kDiskBytes = 1U << 30;

bool is_off(const lab::Machine& machine) {
  return machine.state() == lab::Machine::State::off;
}

// One that other nodes can know beforehand, as those that share a secret do.
bool is_fixed_address(std::string_view listen) {
  return !listen.empty() && !listen.ends_with(":0") && !listen.starts_with("0.0.0.0:") &&
         !listen.starts_with("[::]:");
}

}  // namespace

Run::Run(const RunOptions& options, const Trial& trial)
    : random(lab::Random(trial.seed).fork("program")),
      faults(*this, trial.faults, trial.varies && !trial.plan),
      gate(*this, trial.plan),
      options_(options),
      seed_(trial.seed),
      world_(std::in_place, lab::WorldOptions{.seed = trial.seed}) {
  faults.calm_network();
  jobs::pause_observer = [this](const std::string& message) { at(now_, [this, message] { stop(message); }); };
  (void)add_host("test");
  form();
  formed_ = world_->now();
  if (!stopped_) supervise(1);
}

void Run::form() {
  for (uint32_t host = 1; host <= options_.members; ++host) {
    (void)add_host(fmt::format("member-{}", host));
    lab::Machine& machine = *add_slot(host, "", "").machine;
    start_member(host);
    const auto votes = [&] { return machine.engine() != nullptr && machine.replica()->group().is_voter(); };
    if (!world_->run_until(votes, kFormTimeMax)) return stop("the simulated cluster did not form");
    ticket_ = hosts_[1].slots[0].machine->engine()->ticket(node::TicketOptions{}).value_or("");
  }
  epoch_ = hosts_[1].slots[0].machine->host()->env().wall_now();
}

Result<uint32_t> Run::add_host(const std::string& name) {
  if (name.empty() || name.size() > kHostNameBytesMax)
    return aspen::fail(Code::INVALID_ARGUMENT, "a host's name is {} bytes; 1 to {}", name.size(),
                       kHostNameBytesMax);
  if (hosts_.size() == kHostsMax)
    return aspen::fail(Code::LIMIT_EXCEEDED, "a simulation has at most {} hosts", kHostsMax);
  hosts_.push_back({printable_message(name)});
  timeline_.hosts.push_back(hosts_.back().name);
  return static_cast<uint32_t>(hosts_.size() - 1);
}

Host::Slot& Run::add_slot(uint32_t host, std::string dir, std::string listen) {
  std::vector<Host::Slot>& slots = hosts_[host].slots;
  // Of the loopback network, so that a ticket that escapes its run leads nowhere.
  const std::string address =
      listen.empty() ? fmt::format("127.1.{}.{}:7000", host, slots.size() + 1) : listen;
  auto machine = std::make_unique<lab::Machine>(*world_, host * 1000 + slots.size() + 1, address);
  machine->disk().capacity = kDiskBytes;
  Host::Slot& slot = slots.emplace_back(std::move(dir), std::move(listen), std::move(machine));
  faults.apply_cuts();
  faults.apply_disk(host);
  return slot;
}

void Run::start(uint32_t host, lab::Machine& machine, node::NodeOptions options) {
  if (options.mode != node::Mode::embedded) options.listen = machine.address();
  options.advertise.clear();
  options.network = {};
  options.journal_segment_bytes = kSegmentBytes;
  options.hardware = R"({"cpus":4,"memory_gib":16.0,"os":"linux","arch":"x86_64"})";
  options.process = {hosts_[host].name, "simulation", static_cast<uint32_t>(hosts_[host].starts)};
  machine.start(std::move(options));
  // They judge the engine, and would blame it for a program's slow handler.
  if (auto* oracles = dynamic_cast<lab::KernelOracles*>(machine.host()->executor().observer)) oracles->stop();
  machine.host()->jump_wall(skipped_);
  if (hosts_[host].paused) machine.pause();
}

void Run::start_member(uint32_t host) {
  start(host, *hosts_[host].slots[0].machine,
        {.mode = ticket_.empty() ? node::Mode::found : node::Mode::join,
         .ticket = ticket_,
         .defaults = options_.defaults});
}

Result<lab::Machine*> Run::place(const std::shared_ptr<HostedNode>& node) {
  if (stopped_) return aspen::fail(Code::SHUTDOWN, "the simulation has ended");
  Host& host = hosts_[node->host()];
  if (host.down) return aspen::fail(Code::SHUTDOWN, "the host {} has crashed", host.name);
  const node::NodeOptions& options = node->options();
  const std::string listen = is_fixed_address(options.listen) ? options.listen : "";
  const auto found = std::ranges::find_if(host.slots, [&](const Host::Slot& slot) {
    return slot.dir == options.dir && (!slot.dir.empty() || (slot.listen == listen && is_off(*slot.machine)));
  });
  if (found != host.slots.end() && !is_off(*found->machine))
    return aspen::fail(Code::IN_USE, "{} is in use by another node", options.dir);
  if (found == host.slots.end() && host.slots.size() == kHostMachinesMax) {
    return aspen::fail(Code::LIMIT_EXCEEDED,
                       "a simulated host has at most {} open nodes and data directories", kHostMachinesMax);
  }
  Host::Slot& slot = found != host.slots.end() ? *found : add_slot(node->host(), options.dir, listen);
  slot.node = node;
  if (!options.restore_from.empty())
    ASPEN_CHECK(bring_backup(*this, options.restore_from, slot.machine->disk()));
  start(node->host(), *slot.machine, options);
  return slot.machine.get();
}

std::vector<HostedNode*> Run::nodes() {
  std::vector<HostedNode*> open;
  for (const Host& host : hosts_) {
    for (const Host::Slot& slot : host.slots) {
      if (slot.node != nullptr && !slot.node->closed()) open.push_back(slot.node.get());
    }
  }
  return open;
}

uint32_t Run::leader() {
  uint32_t found = 0;
  raft::Term term = 0;
  for (uint32_t host = 1; host <= options_.members && !stopped_; ++host) {
    lab::Machine& machine = *hosts_[host].slots[0].machine;
    if (machine.engine() == nullptr) continue;
    const raft::Core& core = machine.replica()->driver().core();
    if (core.role() == raft::Role::leader && core.term() > term)
      std::tie(found, term) = std::pair(host, core.term());
  }
  return found;
}

void Run::crash(uint32_t host, const std::string& why) {
  take_inputs();
  hosts_[host].down = true;
  hosts_[host].paused = false;
  for (const Host::Slot& slot : hosts_[host].slots) {
    if (slot.node != nullptr) slot.node->kill(why);
    if (!is_off(*slot.machine)) slot.machine->crash(lab::DiskCrash::power_cut);
  }
  handed_ = true;
}

void Run::restart(uint32_t host) {
  take_inputs();
  hosts_[host].down = false;
  ++hosts_[host].starts;
  if (is_member(host)) start_member(host);
  handed_ = true;
}

// As a service manager would, it restarts members that their disk has stopped.
void Run::supervise(uint64_t round) {
  if (const uint32_t leading = leader(); leading != 0 && leading != std::exchange(leader_, leading))
    note(leading, "cluster", "leads the store");
  for (HostedNode* node : nodes()) node->enforce_deadlines();
  for (uint32_t host = 1; host <= options_.members && round % kRepairRounds == 0; ++host) {
    lab::Machine& machine = *hosts_[host].slots[0].machine;
    if (hosts_[host].down || hosts_[host].paused || hosts_[host].disk_full) continue;
    if (machine.replica() != nullptr && machine.replica()->driver().failure())
      machine.crash(lab::DiskCrash::process_kill);
    if (is_off(machine)) start_member(host);
  }
  world_->events().after(kSupervisePeriod, [this, round] { supervise(round + 1); });
}

void Run::post(std::move_only_function<void()> work, bool waits) {
  const std::lock_guard lock(inbox_mutex_);
  inbox_.push_back({std::move(work), options_.scheduled ? 0 : gettid(), waits});
  has_input_ = true;
}

void Run::take_inputs() {
  while (has_input_) {
    std::unique_lock lock(inbox_mutex_);
    std::vector<Input> inputs = std::exchange(inbox_, {});
    has_input_ = false;
    lock.unlock();
    idle_.disturb();
    // A thread that hands work to another and then asks for more races with it. Its request goes first.
    std::set<int> busy;
    std::multimap<int, Input*> first;
    for (Input& input : inputs) {
      if (!input.waits) busy.insert(input.thread);
      if (!busy.contains(input.thread)) first.emplace(input.thread, &input);
    }
    for (const auto& [thread, input] : first) std::exchange(input->work, nullptr)();
    for (Input& input : inputs) {
      if (input.work) std::exchange(input.work, nullptr)();
    }
  }
}

void Run::advance(TimeNs until) {
  for (handed_ = false;;) {
    take_inputs();
    if (stopped_) return;
    faults.spring_traps();
    if (handed_) return;
    if (gate.release_due(until)) continue;
    if (!agenda_.empty() && agenda_.begin()->first <= now_) {
      agenda_.extract(agenda_.begin()).mapped()();
      continue;
    }
    if (now_ >= until) return;
    const TimeNs end = agenda_.empty() ? until : std::min(until, agenda_.begin()->first);
    if (const DurationNs idle = idle_.length(); idle > 0) {
      if (idle > kRunTimeMax && end > kRunTimeMax)
        return stop("the test is stuck: it waits for something that will never happen" + describe_calls());
      (void)skip(end - now_);
      continue;
    }
    (void)world_->events().run_next(std::min(end, kRunTimeMax) - skipped_ + formed_);
    read_clock();
    if (now_ - skipped_ + idle_.cost() <= options_.busy_max && now_ < kRunTimeMax) continue;
    return stop(fmt::format("the test has not ended after {} of busy virtual time; is it stuck?{}",
                            duration_text(options_.busy_max), describe_calls()));
  }
}

DurationNs Run::skip(DurationNs most) {
  if (stopped_) return 0;
  const TimeNs next = agenda_.empty() ? kRunTimeMax : std::min(agenda_.begin()->first, kRunTimeMax);
  const DurationNs idle = std::max<DurationNs>(std::min(idle_.length(), next - now_), 0);
  if (most <= 0 || idle == 0) return idle;
  const DurationNs length = idle_.skip(std::min(most, idle));
  skipped_ += length;
  read_clock();
  if (now_ >= kRunTimeMax || idle_.cost() > options_.busy_max)
    stop("the test is stuck: only timers have fired for too long" + describe_calls());
  return idle - length;
}

std::string Run::describe_calls() {
  std::string text;
  for (const HostedNode* node : nodes()) {
    const std::vector<std::string_view> calls = node->calls();
    const std::set<std::string_view> names(calls.begin(), calls.end());
    if (!names.empty())
      text += fmt::format("\n  {} waits in {}", hosts_[node->host()].name, fmt::join(names, ", "));
  }
  return text;
}

bool Run::wait(const std::function<bool()>& ready, DurationNs timeout) {
  if (timeout == 0) return ready();
  std::unique_lock lock(mutex);
  return waiters_.wait(lock, ready, timeout < 0 || timeout > kRunTimeMax ? kNever : now_ + timeout);
}

void Run::await_close(HostedNode& node) {
  // A binding's other tasks could not run meanwhile, so there the node ends as its process would.
  if (!options_.scheduled) (void)wait([&node] { return node.closed(); }, -1);
  const std::lock_guard lock(mutex);
  if (node.closed() && !stopped_) return;
  take_inputs();
  node.kill("the node was dropped");
}

void Run::note(uint32_t host, std::string_view kind, std::string_view text, DurationNs lasted) {
  if (stopped_) return;
  std::string shown = printable_message(text.substr(0, kNoteBytesMax));
  world_->trace().add(now_, host, kind, shown);
  timeline_.add({now_, host, kind, std::move(shown), lasted});
  if (kind != "note" && kind != "order") idle_.disturb(host, kind, text);
}

void Run::called(uint32_t host, const char* name, const Result<>& outcome, TimeNs began) {
  if (world_) read_clock();
  note(host, outcome ? "call" : "error",
       outcome ? name : fmt::format("{}: {}", name, outcome.error().to_string()), now_ - began);
  faults.count_call(host);
}

void Run::fail(std::string_view reason) {
  if (failed() || !world_) return;
  failure_ =
      reason.empty() ? "the test failed" : printable_message(reason.substr(0, kFailureBytesMax), "\n\t");
  timeline_.add({now_, 0, "failure", failure_.substr(0, failure_.find('\n'))});
}

void Run::stop(std::string_view reason) {
  fail(reason);
  stop_all("the simulation has stopped: " + failure_.substr(0, failure_.find('\n')));
}

void Run::stop_all(const std::string& why) {
  if (stopped_) return;
  trace_ = trace();
  stopped_ = true;
  for (uint32_t host = 0; host < hosts_.size(); ++host) crash(host, why);
  take_inputs();
  waiters_.release_all();
}

std::string Run::trace() {
  return stopped_ ? trace_ : lab::to_hex(world_->trace().hash());
}

Outcome Run::end() {
  take_inputs();
  for (Host& host : hosts_) host.slots.clear();
  agenda_.clear();
  jobs::pause_observer = nullptr;
  world_->events().clear();
  world_.reset();
  Idle::end();
  return {failure_,
          trace_,
          faults.injected(),
          now_ - skipped_,
          std::move(timeline_),
          gate.steps(),
          faults.were_refused()};
}

}  // namespace aspen::simulation
