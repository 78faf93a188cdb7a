#include "core/node/store_door.h"

#include "core/base/codes.h"
#include "core/base/defaults_gen.h"
#include "core/base/utf8.h"
#include "core/module/progress.h"
#include "core/modules/stores/limits.h"
#include "core/modules/stores/stores.h"
#include "core/node/engine.h"
#include "core/node/engine_thread.h"

namespace aspen::node {
namespace {

// A revoked member can still say what happened, and clean up.
bool works_without_access(Engine& engine, std::string_view operation) {
  return operation == "close group" || (engine.is_member() && operation == "status");
}

// Not of those that carry a program's own words.
bool names_the_store(Code code) {
  return code == Code::NOT_FOUND || code == Code::INVALID_ARGUMENT || code == Code::COMPACTED ||
         code == code::FENCED || code == Code::QUOTA_EXCEEDED || code == Code::UNAVAILABLE ||
         code == Code::DEADLINE_EXCEEDED;
}

TimeNs deadline_of(DurationNs timeout, TimeNs now) {
  return timeout > 0 && timeout < kNever - now && timeout != module::kWhileProgressing ? now + timeout
                                                                                       : kNever;
}

}  // namespace

bool StoreDoor::has_ended() const {
  const stores::View* view = published_view_;
  return view != nullptr && view->ended;
}

uint64_t StoreDoor::store_id() const {
  const stores::View* view = published_view_;
  return view != nullptr ? view->id : 0;
}

// Requires: the engine serves.
bool StoreDoor::is_open() {
  if (!target_ && store_.empty()) target_.emplace(*engine_, engine_->default_store());
  return target_.has_value();
}

module::Activity StoreDoor::describe(const Operation& operation) const {
  const Router& router = target_ && !has_ended() ? *target_->store.router : engine_->router();
  return {.kind = module::Activity::Kind::operation,
          .name = operation.submission.name,
          .object = std::string(operation.about.object.view()),
          .since = operation.pending.since,
          .deadline = operation.pending.deadline,
          .origin = operation.about.origin,
          .awaits = (target_ ? "" : "; its store has not been found yet") + router.obstacle(),
          .on_key = operation.about.on_key,
          .store = store_};
}

Result<> StoreDoor::make_pending(Operation& operation) {
  const TimeNs now = engine_->operations().executor().now();
  const DurationNs timeout = operation.submission.timeout;
  operation.pending = {this, now, deadline_of(timeout, now), nullptr};
  engine_->pending_operations.push_back(operation);
  if (operation.about.lifetime == nullptr) return {};
  const auto cancel = [this, &operation] { operation.about.thread->cancel(*this, operation.submission.id); };
  ASPEN_TRY(operation.pending.tie, operation.about.lifetime->tie(cancel));
  return {};
}

void StoreDoor::finish(Operation& operation, Result<> result) {
  operation.unlink();
  operation.pending.tie.reset();
  in_flight_.fetch_sub(operation.submission.counts, std::memory_order_relaxed);
  operation.finish(std::move(result));
}

void StoreDoor::submit(std::unique_ptr<Operation> operation) {
  Engine& engine = *engine_;
  const auto refuse = [&](const Error& why) {
    finish(*operation, std::unexpected(Error(why.code, why.message)));
  };
  if (!engine.serving()) return refuse({Code::UNAVAILABLE, "the node is not open"});
  if (const Result<>& access = engine.access();
      !access && !works_without_access(engine, operation->submission.name)) {
    return refuse(access.error());
  }
  if (Result<> alive = make_pending(*operation); !alive) return finish(*operation, std::move(alive));
  if (is_open()) return start(std::move(operation));
  rt::Executor& executor = engine.operations().executor();
  const Operation::Submission submission = operation->submission;
  Waiting& waiting =
      waiting_.emplace_back(Waiting{.operation = std::move(operation), .since = executor.now()});
  if (submission.timeout > 0 && submission.timeout < kNever - executor.now()) {
    waiting.timer = std::make_unique<rt::Timer>(executor, [this, id = submission.id] {
      // Not from here, because it destroys the timer.
      engine_->operations().spawn("time out", [this, id](rt::Cx&) -> rt::Task<Result<>> {
        refuse_waiting(id, {Code::DEADLINE_EXCEEDED, Applied::NO,
                            fmt::format("the deadline passed, looking for the store {}{}",
                                        aspen::quoted(store_, stores::kStoreNameBytesMax),
                                        engine_->router().obstacle())});
        co_return Result<>();
      });
    });
    const bool by_step = submission.timeout == module::kWhileProgressing;
    waiting.timer->arm(executor.now() + (by_step ? module::kStepTimeout : submission.timeout));
  }
  find_store();
}

void StoreDoor::run(Work work) {
  if (!engine_->serving() || has_ended()) return;
  if (is_open()) return work(target_->store);
  waiting_.push_back({.operation = nullptr, .work = std::move(work)});
}

void StoreDoor::cancel(uint64_t operation) {
  refuse_waiting(operation, {Code::CANCELLED, Applied::NO, "the caller cancelled the operation"});
  engine_->cancel(operation);
}

void StoreDoor::refuse_waiting(std::optional<uint64_t> operation, const Error& why) {
  for (size_t i = 0; i < waiting_.size();) {
    const Waiting& one = waiting_[i];
    if (one.operation == nullptr || (operation && one.operation->submission.id != *operation)) {
      ++i;
      continue;
    }
    const std::unique_ptr<Operation> refused = std::move(waiting_[i].operation);
    waiting_.erase(waiting_.begin() + static_cast<ptrdiff_t>(i));
    finish(*refused, std::unexpected(why));
  }
}

// An operation that comes during a search may rightly expect a store that the search is too early to see.
void StoreDoor::find_store() {
  if (std::exchange(finding_, true)) return;
  const auto covered = std::make_shared<std::vector<uint64_t>>();
  const auto search = [this, covered](rt::Cx& cx) {
    for (const Waiting& one : waiting_) {
      if (one.operation != nullptr) covered->push_back(one.operation->submission.id);
    }
    return engine_->modules().get<stores::Stores>().open(cx, store_);
  };
  engine_->operations()
      .spawn("find store", search)
      .then([this, covered](rt::Outcome<std::shared_ptr<stores::View>> outcome) {
        finding_ = false;
        Result<std::shared_ptr<stores::View>> found = std::move(outcome).result();
        if (!engine_->serving()) {
          refuse_waiting(std::nullopt, {Code::SHUTDOWN, Applied::NO, "the node is closing"});
          return waiting_.clear();
        }
        if (!found) {
          const Error why(found.error().code, Applied::NO, found.error().message);
          if (covered->empty()) refuse_waiting(std::nullopt, why);
          for (const uint64_t id : *covered) refuse_waiting(id, why);
          if (std::ranges::any_of(waiting_, [](const Waiting& one) { return one.operation != nullptr; }))
            find_store();
          return;
        }
        view_ = *std::move(found);
        published_view_ = view_.get();
        target_.emplace(*engine_, view_->client);
        const TimeNs now = engine_->operations().executor().now();
        for (Waiting& one : std::exchange(waiting_, {})) {
          if (one.operation == nullptr) {
            run(std::move(one.work));
            continue;
          }
          DurationNs& timeout = one.operation->submission.timeout;
          if (timeout > 0 && timeout != module::kWhileProgressing)
            timeout = std::max<DurationNs>(timeout - (now - one.since), 1);
          start(std::move(one.operation));
        }
      });
}

void StoreDoor::start(std::unique_ptr<Operation> operation) {
  Engine& engine = *engine_;
  if (view_ != nullptr && view_->ended) return finish(*operation, std::unexpected(view_->why));
  auto [name, id, timeout, counts] = operation->submission;
  try {
    operation->prepare(*target_, id);
  } catch (...) {
    return finish(*operation, std::unexpected(Error(Code::INTERNAL, rt::current_panic_text())));
  }
  rt::Region& region = *target_->store.operations;
  const TimeNs now = region.executor().now();
  if (timeout == module::kWhileProgressing &&
      std::string_view(static_cast<const module::Host&>(engine).options().defaults.value(
          defaults::kLongOperations)) == "whole")
    timeout = module::kStepTimeout;
  auto join = region.spawn(
      name,
      [&target = *target_, &running = *operation](rt::Cx& cx) {
        cx.origin = running.about.origin;
        return running.run(target, cx);
      },
      timeout == module::kWhileProgressing ? timeout : deadline_of(timeout, now));
  engine.cancels.emplace(id, join);
  join.then([this, &engine, operation = std::move(operation)](rt::Outcome<> outcome) {
    engine.cancels.erase(operation->submission.id);
    Result<> result = std::move(outcome).result();
    if (result) return finish(*operation, std::move(result));
    Error& error = result.error();
    if (engine.serving() && !engine.access()) {
      error = Error(engine.access().error().code, error.applied, engine.access().error().message);
    } else if (view_ != nullptr && view_->ended) {
      error = Error(view_->why.code, error.applied, view_->why.message);
    } else if (view_ != nullptr && names_the_store(error.code)) {
      error.message += fmt::format(" (in the store {})", aspen::quoted(store_, stores::kStoreNameBytesMax));
    }
    finish(*operation, std::move(result));
  });
}

}  // namespace aspen::node
