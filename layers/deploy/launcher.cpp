#include "layers/deploy/launcher.hpp"

#include <unistd.h>

#include "layers/support/basics.hpp"
#include "layers/support/defaults.hpp"
#include "layers/support/store_names.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

using namespace std::chrono_literals;

constexpr Milliseconds kIdlePause = 500ms, kActivePause = 100ms, kOperationTime = 5s, kLeaseTime = 10s;
constexpr Milliseconds kConnectPause = 1s;
constexpr Milliseconds kCheckPeriod = 2s, kCheckTime = 10s, kRetryPauseMax = 5min;
constexpr const char* kSuperseded = "was overtaken by a newer rollout";

std::string default_name(const std::string& instance) {
  std::array<char, 256> machine{};
  gethostname(machine.data(), machine.size() - 1);
  std::string name = std::string(machine.data()).substr(0, 50);
  std::erase_if(name, [](char c) { return c != '-' && std::isalnum(c & 0xFF) == 0; });
  return (name.empty() || name[0] == '-' ? "host" : name) + "-" + instance.substr(0, 4);
}

std::string seconds_text(Milliseconds time) {
  return time % 1s == 0s ? std::to_string(time / 1s) + " s" : std::to_string(time.count()) + " ms";
}

std::string identity_of(const Rollout& rollout) {
  return rollout.token + "/" + std::to_string(rollout.id);
}

// A rollout that has ended is the one with which the host catches up.
void note_switch(Memory& memory, const Rollout& rollout, Phase phase) {
  memory.token = rollout.active() ? rollout.token : identity_of(rollout);
  memory.rollout = rollout.active() ? rollout.id : 0;
  memory.started_ms = rollout.started_ms;
  memory.limits = rollout.limits;
  memory.phase = phase;
}

}  // namespace

Launcher::Launcher(LaunchOptions options, const aspen::PluginCommand& command, std::stop_token stop)
    : options_(std::move(options)),
      command_(command),
      stop_(std::move(stop)),
      state_(options_.state, options_.target, options_.target == kMembers ? "" : layers::store_of_command()) {
  // A refusal would keep the member down.
  if (memory().store != layers::store_of_command())
    log_line("the members' rollouts are in the default store; --store and ASPEN_STORE do not apply");
  if (options_.target == kMembers) member_.emplace(options_.command, state_);
  host_.can_restart = true;
  host_.instance = memory().instance;
  host_.name = options_.name.empty() ? default_name(host_.instance) : options_.name;
}

void Launcher::run() {
  Program::end_orphan(state_.path() / "process", tree_options(), Milliseconds(memory().limits.grace_ms));
  if (memory().phase != Phase::kReturning) start_program();
  try {
    for (std::string logged;;) {
      follow_ticket();
      bool active = false;
      const std::string error = attempt([&] { active = step(); });
      if (!error.empty() && error != logged) log_line(error);
      logged = error;
      // A member that has never been ready has wrong settings, and nobody could see it in the cluster.
      if (member_ && memory().node_id.empty() && program_ && program_->status().exits > 0)
        throw aspen::Error(aspen::Code::kUnavailable, "the member did not start");
      if (!target_ && !member_) pause(kConnectPause);
      pause(active || !target_ ? kActivePause : kIdlePause);
    }
  } catch (const Stopped&) {
    if (lease_ != 0) static_cast<void>(target().node().lease_revoke(lease_, {.timeout = 1s}).result());
    stop_program();
    if (!stop_.stop_requested() && access_) access_->get();
  }
}

void Launcher::pause(Milliseconds time) const {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop_, time, [] { return false; });
  if (stop_.stop_requested() || (!member_ && lost_access(aspen::Code::kPermissionDenied))) throw Stopped();
}

std::string Launcher::attempt(const std::function<void()>& action) {
  try {
    action();
    return "";
  } catch (const std::exception& error) {
    return error.what();
  }
}

const Target& Launcher::target() {
  if (target_) return *target_;
  const aspen::Node node = member_ ? aspen::connect(member_->ticket(), {.open_timeout = kOperationTime}).get()
                                   : command_.connect();
  access_.emplace(node.wait_revoked({.timeout = aspen::kForever}));
  node.plugin_load("deploy", {.timeout = kOperationTime, .settings = command_.settings}).get();
  return target_.emplace(node, options_.prefix, options_.target, kOperationTime);
}

