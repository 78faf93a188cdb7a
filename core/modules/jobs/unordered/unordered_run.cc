#include "core/modules/jobs/unordered/unordered_run.h"

#include <deque>

#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/worker.h"

namespace aspen::jobs {
namespace {

bool needs_order(const Command& command) {
  if (command.is_handled || command.is_condition) return true;
  switch (command.kind) {
    case CommandKind::deadline:
    case CommandKind::call:
    case CommandKind::send:
    case CommandKind::defer:
    case CommandKind::set:
    case CommandKind::close_signals:
      return true;
    case CommandKind::step:
      return command.concurrent || command.options;
    default:
      return command.concurrent || command.compensable;
  }
}

class UnorderedRun final : public Run {
 public:
  UnorderedRun(Worker& worker, const board::Delivery& delivery) : Run(worker, delivery) {}

  void rename(std::string former, std::string name) override {
    worker_.rename_step(receipt_.token, std::move(former), std::move(name));
  }

  void change(uint64_t command, Change change, std::string reason) override {
    if (change == Change::pause) return worker_.warn(receipt_.token, reason);
    if (change == Change::fail_branch) return worker_.warn(receipt_.token, branch_failure(reason));
    const auto found = commands_.find(command);
    if (found == commands_.end()) return;
    if (change == Change::refuse && found->second.kind == CommandKind::wait) {
      worker_.warn(receipt_.token, fmt::format("a signal {} is refused: {}", found->second.name, reason));
      begin(found->second);
    } else if (change == Change::withdraw || change == Change::abandon) {
      withdrawn_.insert(command);
      if (running_.erase(command) > 0) actions_.push_back({.kind = ActionKind::stop, .command = command});
    }
    changed_.notify_all();
  }

  void complete(Completion completion) override {
    const uint64_t number = completion.command;
    const auto step = running_.extract(number);
    changed_.notify_all();
    if (!step) return;
    if (completion.end != TryEnd::returned)
      return actions_.push_back({.kind = ActionKind::raise, .command = number});
    Action value{.kind = ActionKind::value,
                 .command = number,
                 .data = completion.value.data,
                 .json = completion.value.json};
    follow([this, value = std::move(value),
            recorded = worker_.record_step(receipt_.token, step.mapped(), std::move(completion.value))](
               rt::Cx& cx) mutable -> rt::Task<Result<>> {
      const Result<> stored = co_await recorded(cx);
      actions_.push_back(stored ? std::move(value) : Action::error(value.command, stored.error()));
      co_return Result<>();
    });
  }

 private:
  void on_issued(Command command) override {
    if (ended_ || converting_) return;
    if (needs_order(command) || !undoing_.empty()) {
      stopping_ = converting_ = true;
      return;
    }
    const uint64_t number = command.number;
    begin(commands_[number] = std::move(command));
  }

  void on_ended(bool failed, uint64_t /*cause*/) override {
    ended_ = true;
    failed_ = failed;
  }

  void follow(module::Ordered<> work) {
    ++pending_;
    spawn("workflow step", [this, work = std::move(work)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
      std::ignore = co_await work(cx);
      --pending_;
      co_return Result<>();
    });
  }

  module::Ordered<StepState> call_for(Command& command) {
    const uint64_t token = receipt_.token;
    switch (command.kind) {
      case CommandKind::step:
        return worker_.begin_step(
            token, command.name, command.compensable ? board::StepRole::compensable : board::StepRole::plain);
      case CommandKind::sleep:
        return worker_.sleep(token, command.duration);
      case CommandKind::wait:
        return worker_.wait(token, command.name, command.duration);
      case CommandKind::join:
        return worker_.join_child(token, command.name);
      case CommandKind::version:
        return [worker = worker_.shared_from_this(), token, name = command.name](rt::Cx& cx) {
          return worker->version(cx, token, name);
        };
      case CommandKind::continue_as_new:
        return worker_.continue_as_new(token, std::move(command.value));
      default:
        return worker_.start_child(token, command.name, std::move(command.value),
                                   command.options.value_or(HookOptions()));
    }
  }

  void begin(Command& command) {
    follow([this, &command, call = call_for(command)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
      Result<StepState> step = co_await call(cx);
      if (step && command.kind == CommandKind::step && !step->stop && !step->recorded) {
        if (const Result<> known = co_await identify(cx); !known) step = std::unexpected(known.error());
      }
      if (!fenced_) on_answered(command, std::move(step));
      co_return Result<>();
    });
  }

  void on_answered(Command& command, Result<StepState> step) {
    const uint64_t number = command.number;
    if (!step && !command.has_outcome()) return worker_.fail(receipt_.token, step.error().message, false);
    if (!step) return actions_.push_back(Action::error(number, step.error()));
    if (step->stop || !command.has_outcome()) {
      stopping_ = true;
    } else if (step->skipped) {
      actions_.push_back({.kind = ActionKind::skipped, .command = number});
    } else if (command.kind == CommandKind::version) {
      actions_.push_back({.kind = ActionKind::value,
                          .command = number,
                          .data = step->recorded ? "true" : "false",
                          .json = true});
    } else if (command.kind == CommandKind::child) {
      command.kind = CommandKind::join;
      command.name = std::move(step->data);
      begin(command);
    } else if (step->recorded) {
      if (command.compensable) compensable_[step->key] = number;
      actions_.push_back(
          {.kind = ActionKind::value, .command = number, .data = std::move(step->data), .json = step->json});
    } else if (!withdrawn_.contains(number)) {
      running_[number] = step->key;
      actions_.push_back({.kind = ActionKind::run,
                          .command = number,
                          .key = identity_->key_of("", step->key),
                          .number = 1,
                          .attempt = 1});
    }
  }

