// Creates an Instance's object, and gives it the stored state.
#include "core/base/codes.h"
#include "core/base/loss.h"
#include "core/modules/daemon/host_limits.h"
#include "core/modules/daemon/instance.h"
#include "core/modules/daemon/model_events.h"
#include "core/modules/daemon/placement/versions.h"

namespace aspen::daemon {

rt::Task<Result<>> Instance::load(rt::Cx& cx) {
  if (state_bytes_max() > kStateBytesMax) ASPEN_CO_CHECK(co_await services_.can_keep_work(cx, name_));
  core_.outputs.skip_through(from_.record.delivered);
  ASPEN_CO_CHECK(co_await initialize(cx, Callback::constructor, work(WorkKind::create)));
  const CheckpointId id = from_.record.checkpoint;
  ASPEN_INSTANCE_EVENT("restore {}", id.position);
  if (id.bytes == 0) co_return Result<>();
  ASPEN_CO_TRY(rt::Window::Permit permit,
               co_await services_.restoring.enter(cx, std::min<uint64_t>(id.bytes, kRestoringBytesMax / 4)));
  ASPEN_CO_TRY(Checkpoint checkpoint, co_await storage_.read_checkpoint(cx, id, from_.read_revision));
  core_.restore(checkpoint);

  Work item = work(WorkKind::restore);
  item.size = id.state_bytes;
  item.version = notes().state_version.value_or(version());
  if (!queue_->streams_restore()) item.data.reserve(item.size);
  do {
    ASPEN_CO_TRY(const Bytes part, co_await read_state(cx));
    item.data += part;
  } while (!queue_->streams_restore() && restored_bytes_ < item.size);
  // A restore that hangs must not hold up the other daemons.
  rt::Timer patience(cx.executor(), [&permit] { permit.reset(); });
  patience.arm(cx.after(kRecheckPeriod));
  co_return co_await initialize(cx, Callback::restore, std::move(item));
}

rt::Task<Result<Bytes>> Instance::read_state(rt::Cx& cx) {
  Result<Bytes> part =
      co_await storage_.read_state(cx, from_.record.checkpoint, from_.read_revision, restored_bytes_);
  // The program may swallow the error and go on with half a state.
  if (!part && !cx.cancelled()) end(part.error());
  if (part && !part->empty()) {
    restored_bytes_ += part->size();
    initialize_by_ = cx.after(restore_time_max());
  }
  co_return part;
}

Divergence Instance::note_foreign_reads() const {
  const std::string part = foreign_part(reads_, version(), queue_->options().compatible);
  if (part.empty()) return {};
  const std::string text =
      fmt::format("version {} has read {} on node {}", version(), part, owner_.host.short_string());
  report_loss(
      "{} may have a wrong state: {}; declare that as `compatible`, or use the defaults of 0.5, which refuse "
      "it",
      label(name_), text);
  return {std::max<uint64_t>(from_.record.checkpoint.position, 1), text};
}

Error Instance::raised(Callback callback, const Error& error) const {
  return {code::REMOTE_ERROR, Applied::NO,
          fmt::format("{}{} of {} failed on node {}: {}", callback == Callback::constructor ? "the " : "",
                      to_string(callback), label(name_), owner_.host.short_string(), error.message)};
}

rt::Task<Result<>> Instance::initialize(rt::Cx& cx, Callback callback, Work item) {
  const auto call = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(task.checkpoint());
    initialized_.reset();
    initialize_by_ = task.after(restore_time_max());
    queue_->submit(
        std::move(item),
        [this](Result<Bytes> result, const std::vector<Effect>&) {
          initialized_ = std::move(result);
          changed_.notify_all();
        },
        [self = shared_from_this()](rt::Cx& reader, const Bytes&) { return self->read_state(reader); });
    while (!initialized_ && task.now() < initialize_by_)
      ASPEN_CO_CHECK(co_await wait_until(task, changed_, initialize_by_));
    const Result<Bytes> outcome =
        std::exchange(initialized_, std::nullopt)
            .value_or(fail(Code::DEADLINE_EXCEEDED,
                           "it took over {} s; raise daemon_restore_seconds in ASPEN_LIMITS",
                           restore_time_max() / kSecond));
    if (outcome) co_return task.checkpoint();
    // A spawn's snapshot is the caller's.
    failed_to_start_ = callback == Callback::constructor || how_ != Start::spawn;
    co_return std::unexpected(raised(callback, outcome.error()));
  };
  auto called = how_ == Start::restart && probes(from_.record) ? probe(cx, callback, 0, call) : call(cx);
  co_return co_await std::move(called);
}

}  // namespace aspen::daemon