bool Launcher::lost_access(aspen::Code code) const {
  if (!access_ || !access_->done()) return false;
  const auto result = access_->result();
  return !result && result.error().code == code;
}

// The command replaces its client when the ticket's file has changed, and frees the earlier one.
void Launcher::follow_ticket() {
  if (!member_ && layers::has_default("expired_launcher", "exit")) return;  // the command ends the launcher
  if (lost_access(aspen::Code::kGrantExpired)) {
    log_line(
        "the ticket has expired; the program keeps running, but this host takes no rollouts until it has a "
        "new ticket" +
        (member_ ? "" : layers::release_hint("stopped the program and exited")));
    access_.reset();
    return disconnect();
  }
  if (member_ || !target_) return;
  const aspen_node_t* client = nullptr;
  attempt([&] { client = command_.connect().handle(); });
  if (client == target_->node().handle()) return;
  if (client != nullptr) log_line("using the new ticket");
  disconnect();
}

void Launcher::disconnect() {
  lease_ = 0;
  keeping_lease_.reset();
  target_.reset();
}

layers::ProcessTree::Options Launcher::tree_options() const {
  return {.memory_bytes = options_.memory_bytes,
          .mark = "DEPLOY_LAUNCHER=" + memory().instance + state_.path().string()};
}

void Launcher::start_program() {
  if (program_ || memory().running.empty()) return;
  layers::Spawn spawn =
      member_ ? member_->spawn() : layers::Spawn{options_.command, state_.folder_of(memory().running)};
  spawn.environment["DEPLOY_RELEASE"] = memory().running;
  spawn.environment["DEPLOY_HOST"] = host_.name;
  program_.emplace(spawn, state_.path() / "process", tree_options());
  if (memory().phase != Phase::kTrial && memory().phase != Phase::kReturning) program_->keep_running();
}

void Launcher::stop_program() {
  if (program_) program_->stop(Milliseconds(memory().limits.grace_ms));
  program_.reset();
}

void Launcher::observe() {
  const Program::Status status = program_ ? program_->status() : Program::Status();
  host_.problem = own_problem(status);
  host_.healthy = host_.problem.empty();
  host_.release = memory().running;
  host_.digest = status.pid != 0 ? memory().running : "";
  host_.pid = status.pid;
  host_.node_id = memory().node_id;
}

std::string Launcher::own_problem(const Program::Status& status) {
  if (memory().running.empty()) return "it has no release yet";
  if (status.pid == 0) return status.exits == 0 ? "it is not running" : "it " + status.last_exit;
  if (member_) {
    const Json ready = Json::parse(status.first_line, nullptr, false);
    if (!ready.contains("node_id")) return "the member is not ready";
    if (ready.at("node_id") == memory().node_id && !memory().way_back.rejoining) return "";
    state_.remember([&](Memory& next) {
      next.node_id = ready.at("node_id");
      next.way_back.rejoining = false;
    });
    return "";
  }
  if (options_.check.empty()) return "";
  if (host_.healthy && checked_pid_ == status.pid && memory().phase != Phase::kTrial &&
      Clock::now() < check_again_)
    return "";
  checked_pid_ = status.pid;
  check_again_ = Clock::now() + kCheckPeriod;
  const layers::Spawn check{
      .arguments = {"/bin/sh", "-c", options_.check},
      .directory = state_.folder_of(memory().running),
      .environment = {{"DEPLOY_RELEASE", memory().running}, {"DEPLOY_HOST", host_.name}},
      .errors = layers::kSameAsOutput,
      .own_group = true};
  layers::Finished done{.status = 1, .output = "it took more than 10 s, or printed more than 1 MiB"};
  attempt([&] {
    done = layers::run(check, {.timeout = kCheckTime, .stop = stop_, .output_bytes_max = 1 << 20});
  });
  pause(0ms);
  return done.status == 0 ? "" : "its check fails" + last_words(done.output);
}

void Launcher::report(const std::string& waiting_for) {
  const aspen::Node& node = target().node();
  if (!keeping_lease_ || keeping_lease_->done()) {
    reported_.clear();
    lease_ = node.lease_grant(kLeaseTime, {.timeout = kOperationTime}).get().id;
    keeping_lease_.emplace(node.lease_keep(lease_));
  }
  Host host = host_;
  if (!waiting_for.empty()) host.problem = waiting_for;
  if (waiting_for.empty() && !waiting_for_.empty()) host.problem += (host.healthy ? "" : "; ") + waiting_for_;
  if (host.problem.empty() && memory().phase == Phase::kStranded) host.problem = memory().stranding;
  const std::string text = layers::json_text(host);
  if (text == reported_ && Clock::now() < report_again_) return;
  reported_.clear();
  target().report(host, lease_);
  reported_ = text;
  report_again_ = Clock::now() + kLeaseTime;  // in case somebody deletes the key
}

