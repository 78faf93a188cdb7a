#include "capi/simulation/hosted_node.h"

#include "capi/simulation/run.h"
#include "core/backup/backups.h"
#include "core/base/limit_settings.h"
#include "core/base/limits.h"
#include "core/kv_service/directories.h"
#include "core/kv_service/range_eraser.h"
#include "core/rt/event.h"

namespace aspen::simulation {

// An operation of the program's, with its line in the timeline.
class HostedNode::Call final : public node::Operation {
 public:
  Call(HostedNode& node, std::unique_ptr<node::Operation> inner) : node_(node), inner_(std::move(inner)) {
    about = inner_->about;
  }
  ~Call() override { finish(std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closed"))); }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  void begin() {
    began = node_.run_.now();
    skipped = node_.run_.skipped();
    if (submission.timeout > 0 && submission.timeout < kRunTimeMax) deadline = began + submission.timeout;
    node_.calls_.emplace(submission.id, this);
    const std::string_view name = submission.name;
    if (name == "queue_take" || name == "queue_try_take") node_.takes_items = true;
    lateness_ = node_.run_.aims.lateness(node_.host_, intent, submission.timeout);
  }
  void prepare(const node::Target& target, uint64_t id) override { inner_->prepare(target, id); }
  rt::Task<Result<>> run(const node::Target& target, rt::Cx& cx) override {
    if (node_.run_.gate.exhaustive()) return run_gated(target, cx);
    return lateness_ > 0 ? run_late(target, cx) : inner_->run(target, cx);
  }
  void finish(Result<> outcome) override {
    if (std::exchange(finished_, true)) return;
    if (began != kNever) {
      node_.calls_.erase(submission.id);
      node_.run_.gate.forget(node_, submission.id);
      if (node_.killed_.empty()) {
        node_.run_.gate.completed(node_.host_, intent);
        if (outcome && node_.run_.aims.after(node_.host_, intent, submission.timeout))
          outcome = std::unexpected(Error(Code::DEADLINE_EXCEEDED, Applied::MAYBE,
                                          "the deadline passed (the simulated fault `cancel`)"));
        node_.run_.called(node_.host_, submission.name, outcome, began);
      } else {
        outcome = std::unexpected(Error(Code::SHUTDOWN, Applied::MAYBE, node_.killed_));
      }
    }
    inner_->finish(std::move(outcome));
  }

  Intent intent;
  TimeNs began = kNever;  // until the engine has it
  TimeNs deadline = kNever;
  DurationNs skipped = 0;  // by the run, before it began

 private:
  rt::Task<Result<>> run_late(const node::Target& target, rt::Cx& cx) {
    Result<> outcome = co_await inner_->run(target, cx);
    (void)co_await cx.sleep(lateness_);  // a cancellation only shortens it
    co_return outcome;
  }
  rt::Task<Result<>> run_gated(const node::Target& target, rt::Cx& cx) {
    Result<> outcome = co_await inner_->run(target, cx);
    const auto delivered = std::make_shared<rt::Event>();
    node_.run_.read_clock();
    if (outcome &&
        node_.run_.gate.holds_result(node_, submission.id, intent, [delivered] { delivered->set(); }))
      (void)co_await delivered->wait(cx);  // a cancellation delivers it too
    co_return outcome;
  }

  HostedNode& node_;
  std::unique_ptr<node::Operation> inner_;
  DurationNs lateness_ = 0;
  bool finished_ = false;
};

class HostedNode::Thread final : public node::EngineThread {
 public:
  Thread(std::shared_ptr<Run> run, std::shared_ptr<HostedNode> node)
      : run_(std::move(run)), node_(std::move(node)) {}
  ~Thread() override {
    close([](const Result<>&) {});
    run_->await_close(*node_);
  }
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;

  void start(node::Node::Done<node::NodeFacts> opened) override {
    node_->opened_ = std::move(opened);
    run_->post([node = node_] { node->open(); });
  }
  void close(node::Node::Done<void> done) override {
    std::unique_lock lock(node_->mutex_);
    if (node_->closed_) {
      lock.unlock();
      return done({});
    }
    node_->closers_.push_back(std::move(done));
    if (!std::exchange(node_->accepting_, false)) return;
    run_->post([node = node_] {
      node->run_.gate.flush(*node);
      if (node->machine_ != nullptr) node->machine_->stop();
    });
  }
  node::Node::OperationId enqueue(node::StoreDoor& door, const char* name, DurationNs timeout, bool waits,
                                  std::unique_ptr<node::Operation> operation) override {
    const uint64_t id = node_->next_operation_++;
    const bool refusable = !waits && !operation->essential;
    std::unique_ptr<Call> call(new Call(*node_, std::move(operation)));
    call->submission = {name, id, timeout, waits ? 0U : 1U};
    call->intent = Intent::of(name, call->about.object.view(), waits);
    post(
        [&node = *node_, &door, refusable, call = std::move(call)]() mutable {
          const uint64_t most = limit_setting(LimitSetting::operations, limits::kOpsInFlightMax);
          if (refusable && node.in_flight_ >= most) {
            return call->finish(fail(Code::OVERLOADED, "{} operations are in flight; at most {}",
                                     node.in_flight_.load(), most));
          }
          node.in_flight_ += call->submission.counts;
          call->begin();
          const Call& entering = *call;
          node.run_.gate.enter(node, entering.submission.id, entering.intent,
                               [&door, call = std::move(call)]() mutable { door.submit(std::move(call)); });
        },
        waits);
    return id;
  }
  node::StoreDoor& add_door(std::string store) override {
    const std::lock_guard lock(node_->mutex_);
    return node_->doors_.emplace_back(node_->engine_, node_->in_flight_, std::move(store));
  }
  void run(node::StoreDoor& door, node::StoreDoor::Work work) override {
    post([&node = *node_, &door, work = std::move(work)]() mutable {
      node.run_.gate.enter(node, 0, {},
                           [&door, work = std::move(work)]() mutable { door.run(std::move(work)); });
    });
  }
  void cancel(node::StoreDoor& door, node::Node::OperationId id) override {
    post([&node = *node_, &door, id] {
      node.run_.gate.flush(node, id);
      door.cancel(id);
    });
  }
  node::ProgramMachine::Ways machine_ways() override {
    // No patience: the engine cannot block for the program, which runs in turn with it.
    return {[run = std::weak_ptr(run_), weak = std::weak_ptr(node_)](std::move_only_function<void()> work) {
              const auto kept = run.lock();
              if (const auto node = weak.lock(); node && kept) node->post(std::move(work));
            },
            0};
  }

