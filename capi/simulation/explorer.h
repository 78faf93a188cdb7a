// Plans the runs of the exhaustive search, so that they cover every order of the program's operations.
//
// Orders that differ only in steps without a conflict are one schedule. After each run, every two conflicting
// steps that could have been swapped give a branch: dynamic partial-order reduction with source sets and
// sleep sets (Abdulla, Aronis, Jonsson and Sagonas, "Optimal dynamic partial order reduction", 2014). Each
// operation counts as a process of one step, which the step before its arrival has started.
//
// The branches with the fewest turns run first. So the first failure is a simple one, and a search that meets
// its limit has not spent all its runs on the program's last steps.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <optional>
#include <span>

#include "capi/simulation/walk.h"

namespace aspen::simulation {

class Explorer {
 public:
  // Without `reduces` it runs every order. The first run has an empty plan.
  Explorer(bool reduces, size_t runs_max) : reduces_(reduces), runs_max_(runs_max) {}

  // Takes the run of the latest plan. False if it did not repeat the steps that the plan rests on.
  bool record(const std::vector<Step>& steps);
  // Nothing after the last run.
  std::optional<Plan> next();
  // The search cannot finish any more.
  void fall_short(std::string why) { shortfall_ = std::move(why); }

  size_t runs() const { return runs_; }
  size_t schedules() const { return schedules_; }
  std::string summary() const;

 private:
  struct State;
  struct Branch {
    std::shared_ptr<State> from;  // null: the start
    uint32_t place = 0;
  };
  // The moment before a step. It lives while a branch from it or from a later state is still to run.
  struct State {
    Branch origin;
    size_t turns = 0;
    size_t signature = 0;
    SleepSet asleep;             // with the branches that have run
    std::set<uint32_t> planned;  // the operations of all its branches
  };

  void reverse_races(std::span<const Step> steps, size_t first_new);
  // Makes sure that the state before step `at` has a branch for one of the operations.
  void branch(std::span<const Step> steps, size_t at, const std::vector<uint32_t>& operations);

  bool reduces_;
  size_t runs_max_;
  std::vector<std::shared_ptr<State>> path_;  // of the latest plan, or of its run
  std::multimap<size_t, Branch> branches_;    // by their number of turns
  size_t runs_ = 0;
  size_t schedules_ = 0;
  bool had_choice_ = false;
  std::string shortfall_;
};

}  // namespace aspen::simulation