// A member that is starting may vote already.
bool Launcher::is_down() const {
  return !host_.healthy && (!member_ || !program_ || program_->status().exits > 0);
}

std::string Launcher::cluster_problem() {
  const aspen::Health health = target().node().health_check({.timeout = kOperationTime}).get();
  if (health.state == aspen::HealthState::kHealthy) return "";
  return "the cluster is not healthy" + (health.problems.empty() ? "" : ": " + health.problems.front());
}

std::string Launcher::neighbour_problem(const Rollout& rollout, bool only_deployed) {
  const std::vector<Host> hosts = target().hosts();
  const auto counts = [&](const std::string& name) {
    const Step* step = rollout.step_of(name);
    return name != host_.name &&
           (!rollout.active() || (step != nullptr && (!only_deployed || step->state == Stage::kDeployed)));
  };
  for (const Step& other : rollout.steps) {
    if (rollout.active() && counts(other.host) && std::ranges::count(hosts, other.host, &Host::name) == 0)
      return "the launcher of " + other.host + " does not answer";
  }
  for (const Host& host : hosts) {
    if (counts(host.name) && !host.healthy && !host.release.empty())
      return host.name + " is down: " + layers::display(host.problem, 700) +
             "; repair it, or stop its launcher";
  }
  return "";
}

std::string Launcher::obstacle_to_stopping(const Rollout& rollout) {
  if (is_down()) return "";
  if (!member_) return neighbour_problem(rollout, false);
  const std::optional<std::string> needed = member_->obstacle_to_stopping(target().node());
  if (needed && rollout.state == State::kReverting) return *needed;  // another member may be down
  std::string problem = neighbour_problem(rollout, false);
  if (problem.empty()) problem = cluster_problem();
  return problem.empty() ? needed.value_or("") : problem;
}

bool Launcher::may_stop(const Rollout& rollout) {
  std::string problem = obstacle_to_stopping(rollout);
  if (problem.empty() && !memory().running.empty()) {
    has_turn_ = true;
    const std::string other = target().take_turn(host_.name, lease_);
    // Again, because the host that had the turn may have failed since.
    problem = other.empty() ? obstacle_to_stopping(rollout) : other + " is switching";
  }
  waiting_for_ = problem.empty() ? "" : "it cannot be stopped, because " + problem;
  report();
  return problem.empty();
}

bool Launcher::step() {
  if (memory().phase == Phase::kTrial) judge_trial();
  if (memory().phase == Phase::kReturning) go_back();
  start_program();
  observe();
  if (member_ && memory().node_id.empty()) return false;
  report();
  if (has_turn_) target().end_turn(host_.name);
  has_turn_ = false;
  std::optional<Rollout> rollout = target().newest();
  if (!rollout || rollout->active()) waiting_for_.clear();
  if (!rollout) return false;
  if (retry_.rollout != identity_of(*rollout)) retry_ = {.rollout = identity_of(*rollout)};
  target().enforce_deadline(*rollout);
  if (!rollout->active()) catch_up(*rollout);
  const Step* own = rollout->step_of(host_.name);
  const Step* turn = rollout->turn();
  if (own == nullptr || turn == nullptr) return rollout->active();
  // The others wait for a host that is down, so that goes first.
  const bool urgent = is_down() && !memory().running.empty() && !turn->busy();
  if (rollout->state == State::kPreparing && own->state == Stage::kWaiting) {
    const std::string refusal = prepare(rollout->release, rollout->limits);
    if (refusal.empty()) mark(*rollout, Stage::kPrepared);
    if (!refusal.empty()) abandon(*rollout, refusal);
  } else if (rollout->state == State::kRolling) {
    if (own == turn || (own->state == Stage::kPrepared && urgent)) roll_forward(*rollout);
  } else if (rollout->state == State::kReverting) {
    if (own == turn || (own->state == Stage::kDeployed && urgent)) roll_back(*rollout);
  }
  return true;
}

