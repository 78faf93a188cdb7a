#include "layers/deploy/launcher.hpp"

#include <unistd.h>

#include "layers/support/basics.hpp"
#include "layers/support/store_names.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

using namespace std::chrono_literals;

constexpr Milliseconds kIdlePause = 500ms, kActivePause = 100ms, kOperationTime = 5s, kLeaseTime = 10s;
constexpr Milliseconds kCheckPeriod = 2s, kCheckTime = 10s;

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
  host_.instance = memory().instance;
  host_.name = options_.name.empty() ? default_name(host_.instance) : options_.name;
}

void Launcher::run() {
  Program::end_orphan(state_.path() / "process", Milliseconds(memory().limits.grace_ms));
  if (memory().phase != Phase::kReturning) start_program();
  try {
    for (std::string logged;;) {
      bool active = false;
      const std::string error = attempt([&] { active = step(); });
      if (!error.empty() && error != logged) log_line(error);
      logged = error;
      // A member that has never been ready has wrong settings, and nobody could see it in the cluster.
      if (member_ && memory().node_id.empty() && program_ && program_->status().exits > 0)
        throw aspen::Error(aspen::Code::kUnavailable, "the member did not start");
      pause(active || !target_ ? kActivePause : kIdlePause);
    }
  } catch (const Stopped&) {
    if (lease_ != 0) static_cast<void>(target().node().lease_revoke(lease_, {.timeout = 1s}).result());
    stop_program();
  }
}

void Launcher::pause(Milliseconds time) const {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any().wait_for(lock, stop_, time, [] { return false; });
  if (stop_.stop_requested()) throw Stopped();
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
  node.plugin_load("deploy", {.timeout = kOperationTime, .settings = command_.settings}).get();
  return target_.emplace(node, options_.prefix, options_.target, kOperationTime);
}

void Launcher::start_program() {
  if (program_ || memory().running.empty()) return;
  layers::Spawn spawn =
      member_ ? member_->spawn() : layers::Spawn{options_.command, state_.folder_of(memory().running)};
  spawn.environment["DEPLOY_RELEASE"] = memory().running;
  spawn.environment["DEPLOY_HOST"] = host_.name;
  program_.emplace(spawn, state_.path() / "process");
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
  for (const Step& other : rollout.steps) {
    if (other.host == host_.name || (only_deployed && other.state != Stage::kDeployed)) continue;
    const auto host = std::ranges::find(hosts, other.host, &Host::name);
    if (host == hosts.end()) return "the launcher of " + other.host + " does not answer";
    if (!host->healthy && !host->release.empty())
      return other.host + " is down: " + layers::display(host->problem, 700);
  }
  return "";
}

bool Launcher::may_stop(const Rollout& rollout) {
  std::string problem;
  if (!is_down()) problem = neighbour_problem(rollout, false);
  if (!is_down() && problem.empty()) problem = cluster_problem();
  if (!is_down() && problem.empty() && member_) problem = member_->obstacle_to_stopping(target().node());
  report(problem.empty() ? "" : "it cannot be stopped, because " + problem);
  return problem.empty();
}

