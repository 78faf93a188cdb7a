// The parent of a member or of a user's program, which a rollout does not replace. It takes its host's steps
// of each rollout, and between rollouts catches up with the current release. It judges a new release and goes
// back by its own clock, because a broken release may cut it off from the cluster.
#pragma once

#include "layers/deploy/member.hpp"
#include "layers/deploy/program.hpp"
#include "layers/deploy/target.hpp"

namespace deploy {

struct LaunchOptions {
  std::string target, prefix, state, trust, name, check;
  aspen::Strings command;  // for members, the options of `aspen node`
  uint64_t memory_bytes = 0;
};

class Launcher {
 public:
  Launcher(LaunchOptions options, const aspen::PluginCommand& command, std::stop_token stop);
  // Until it is told to stop. Throws, after stopping the program, if a program's launcher is revoked.
  void run();

 private:
  struct Stopped {};
  using Check = std::function<std::string()>;  // returns a problem, or nothing

  const Memory& memory() const { return state_.memory(); }
  void pause(Milliseconds time) const;
  // Returns the error that `action` throws, or nothing.
  static std::string attempt(const std::function<void()>& action);
  const Target& target();
  // Whether the connection has ended for good with that code.
  bool lost_access(aspen::Code code) const;
  void follow_ticket();
  void disconnect();
  layers::ProcessTree::Options tree_options() const;
  void start_program();
  void stop_program();

  void observe();
  std::string own_problem(const Program::Status& status);
  void report(const std::string& waiting_for = "");
  bool is_down() const;
  std::string cluster_problem();
  std::string neighbour_problem(const Rollout& rollout, bool only_deployed);
  std::string obstacle_to_stopping(const Rollout& rollout);
  // Takes the target's turn if the program may be stopped now. Otherwise it reports why not.
  bool may_stop(const Rollout& rollout);

  // True while a rollout is active.
  bool step();
  bool mark(const Rollout& rollout, Stage stage);
  void abandon(const Rollout& rollout, const std::string& why);
  // Returns why the release is refused, or nothing. Throws if trying again may help.
  std::string prepare(const Release& release, const Limits& limits);
  void roll_forward(const Rollout& rollout);
  // Notes the result in `last_restart_`.
  void restart_program(const Rollout& rollout, const Check& abort);
  void restart(const Rollout& rollout);
  void roll_back(const Rollout& rollout);
  // Runs the release that the host has just left, because the previous one does not work.
  void undo_return(const std::string& digest);
  bool is_lost(const std::string& digest) const;
  void fetch_again(const Release& release, const Limits& limits);
  bool runs_reverted_release();
  void catch_up(const Rollout& rollout);
  void catch_up_with_restart(const Rollout& newest);
  void retry_later(const std::string& cause);
  // Whether a program's host must stop waiting, to take its steps of a newer rollout.
  bool superseded();

  void begin_trial(const Release& release, const Rollout& rollout);
  void begin_return(const std::string& digest, const Rollout& rollout);
  void judge_trial();
  // Returns why the member still cannot be stopped at the deadline, or nothing.
  std::string await_clearance();
  void go_back();
  // Returns why it is not healthy, or nothing.
  std::string run_previous();
  std::string empty_member();
  // Returns why the program did not become and stay healthy, or nothing.
  std::string await_health(Milliseconds within, Milliseconds stable, const Check& also, const Check& abort);

  LaunchOptions options_;
  const aspen::PluginCommand& command_;
  const std::stop_token stop_;
  StateDirectory state_;
  std::optional<Member> member_;
  std::optional<Target> target_;
  std::optional<aspen::Op<>> access_;  // fails when the ticket expires or is revoked
  std::optional<Program> program_;
  Host host_;
  std::string reported_;
  uint64_t lease_ = 0;
  std::optional<aspen::Op<>> keeping_lease_;
  Clock::time_point check_again_, report_again_;
  pid_t checked_pid_ = 0;
  bool has_turn_ = true;     // a launcher that was killed may have left it
  std::string waiting_for_;  // why it does not take its step, or catch up
  struct Restart {
    std::string token, failure;
  } last_restart_;
  // Starts anew with each rollout.
  struct Retry {
    std::string rollout;
    Clock::time_point at;
    Milliseconds pause{2000};
    bool missed_no_restart = false;
  } retry_;
};

}  // namespace deploy