bool Launcher::mark(const Rollout& rollout, Stage stage) {
  report();
  return target().update(rollout,
                         [&](Rollout& stored) { return stored.mark(host_.name, stage, layers::unix_ms()); });
}

void Launcher::abandon(const Rollout& rollout, const std::string& why) {
  target().update(rollout, [&](Rollout& stored) {
    return stored.state == rollout.state && stored.abandon(host_.name, why, layers::unix_ms());
  });
}

std::string Launcher::prepare(const Release& release, const Limits& limits) {
  const layers::RunOptions bounded{.timeout = Milliseconds(limits.deadline_ms), .stop = stop_};
  const Clock::time_point give_up = Clock::now() + bounded.timeout;
  try {
    verify(release, options_.target);
    if (std::ranges::count(parse_keys(layers::read_file(options_.trust), options_.trust), release.key) == 0)
      return "it does not trust the key " + release.key + "; add that to " + options_.trust;
    const auto between_parts = [&] {
      pause(0ms);
      if (Clock::now() > give_up) throw std::runtime_error("the download did not end within the deadline");
    };
    report("it is fetching the release");
    state_.fetch(target().node(), release, between_parts, bounded);
    const std::string program = options_.command.empty() ? "" : options_.command[0];
    if (member_) {
      member_->check(release.digest, bounded);
    } else if (program.find('/') != std::string::npos &&
               layers::find_program(state_.folder_of(release.digest) / program).empty()) {
      return "the release has no program " + program;
    }
    return "";
  } catch (const aspen::Error& error) {
    pause(0ms);
    if (!error.retryable) return error.what();
    attempt([&] { report(error.what()); });
    throw;
  } catch (const std::exception& error) {
    return error.what();
  }
}

// It leaves the memory alone, which says how to go back from the last real switch.
void Launcher::restart_program(const Rollout& rollout, const Check& abort) {
  log_line("restarting the program");
  if (program_) program_->stop(Milliseconds(rollout.limits.grace_ms));
  program_.reset();
  start_program();
  const auto also = [this] { return member_ ? cluster_problem() : ""; };
  last_restart_ = {rollout.token, await_health(Milliseconds(rollout.limits.healthy_within_ms),
                                               Milliseconds(rollout.limits.stable_ms), also, abort)};
}

void Launcher::restart(const Rollout& rollout) {
  if (memory().running.empty()) return void(mark(rollout, Stage::kDeployed));
  if (last_restart_.token != rollout.token) {
    if (!may_stop(rollout) || !mark(rollout, Stage::kSwitching)) return;
    const auto called_off = [&] {
      const std::optional<Rollout> newest = target().newest();
      return newest && newest->token == rollout.token && newest->state == State::kRolling ? ""
                                                                                          : "was called off";
    };
    restart_program(rollout, called_off);
  }
  if (last_restart_.failure.empty()) return void(mark(rollout, Stage::kDeployed));
  abandon(rollout, "the restarted program " + last_restart_.failure);
}

void Launcher::roll_forward(const Rollout& rollout) {
  if (rollout.is_restart()) return restart(rollout);
  if (memory().token == rollout.token) {
    if (memory().phase != Phase::kSettled) return abandon(rollout, memory().cause);
    mark(rollout, Stage::kDeployed);
  } else if (memory().running == rollout.release.digest && host_.healthy) {
    mark(rollout, Stage::kDeployed);
  } else if (may_stop(rollout)) {
    // Again, because the row that says `prepared` is not signed.
    if (const std::string refusal = prepare(rollout.release, rollout.limits); !refusal.empty())
      return abandon(rollout, refusal);
    if (may_stop(rollout) && mark(rollout, Stage::kSwitching)) begin_trial(rollout.release, rollout);
  }
}