bool Launcher::step() {
  if (memory().phase == Phase::kTrial) judge_trial();
  if (memory().phase == Phase::kReturning) go_back();
  start_program();
  observe();
  if (member_ && memory().node_id.empty()) return false;
  std::optional<Rollout> rollout = target().newest();
  const Step* own = rollout && rollout->active() ? rollout->step_of(host_.name) : nullptr;
  // While it is this host's turn, may_stop() reports what it waits for.
  if (own == nullptr || own != rollout->turn() || reported_.empty() || rollout->state == State::kPreparing)
    report();
  if (!rollout) return false;
  target().enforce_deadline(*rollout);
  own = rollout->step_of(host_.name);
  if (!rollout->active() && !member_ && (own == nullptr || memory().running.empty())) catch_up(*rollout);
  if (own == nullptr) return rollout->active();
  if (rollout->state == State::kPreparing && own->state == Stage::kWaiting) {
    const std::string refusal = prepare(rollout->release, rollout->limits);
    if (refusal.empty()) mark(*rollout, Stage::kPrepared);
    if (!refusal.empty()) abandon(*rollout, refusal);
  } else if (rollout->state == State::kRolling && own == rollout->turn()) {
    roll_forward(*rollout);
  } else if (rollout->state == State::kReverting) {
    if (own == rollout->turn() || (own->state == Stage::kDeployed && is_down())) roll_back(*rollout);
  }
  return rollout->active();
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

void Launcher::roll_forward(const Rollout& rollout) {
  if (memory().token == rollout.token) {
    if (memory().phase != Phase::kSettled) return abandon(rollout, memory().cause);
    mark(rollout, Stage::kDeployed);
  } else if (memory().running == rollout.release.digest && host_.healthy) {
    mark(rollout, Stage::kDeployed);
  } else if (may_stop(rollout)) {
    // Again, because the row that says `prepared` is not signed.
    if (const std::string refusal = prepare(rollout.release, rollout.limits); !refusal.empty())
      return abandon(rollout, refusal);
    if (may_stop(rollout) && mark(rollout, Stage::kSwitching))
      begin_trial(rollout.release, rollout.token, rollout.id, rollout.limits);
  }
}

// For a host that got its release in another way: it was replaced, or the rollout comes from a backup.
std::string Launcher::adopt(const Rollout& rollout) {
  if (member_) {
    return memory().running != rollout.release.digest ? ""
                                                      : "it did not get its release from this rollout, so it "
                                                        "has no way back; start the older release";
  }
  if (std::string refusal = prepare(rollout.previous, rollout.limits); !refusal.empty()) return refusal;
  state_.remember([&](Memory& next) {
    next.previous = rollout.previous.digest;
    next.token = rollout.token;
    next.limits = rollout.limits;
    next.phase = Phase::kSettled;
  });
  return "";
}

void Launcher::roll_back(const Rollout& rollout) {
  if (memory().token != rollout.token && rollout.previous && memory().running != rollout.previous.digest) {
    if (const std::string refusal = adopt(rollout); !refusal.empty()) return abandon(rollout, refusal);
  }
  if (memory().token != rollout.token || memory().phase == Phase::kReturned) {
    mark(rollout, Stage::kReverted);
  } else if (memory().phase == Phase::kStranded && memory().rollout == rollout.id) {
    abandon(rollout, memory().stranding);
  } else if (may_stop(rollout) && mark(rollout, Stage::kReverting)) {
    state_.remember([&](Memory& next) {
      next.phase = Phase::kReturning;
      next.rollout = rollout.id;
    });
  }
}

// For a host that is new, or was away during the last rollout.
void Launcher::catch_up(const Rollout& rollout) {
  const Release& release = rollout.current();
  const std::string token = rollout.token + "/" + std::to_string(rollout.id);
  if (!release || release.digest == memory().running || token == memory().token || token == refused_) return;
  const std::string refusal = prepare(release, rollout.limits);
  if (refusal.empty()) return begin_trial(release, token, 0, rollout.limits);
  refused_ = token;
  log_line("cannot run the release " + release.name() + ": " + refusal);
}

void Launcher::begin_trial(const Release& release, const std::string& token, uint64_t id,
                           const Limits& limits) {
  WayBack way_back{.same_format = release.same_format || release.digest == memory().running,
                   .rejoining = memory().way_back.rejoining};
  if (member_) {
    const Member::Standing standing = member_->standing(target().node());
    way_back.cluster_version = standing.supported_version;
    way_back.alone = standing.other_voters < 2;
  }
  state_.remember([](Memory&) {});  // on a full disk, fail while the program still runs
  log_line("switching to the release " + release.name());
  if (program_) program_->stop(Milliseconds(limits.grace_ms));
  program_.reset();
  if (member_) {
    member_->save_identity();
    way_back.fingerprint = member_->fingerprint();
  }
  state_.remember([&](Memory& next) {
    next.previous = std::exchange(next.running, release.digest);
    next.token = token;
    next.rollout = id;
    next.limits = limits;
    next.phase = Phase::kTrial;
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
    return problem.empty() ? cluster_problem() : problem;
  };
  const auto called_off = [&]() -> std::string {
    if (memory().rollout == 0) return "";
    rollout = target().newest();
    return rollout && rollout->token == memory().token && rollout->state == State::kRolling
               ? ""
               : "was called off";
  };
  const Limits limits = memory().limits;
  const std::string failure =
      await_health(Milliseconds(limits.healthy_within_ms), Milliseconds(limits.stable_ms), also, called_off);
  state_.remember([&](Memory& next) {
    next.phase = failure.empty() ? Phase::kSettled : Phase::kReturning;
    next.cause = failure.empty() ? "" : "the new release " + failure;
  });
  log_line(failure.empty() ? "the new release is healthy" : memory().cause);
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
    if (host_.healthy) attempt([&] { obstacle = member_->obstacle_to_stopping(target().node()); });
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
  const std::string obstacle = member_ ? restore_member() : "";
  state_.remember([](Memory& next) { next.running = next.previous; });
  start_program();
  if (!program_) return finish("");
  // The next member must not be stopped before this one has its copies again.
  const bool rejoins = memory().way_back.rejoining;
  const Limits limits = memory().limits;
  const std::string failure = await_health(
      Milliseconds(limits.deadline_ms), Milliseconds(limits.stable_ms),
      [&] { return rejoins ? cluster_problem() : ""; }, [] { return ""; });
  if (failure.empty()) return finish("");
  finish((obstacle.empty() ? "" : "it cannot rejoin empty, because " + obstacle + ", and ") +
         "the previous release " + failure);
}

// Sets the data aside if the new release may have changed it. Returns why that is not safe, or nothing.
std::string Launcher::restore_member() {
  if (memory().way_back.aside.empty()) {
    const WayBack& way = memory().way_back;
    if (way.same_format || way.rejoining || way.fingerprint == member_->fingerprint()) return "";
    if (way.alone) return kTooFewVoters;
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
  log_line("the member rejoins empty; delete " + aside.string() + " once `aspen health --strict` succeeds");
  return "";
}

}  // namespace deploy
