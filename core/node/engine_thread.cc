#include "core/node/engine_thread.h"

#include <cstdlib>
#include <list>
#include <mutex>
#include <thread>

#include "core/base/blocked_signals.h"
#include "core/base/limit_settings.h"
#include "core/base/limits.h"
#include "core/node/copy_check.h"
#include "core/node/engine.h"
#include "core/node/system_platform.h"

namespace aspen::node {
namespace {

TimeNs after(TimeNs now, DurationNs duration) {
  return duration > kNever - now ? kNever : now + duration;
}

// glibc returns free memory to the system at twice the size of the largest block that it has unmapped
// (mallopt(3)). With messages of 1 MiB it would shrink and refault its heap for each one, which takes a third
// of their CPU time. Freeing one larger, untouched block prevents that, and overrides no setting of the
// program.
void keep_heap_for_large_messages() {
  void* volatile block = std::malloc(8u << 20);
  std::free(block);
}

class SystemThread final : public EngineThread {
 public:
  explicit SystemThread(NodeOptions options) : options_(std::move(options)) {}
  ~SystemThread() override;

  void start(Node::Done<NodeFacts> opened) override;
  void close(Node::Done<void> done) override;
  Node::OperationId enqueue(StoreDoor& door, const char* name, DurationNs timeout, bool waits,
                            std::unique_ptr<Operation> operation) override;
  StoreDoor& add_door(std::string store) override;
  void run(StoreDoor& door, StoreDoor::Work work) override {
    post([&door, work = std::move(work)]() mutable { door.run(std::move(work)); });
  }
  void cancel(StoreDoor& door, Node::OperationId id) override {
    post([&door, id] { door.cancel(id); });
  }
  ProgramMachine::Ways machine_ways() override {
    constexpr DurationNs kPatience = 2 * kSecond;
    loop_.loan()->forbid();
    return {[this](std::move_only_function<void()> work) { loop_.post(std::move(work)); }, kPatience};
  }
  std::shared_ptr<rt::Loan> loan() const override { return loop_.loan(); }

 private:
  void post(std::invocable auto work) {
    const std::lock_guard lock(mutex_);
    if (accepting_) loop_.post(std::move(work));
  }
  void main(Node::Done<NodeFacts> opened);
  void begin_close();
  void closed();

  rt::Loop loop_;
  NodeOptions options_;
  std::mutex mutex_;
  bool accepting_ = true;  // guarded by mutex_, as the next three
  bool closed_ = false;
  std::vector<Node::Done<void>> closers_;
  std::list<StoreDoor> doors_;
  std::atomic<uint64_t> next_operation_{1};
  std::atomic<size_t> in_flight_{0};
  Engine* engine_ = nullptr;  // these on the engine thread, while it runs
  rt::Region* opening_ = nullptr;
  std::thread thread_;
};

void SystemThread::start(Node::Done<NodeFacts> opened) {
  BlockedSignals blocked;
  thread_ = std::thread([this, opened = std::move(opened)]() mutable { main(std::move(opened)); });
  ++running;
}

StoreDoor& SystemThread::add_door(std::string store) {
  const std::lock_guard lock(mutex_);
  return doors_.emplace_back(engine_, in_flight_, std::move(store));
}

void SystemThread::main(Node::Done<NodeFacts> opened) {
  keep_heap_for_large_messages();
  SystemPlatform platform(loop_);
  Engine engine(platform, options_);
  rt::Region opening(loop_.executor());
  engine_ = &engine;
  opening_ = &opening;
  auto open = [this, &platform, &engine](rt::Cx& cx) -> rt::Task<Result<NodeFacts>> {
    const bool member = options_.mode == Mode::found || options_.mode == Mode::join;
    Result<NodeFacts> facts;
    if (member) {
      if (auto unique = co_await refuse_copy(cx, platform, options_.dir); !unique)
        facts = std::unexpected(unique.error());
    }
    if (facts) facts = co_await engine.open(cx);
    if (facts && member) record_run(options_.dir, facts->address);
    if (!facts) {
      // What came up goes down before the caller hears of it: the directory and the address are free then. It
      // is no part of what was cancelled, and a mask would end with its cleanup budget.
      rt::Region closing(cx.executor());
      closing.spawn("undo open", [&engine](rt::Cx& cx) { return engine.close(cx); });
      co_await closing.close();
    }
    co_return facts;
  };
  opening.spawn("open", open, after(loop_.executor().now(), options_.open_timeout))
      .then([opened = std::move(opened)](rt::Outcome<NodeFacts> outcome) mutable {
        opened(std::move(outcome).result());
      });
  loop_.run();
}

SystemThread::~SystemThread() {
  if (!thread_.joinable()) return;  // it was never started: the process is out of threads
  close([](Result<>) {});
  thread_.join();
}

void SystemThread::close(Node::Done<void> done) {
  std::unique_lock lock(mutex_);
  if (closed_) {
    lock.unlock();
    return done({});
  }
  closers_.push_back(std::move(done));
  if (std::exchange(accepting_, false)) loop_.post([this] { begin_close(); });
}

// An open that is still under way ends first.
void SystemThread::begin_close() {
  opening_->cancel({rt::CancelKind::shutdown, "the node is closing"});
  opening_->close([this] {
    auto region = std::make_shared<rt::Region>(loop_.executor());
    region->spawn("close", [this](rt::Cx& cx) { return engine_->close(cx); })
        .then([this, region](rt::Outcome<>) { region->close([this, region] { closed(); }); });
  });
}

void SystemThread::closed() {
  std::vector<Node::Done<void>> closers;
  {
    std::lock_guard lock(mutex_);
    closed_ = true;
    closers = std::exchange(closers_, {});
  }
  --running;
  for (Node::Done<void>& done : closers) done({});
  loop_.stop();
}

Node::OperationId SystemThread::enqueue(StoreDoor& door, const char* name, DurationNs timeout, bool waits,
                                        std::unique_ptr<Operation> operation) {
  Node::OperationId id = next_operation_.fetch_add(1, std::memory_order_relaxed);
  std::unique_lock lock(mutex_);
  if (!accepting_) {
    lock.unlock();
    operation->finish(std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closed")));
    return id;
  }
  const size_t counts = waits ? 0 : 1;
  size_t in_flight = in_flight_.fetch_add(counts, std::memory_order_relaxed);
  const uint64_t most = limit_setting(LimitSetting::operations, limits::kOpsInFlightMax);
  if (in_flight >= most && counts > 0 && !operation->essential) {
    loop_.post([this, in_flight, most, operation = std::move(operation)] {
      in_flight_.fetch_sub(1, std::memory_order_relaxed);
      operation->finish(fail(Code::OVERLOADED,
                             "{} operations are in flight; at most {}, unless ASPEN_LIMITS sets `operations`",
                             in_flight, most));
    });
    return id;
  }
  operation->submission = {name, id, timeout, counts};
  loop_.post([&door, operation = std::move(operation)]() mutable { door.submit(std::move(operation)); });
  return id;
}

}  // namespace

std::unique_ptr<EngineThread> EngineThread::make(NodeOptions options) {
  if (const Make other = stand_in) return other(std::move(options));
  return std::make_unique<SystemThread>(std::move(options));
}

}  // namespace aspen::node