void Launcher::roll_back(const Rollout& rollout) {
  const bool tried = memory().token == rollout.token && memory().rollout == rollout.id;
  if (tried && memory().phase == Phase::kStranded) return abandon(rollout, memory().stranding);
  const bool has_it = memory().running == rollout.release.digest;
  std::string wanted = has_it ? memory().previous : memory().running;
  if (rollout.previous && (has_it || !member_)) wanted = rollout.previous.digest;
  const bool is_back = wanted == memory().running && (host_.healthy || memory().phase != Phase::kStranded);
  if (is_back || (tried && memory().phase == Phase::kReturned)) return void(mark(rollout, Stage::kReverted));
  if (!may_stop(rollout)) return;
  if ((wanted != memory().previous && wanted != memory().running) ||
      (wanted == rollout.previous.digest && is_lost(wanted))) {
    if (const std::string refusal = prepare(rollout.previous, rollout.limits); !refusal.empty())
      return abandon(rollout, refusal);
  }
  if (!may_stop(rollout) || !mark(rollout, Stage::kReverting)) return;
  const std::string left = memory().running;
  // A stranded host may still be starting the release that works.
  const bool may_undo =
      !member_ && left != wanted && !left.empty() && (host_.healthy || memory().phase == Phase::kStranded);
  begin_return(wanted, rollout);
  if (may_undo && memory().phase == Phase::kStranded && !memory().stranding.ends_with(kSuperseded))
    undo_return(left);
}

void Launcher::undo_return(const std::string& digest) {
  log_line("starting the release that ran before the revert");
  stop_program();
  state_.remember([&](Memory& next) { next.running = digest; });
  start_program();
  await_health(
      Milliseconds(memory().limits.deadline_ms), 0ms, [] { return ""; },
      [this] { return superseded() ? kSuperseded : ""; });
}

bool Launcher::is_lost(const std::string& digest) const {
  return !digest.empty() && !fs::exists(state_.folder_of(digest));
}

void Launcher::fetch_again(const Release& release, const Limits& limits) {
  if (Clock::now() < retry_.at) return;
  log_line("the folder of the release " + release.name() + " is gone; fetching it again");
  if (const std::string refusal = prepare(release, limits); !refusal.empty()) return retry_later(refusal);
  if (is_down()) stop_program();  // the next step starts it in the new folder
}

// It was away during the revert.
bool Launcher::runs_reverted_release() {
  if (memory().running == memory().previous) return false;
  for (const Rollout& each : target().history()) {
    if (each.changes_release() && each.release.digest == memory().running)
      return each.state != State::kDeployed;
  }
  return false;
}

// For a host that is new, was away, or has failed before.
void Launcher::catch_up(const Rollout& rollout) {
  const Release& release = rollout.current();
  if (release.digest == memory().running) {
    if (is_lost(release.digest)) return fetch_again(release, rollout.limits);
    if (host_.healthy && memory().phase == Phase::kStranded)
      state_.remember([](Memory& next) { next.phase = Phase::kReturned; });
    waiting_for_.clear();
    return catch_up_with_restart(rollout);
  }
  if (Clock::now() < retry_.at) return;
  waiting_for_.clear();
  if (memory().rollout > rollout.id &&
      (memory().started_ms == 0 ? rollout.step_of(host_.name) != nullptr
                                : memory().started_ms > rollout.started_ms)) {
    waiting_for_ = "its release is newer than the restored rollouts; start the one that it should run";
    return;
  }
  const bool returns = (member_ || !release) && runs_reverted_release();
  if (!returns && !release) return;
  // Only an operator may risk the quorum, or try again where a member could not go back.
  if (member_ && (rollout.state == State::kFailed || memory().phase == Phase::kStranded ||
                  member_->standing(target().node()).other_voters < 2)) {
    if (memory().phase != Phase::kStranded)
      waiting_for_ = "it does not run the current release; use `aspen deploy start` or `revert`";
    return;
  }
  if (!may_stop(rollout)) return;
  const std::string refusal = returns ? "" : prepare(release, rollout.limits);
  if (!refusal.empty()) return retry_later(refusal);
  const std::optional<Rollout> newest = target().newest();
  if (!newest || identity_of(*newest) != identity_of(rollout) || !may_stop(rollout)) return;
  if (returns) return begin_return(memory().previous, rollout);
  begin_trial(release, rollout);
  judge_trial();
  if (memory().phase != Phase::kReturning) return;
  go_back();
  retry_later(memory().cause);
}

// A member is never absent from a restart. After a restart that has failed, the remaining hosts keep their
// processes, and so does this one.
void Launcher::catch_up_with_restart(const Rollout& newest) {
  if (member_ || !program_ || retry_.missed_no_restart) return;
  const std::vector<Rollout> history = target().history();
  if (history.empty() || identity_of(history[0]) != identity_of(newest)) return;
  const auto last = std::ranges::find_if(history, &Rollout::is_restart);
  const Program::Status status = program_->status();
  retry_.missed_no_restart = last == history.end() || last->state != State::kDeployed ||
                             last->step_of(host_.name) != nullptr || last->token == last_restart_.token ||
                             status.pid == 0 || status.started_ms >= last->started_ms;
  if (retry_.missed_no_restart || !may_stop(newest)) return;
  restart_program(*last, [this] { return superseded() ? kSuperseded : ""; });
  if (!last_restart_.failure.empty()) log_line("the restarted program " + last_restart_.failure);
}