  rt::Task<Result<>> identify(rt::Cx& cx) {
    if (identity_ || fenced_) co_return Result<>();
    module::SystemStore& store = *worker_.services().context.store;
    const board::JobRef job{worker_.kind(), receipt_.id};
    const auto key = [&job](board::Table table) {
      return board::row_key(job.kind, table, coord::sortable(job.id));
    };
    ASPEN_CO_TRY(const kv::GetReply job_row, co_await store.get(cx, {key(board::Table::job)}));
    ASPEN_CO_TRY(const kv::GetReply flow_row, co_await store.get(cx, {key(board::Table::flow)}));
    const auto value = [](const kv::GetReply& got) {
      return got.record ? BytesView(got.record->value) : BytesView();
    };
    ASPEN_CO_TRY(const board::JobRow row, codec::decode<board::JobRow>(value(job_row), "job"));
    const auto flow = codec::decode<board::FlowRow>(value(flow_row), "workflow").value_or(board::FlowRow());
    identity_ = {job.to_string(), row.submitted, flow.first_attempt};
    co_return Result<>();
  }

  std::vector<Action> next(TimeNs& /*wake_at*/) override {
    std::vector<Action> actions;
    while (!actions_.empty() && (actions.empty() || !actions.back().is_outcome())) {
      if (!ended_ || !actions_.front().is_outcome()) actions.push_back(std::move(actions_.front()));
      actions_.pop_front();
    }
    if (!actions.empty() && actions.back().kind == ActionKind::compensate) stopping_ = ended_ = false;
    if (actions.size() == 1) actions[0].alone = pending_ == 0 && running_.size() == 1 && actions_.empty();
    if (!actions.empty() || pending_ > 0 || !running_.empty() || !(stopping_ || ended_)) return actions;
    if (converting_) {
      follow([this](rt::Cx& cx) { return convert(cx); });
    } else if (compensating_ && (undoing_.empty() || !failed_)) {
      ended_ = true;
      follow([this](rt::Cx& cx) { return compensate(cx); });
    } else if (ended_) {
      return {Action()};
    } else {
      worker_.fail(receipt_.token, "the workflow stops here", false);
    }
    return {};
  }

  rt::Task<Result<>> compensate(rt::Cx& cx) {
    module::Ordered<Compensation> unwind = worker_.unwind(receipt_.token, undoing_);
    Result<Compensation> due = co_await unwind(cx);
    if (due && !due->key.empty()) {
      if (const Result<> known = co_await identify(cx); !known) due = std::unexpected(known.error());
    }
    if (fenced_) co_return Result<>();
    if (!due || due->key.empty()) {
      worker_.fail(receipt_.token, due ? "the workflow stops here" : due.error().message, false);
      co_return Result<>();
    }
    undoing_ = due->key;
    actions_.push_back({.kind = ActionKind::compensate,
                        .command = compensable_[undoing_],
                        .data = std::move(due->data),
                        .json = due->json,
                        .key = identity_->key_of(undoing_, "")});
    co_return Result<>();
  }

  // Not through the courier, which takes a refusal to mean that the cluster lacks version 4 too.
  rt::Task<Result<>> convert(rt::Cx& cx) {
    const uint64_t token = receipt_.token;
    const board::Advance advance{receipt_, 0, {board::Change{{.kind = board::EntryKind::inherit}}}};
    const Result<Bytes> reply = co_await worker_.services().client.run(
        cx, board::make_step(worker_.kind(), board::Batch{{advance}, true}));
    if (fenced_) co_return Result<>();
    if (!reply && reply.error().code == Code::UNSUPPORTED) {
      worker_.await_upgrade(token, reply.error());
      worker_.fail(token, {}, false);
    } else if (reply || reply.error().retryable()) {
      worker_.finish(token, {.ending = board::Ending::release});
    } else {
      worker_.fail(token, reply.error().message, false);
    }
    co_return Result<>();
  }

  std::map<uint64_t, Command> commands_;
  std::map<uint64_t, std::string> running_;      // the keys of steps
  std::map<std::string, uint64_t> compensable_;  // by key
  std::set<uint64_t> withdrawn_;
  std::deque<Action> actions_;
  std::optional<RunIdentity> identity_;
  std::string undoing_;  // the key of the step whose compensation runs
  size_t pending_ = 0;   // tasks
  bool stopping_ = false;
  bool converting_ = false;
  bool ended_ = false;
  bool failed_ = false;
};

}  // namespace

std::shared_ptr<Run> make_unordered_run(Worker& worker, const board::Delivery& delivery) {
  return std::make_shared<UnorderedRun>(worker, delivery);
}

}  // namespace aspen::jobs
