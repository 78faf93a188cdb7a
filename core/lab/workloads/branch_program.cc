#include "core/lab/workloads/branch_program.h"

namespace aspen::lab {
namespace {

using jobs::CommandKind;

constexpr int kBranchDepthMax = 2;

jobs::HookOptions patient_child() {
  return {.attempts_max = UINT32_MAX, .backoff = 1, .retention = coord::board::kDurationMax};
}

}  // namespace

Branch Branch::generate(Random& random, const std::string& label, int depth) {
  Branch node{
      .label = label, .time = random.exponential(30 * kMillisecond), .compensable = random.chance(0.4)};
  if (depth == kBranchDepthMax || (depth > 0 && random.chance(0.4))) {
    node.kind =
        random.chance(0.3) ? Kind::step : static_cast<Kind>(random.below(std::to_underlying(Kind::sequence)));
    return node;
  }
  node.kind = static_cast<Kind>(std::to_underlying(Kind::sequence) + random.below(3));
  for (uint64_t part = 0, count = 2 + random.below(2); part < count; ++part)
    node.parts.push_back(generate(random, fmt::format("{}.{}", label, part), depth + 1));
  return node;
}

void Branch::list_signals(std::vector<std::string>& labels) const {
  if (kind == Kind::signals) labels.push_back(label);
  for (const Branch& part : parts) part.list_signals(labels);
}

uint64_t BranchProgram::command(jobs::Command command, const std::string& expected, Done done) {
  command.number = ++last_command_;
  open_[command.number] = {expected, std::move(done)};
  issue_(std::move(command));
  return last_command_;
}

void BranchProgram::deliver(const jobs::Action& outcome) {
  auto open = open_.extract(outcome.command);
  if (!open) return;
  const auto& [expected, done] = open.mapped();
  if (outcome.kind == jobs::ActionKind::step_error) return done("failed");
  if (outcome.kind == jobs::ActionKind::skipped) return done("skipped");
  if (outcome.kind != jobs::ActionKind::value) return on_failure(outcome.command);
  if (!expected.empty() && outcome.data != expected && mistake_.empty())
    mistake_ = fmt::format("the branch of {} got {}", expected, outcome.data);
  done(outcome.data);
}

void BranchProgram::step(const Branch& node, const std::string& label, const Done& done) {
  jobs::Command one{.name = "s", .compensable = node.compensable};
  if (node.kind == Branch::Kind::flaky)
    one.options = {.attempts_max = 2, .backoff = node.time + 1, .attempt_timeout = 50 * kMillisecond};
  effects_[last_command_ + 1] = {label, node.time};
  command(std::move(one), label, done);
}

void BranchProgram::run(const Branch& root, const Done& done) {
  const std::string& label = root.label;
  switch (root.kind) {
    case Branch::Kind::step:
    case Branch::Kind::flaky:
      return step(root, label, done);
    case Branch::Kind::sleep:
      command({.kind = CommandKind::sleep, .duration = root.time}, "",
              [=](const std::string&) { done(label); });
      return;
    case Branch::Kind::child:
      command({.kind = CommandKind::child, .name = "echo", .value = {label}, .options = patient_child()},
              label, done);
      return;
    case Branch::Kind::call:
      command({.kind = CommandKind::call,
               .name = "add",
               .target = "ledger",
               .id = label.substr(0, 1),
               .value = {label}},
              label, done);
      return;
    case Branch::Kind::signals:
      return signals(root, done);
    case Branch::Kind::sequence:
      return sequence(root, 0, "", done);
    case Branch::Kind::all:
      return all(root, done);
    case Branch::Kind::race:
      return race(root, done);
  }
}

void BranchProgram::sequence(const Branch& node, size_t next, const std::string& values, const Done& done) {
  if (next == node.parts.size()) return done('[' + values + ']');
  run(node.parts[next],
      [=, this, &node](const std::string& value) { sequence(node, next + 1, values + ' ' + value, done); });
}

void BranchProgram::all(const Branch& node, const Done& done) {
  const auto values = std::make_shared<std::map<size_t, std::string>>();
  for (size_t part = 0; part < node.parts.size(); ++part) {
    run(node.parts[part], [=, &node](std::string value) {
      (*values)[part] = std::move(value);
      if (values->size() < node.parts.size()) return;
      std::string joined;
      for (const auto& [index, one] : *values) joined += ' ' + one;
      done('[' + joined + ']');
    });
  }
}

void BranchProgram::race(const Branch& node, const Done& done) {
  const auto is_won = std::make_shared<bool>(false);
  for (size_t part = 0; part < node.parts.size(); ++part) {
    run(node.parts[part], [=, this, &node](const std::string& /*value*/) {
      if (!std::exchange(*is_won, true)) step(node, fmt::format("{}={}", node.label, part), done);
    });
  }
}

void BranchProgram::signals(const Branch& node, const Done& done) {
  const jobs::Command wait{.kind = CommandKind::wait, .name = node.label, .concurrent = true};
  const auto second = [=, this, &node](const std::string& first) {
    const int number = std::atoi(first.c_str());
    on_signal(node.label, number);
    command(wait, "", [=, this, &node](const std::string& next) {
      if (std::atoi(next.c_str()) <= number)
        mistake_ = fmt::format("{} got {} after {}", node.label, next, first);
      done(node.label);
    });
  };
  const uint64_t signal = last_command_ + 1, timer = last_command_ + 2;
  const auto withdraw = [this](uint64_t loser) {
    open_.erase(loser);
    withdraw_(loser);
  };
  command(wait, "", [=](const std::string& value) {
    withdraw(timer);
    second(value);
  });
  command({.kind = CommandKind::sleep, .duration = 4 * node.time, .concurrent = true}, "",
          [=, this](const std::string&) {
            withdraw(signal);
            command(wait, "", second);
          });
}

}  // namespace aspen::lab