void Launcher::retry_later(const std::string& cause) {
  waiting_for_ = "it cannot catch up: " + cause;
  log_line(waiting_for_);
  retry_.at = std::max(retry_.at, Clock::now() + retry_.pause);
  retry_.pause = std::min(2 * retry_.pause, kRetryPauseMax);
}

bool Launcher::superseded() {
  const std::optional<Rollout> newest = member_ ? std::nullopt : target().newest();
  return newest && newest->active() && newest->step_of(host_.name) != nullptr &&
         (newest->token != memory().token || newest->id != memory().rollout);
}

void Launcher::begin_return(const std::string& digest, const Rollout& rollout) {
  state_.remember([&](Memory& next) {
    next.previous = digest;
    note_switch(next, rollout, Phase::kReturning);
  });
  go_back();
}

void Launcher::begin_trial(const Release& release, const Rollout& rollout) {
  WayBack way_back{.same_format = release.same_format || release.digest == memory().running,
                   .rejoining = memory().way_back.rejoining};
  if (member_) {
    if (rollout.active()) hold_upgrade(target().node());
    const Member::Standing standing = member_->standing(target().node());
    way_back.cluster_version = standing.supported_version;
    way_back.alone = standing.other_voters < 2;
  }
  state_.remember([](Memory&) {});  // on a full disk, fail while the program still runs
  log_line("switching to the release " + release.name());
  if (program_) program_->stop(Milliseconds(rollout.limits.grace_ms));
  program_.reset();
  if (member_) {
    member_->save_identity();
    way_back.fingerprint = member_->fingerprint();
  }
  state_.remember([&](Memory& next) {
    next.previous = std::exchange(next.running, release.digest);
    note_switch(next, rollout, Phase::kTrial);
    next.way_back = way_back;
  });
  start_program();
}

std::string Launcher::await_health(Milliseconds within, Milliseconds stable, const Check& also,
                                   const Check& abort) {
  const Clock::time_point give_up = Clock::now() + within;
  for (std::optional<Clock::time_point> healthy_since;; pause(kActivePause)) {
    observe();
    std::string problem = host_.problem, reason;
    const std::string error = attempt([&] {
      if (problem.empty()) problem = also();
    });
    if (problem.empty()) problem = error;
    attempt([&] {
      report(problem);
      if (has_turn_) target().take_turn(host_.name, lease_);  // its lease may be a new one
      reason = abort();
    });
    if (const Program::Status status = program_->status(); status.exits > 0) return status.last_exit;
    if (!reason.empty()) return reason;
    if (!problem.empty() && Clock::now() >= give_up)
      return "was not healthy within " + seconds_text(within) + ": " + problem;
    healthy_since = problem.empty() ? std::optional(healthy_since.value_or(Clock::now())) : std::nullopt;
    if (healthy_since && Clock::now() - *healthy_since >= stable) return "";
  }
}

void Launcher::judge_trial() {
  start_program();
  std::optional<Rollout> rollout;
  const auto also = [&] {
    const std::string problem = rollout ? neighbour_problem(*rollout, true) : "";
    if (!member_) target().hosts();  // throws if the release has cut the host off
    return problem.empty() && member_ ? cluster_problem() : problem;
  };
  const auto called_off = [&]() -> std::string {
    if (memory().rollout == 0) return superseded() ? kSuperseded : "";
    rollout = target().newest();
    return rollout && rollout->token == memory().token && rollout->state == State::kRolling
               ? ""
               : "was called off";
  };
  const Limits limits = memory().limits;
  std::string failure =
      await_health(Milliseconds(limits.healthy_within_ms), Milliseconds(limits.stable_ms), also, called_off);
  log_line("the new release " + (failure.empty() ? "is healthy" : failure));
  if (failure == kSuperseded) failure.clear();
  state_.remember([&](Memory& next) {
    next.phase = failure.empty() ? Phase::kSettled : Phase::kReturning;
    next.cause = failure.empty() ? "" : "the new release " + failure;
  });
  if (failure.empty()) return program_->keep_running();
  if (rollout && rollout->token == memory().token && rollout->state == State::kRolling)
    attempt([&] { abandon(*rollout, memory().cause); });
}