 private:
  // What is refused is destroyed outside the lock, because an operation then calls back.
  void post(std::move_only_function<void()>&& work, bool waits = false) {
    const std::lock_guard lock(node_->mutex_);
    if (node_->accepting_) node_->post(std::move(work), waits);
  }

  const std::shared_ptr<Run> run_;
  const std::shared_ptr<HostedNode> node_;
};

std::unique_ptr<node::EngineThread> HostedNode::make(std::shared_ptr<Run> run, uint32_t host,
                                                     node::NodeOptions options) {
  auto node = std::make_shared<HostedNode>(*run, host, std::move(options));
  return std::make_unique<Thread>(std::move(run), std::move(node));
}

void HostedNode::post(std::move_only_function<void()> work, bool waits) {
  run_.post(
      [self = shared_from_this(), work = std::move(work)]() mutable {
        self->deliver(std::move(work));  // it goes before the node, which an operation refers to
      },
      waits);
}

void HostedNode::deliver(std::move_only_function<void()> work) {
  if (machine_ == nullptr || machine_->host() == nullptr) return;
  machine_->host()->deliver([this, work = std::move(work)]() mutable {
    if (engine() != nullptr) work();
  });
}

void HostedNode::open() {
  const Result<lab::Machine*> machine = run_.place(shared_from_this());
  if (!machine) {
    finish_open(std::unexpected(machine.error()));
    return finish_close();
  }
  machine_ = *machine;
  machine_->after_turn = [this] { look(); };
}

void HostedNode::look() {
  if (machine_ == nullptr) return;
  if (opened_ && engine() != nullptr) {
    engine_ = engine();
    id_ = engine_->id().to_string();
    finish_open(node::NodeFacts{id_, static_cast<const module::Host*>(engine_)->address()});
  }
  if (machine_->state() != lab::Machine::State::off) return;
  finish_open(std::unexpected(machine_->failure().value_or(Error(Code::SHUTDOWN, "the node is closing"))));
  finish_close();
}

void HostedNode::finish_open(Result<node::NodeFacts> facts) {
  if (opened_) std::exchange(opened_, nullptr)(std::move(facts));
}

void HostedNode::finish_close() {
  machine_ = nullptr;
  run_.gate.flush(*this);
  std::unique_lock lock(mutex_);
  accepting_ = false;
  closed_ = true;
  auto closers = std::exchange(closers_, {});
  lock.unlock();
  for (node::Node::Done<void>& done : closers) done({});
  run_.completed();
}

void HostedNode::kill(const std::string& why) {
  if (machine_ == nullptr) return;
  killed_ = why;
  std::exchange(machine_, nullptr)->crash(lab::DiskCrash::power_cut);
  while (!calls_.empty()) calls_.begin()->second->finish({});
  finish_open(std::unexpected(Error(Code::SHUTDOWN, why)));
  finish_close();
}

void HostedNode::visit_stores(const std::function<void(const node::StoreClient&)>& visit) {
  if (engine() == nullptr || machine_->paused()) return;
  const std::lock_guard lock(mutex_);
  machine_->host()->deliver([&] {
    for (node::StoreDoor& door : doors_) {
      if (&door == &doors_.front() || door.store_id() != 0) door.run(visit);
    }
  });
}

std::vector<std::string_view> HostedNode::calls() const {
  std::vector<std::string_view> names;
  for (const auto& [id, call] : calls_) {
    if (call->submission.counts > 0) names.emplace_back(call->submission.name);
  }
  if (opened_) names.emplace_back("open");
  return names;
}

TimeNs HostedNode::next_deadline() const {
  TimeNs first = kNever;
  for (const auto& [id, call] : calls_) first = std::min(first, call->deadline);
  return first;
}

void HostedNode::enforce_deadlines() {
  (void)time_out(
      [&](const Call& call) { return call.skipped != run_.skipped() && call.deadline <= run_.now(); });
}

size_t HostedNode::time_out_rpc_calls() {
  return time_out([](const Call& call) {
    return call.intent.name == "rpc_call" && Faults::may_cancel(call.submission.timeout);
  });
}

size_t HostedNode::time_out(const std::function<bool(const Call&)>& chosen) {
  if (engine() == nullptr || machine_->paused()) return 0;
  std::vector<node::Operation::Submission> overdue;
  for (const auto& [id, call] : calls_) {
    if (chosen(*call)) overdue.push_back(call->submission);
  }
  for (const node::Operation::Submission& call : overdue) {
    machine_->host()->deliver([&] {
      if (const auto found = engine_->cancels.find(call.id); found != engine_->cancels.end())
        found->second.cancel(
            {rt::CancelKind::deadline, fmt::format("task {}: the deadline passed", call.name)});
    });
  }
  return overdue.size();
}

}  // namespace aspen::simulation