// If the cluster does not answer, the new release may be the cause, so the member is stopped.
std::string Launcher::await_clearance() {
  const Clock::time_point give_up = Clock::now() + Milliseconds(memory().limits.deadline_ms);
  for (;; pause(kIdlePause)) {
    observe();
    std::string obstacle;
    if (host_.healthy)
      attempt([&] { obstacle = member_->obstacle_to_stopping(target().node()).value_or(""); });
    if (obstacle.empty()) return "";
    obstacle = "it cannot be stopped, because " + obstacle;
    if (Clock::now() >= give_up) return obstacle;
    attempt([&] { report(obstacle); });
  }
}

void Launcher::go_back() {
  const auto finish = [this](const std::string& stranding) {
    state_.remember([&](Memory& next) {
      next.phase = stranding.empty() ? Phase::kReturned : Phase::kStranded;
      next.stranding = stranding;
    });
    log_line(stranding.empty() ? "the previous release is back" : stranding);
    if (program_) program_->keep_running();
  };
  const uint64_t supported = memory().way_back.cluster_version;
  uint64_t version = 0;
  if (member_) attempt([&] { version = member_->standing(target().node()).cluster_version; });
  if (supported != 0 && version > supported) {
    return finish(
        "the cluster version has risen to " + std::to_string(version) +
        ", which the previous release does not support; deploy a newer release, or restore a backup");
  }
  if (const std::string needed = member_ ? await_clearance() : ""; !needed.empty()) return finish(needed);
  log_line("going back to the previous release");
  stop_program();
  const WayBack& way = memory().way_back;
  if (member_ && way.fingerprint == member_->fingerprint())
    state_.remember([](Memory& next) { next.way_back.same_format = true; });
  if (!way.aside.empty()) empty_member();  // a crash has interrupted that
  const std::string failure = run_previous();
  if (!member_ || program_->status().exits == 0 || way.same_format || way.rejoining) return finish(failure);
  log_line(failure);
  const std::string obstacle = empty_member();
  finish(obstacle.empty() ? run_previous()
                          : "it cannot rejoin empty, because " + obstacle + ", and " + failure);
}

std::string Launcher::run_previous() {
  stop_program();
  state_.remember([](Memory& next) { next.running = next.previous; });
  start_program();
  if (!program_) return "";
  // The next member must not be stopped before this one has its copies again.
  const bool rejoins = memory().way_back.rejoining;
  const Limits limits = memory().limits;
  const std::string failure = await_health(
      Milliseconds(limits.deadline_ms), Milliseconds(limits.stable_ms),
      [&] { return rejoins ? cluster_problem() : ""; }, [this] { return superseded() ? kSuperseded : ""; });
  return failure.empty() ? "" : "the previous release " + failure;
}

// Sets aside data that the previous release cannot run on. Returns why that is not safe, or nothing.
std::string Launcher::empty_member() {
  if (memory().way_back.aside.empty()) {
    if (memory().way_back.alone) return kTooFewVoters;
    const Clock::time_point give_up = Clock::now() + Milliseconds(memory().limits.deadline_ms);
    for (bool lasting = false;; pause(kActivePause)) {
      std::string obstacle;
      const std::string error =
          attempt([&] { obstacle = member_->obstacle_to_rejoining(target().node(), lasting); });
      if (!error.empty()) obstacle = "the other members do not answer (" + error + ")";
      if (obstacle.empty()) break;
      if (lasting || Clock::now() >= give_up) return obstacle;
    }
    state_.remember(
        [](Memory& next) { next.way_back.aside = "reverted-" + std::to_string(layers::unix_ms()); });
  }
  const fs::path aside = member_->set_aside(memory().way_back.aside);
  state_.remember([](Memory& next) {
    next.running = next.previous;
    next.way_back = {
        .same_format = true, .cluster_version = next.way_back.cluster_version, .rejoining = true};
  });
  retry_.at = Clock::time_point::max();  // each further try would set another copy aside
  log_line("the member rejoins empty; delete " + aside.string() + " once `aspen health --strict` succeeds");
  return "";
}

}  // namespace deploy
