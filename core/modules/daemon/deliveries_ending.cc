// What becomes of the outputs of a daemon that ends.
//
// One that exits stores them apart from its log, so that a courier can deliver them without the program. One
// that is stopped has no rows any more, so its last host delivers them from memory.
#include "core/base/loss.h"
#include "core/modules/channel/ledger.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

rt::Task<Result<>> Deliveries::store_outbox(rt::Cx& cx) {
  exits_ = true;
  // A queue group usually acknowledges at once.
  for (const TimeNs end = cx.after(kCloseFlushTime); core_.outputs.size() > 0 && cx.now() < end;)
    ASPEN_CO_CHECK(co_await wait_until(cx, changed_, end));
  ASPEN_CO_CHECK(co_await hand_over(cx));
  if (core_.outputs.size() == 0 || ASPEN_MUTANT("daemon-exit-strands-outputs")) co_return Result<>();
  Checkpoint outbox{.position = core_.inbox.accepted()};
  core_.outputs.save(outbox);
  const Bytes encoded = codec::encode(outbox);
  // No checkpoint has that number, and the next epoch deletes the chunks.
  const CheckpointId id{owner_.epoch, UINT64_MAX, outbox.position, 0, encoded.size()};
  const auto write = [&](rt::Cx& task) -> rt::Task<Result<>> {
    for (size_t at = 0; at < encoded.size(); at += kStateChunkBytes)
      ASPEN_CO_CHECK(
          co_await storage_.write_chunk(task, owner_, id, at, encoded.substr(at, kStateChunkBytes)));
    co_return Result<>();
  };
  // A full disk must not prevent the exit.
  if (co_await within(cx, kControlTimeMax, write)) outbox_ = StoredOutbox{id, from_.record.exit.count + 1};
  co_return cx.checkpoint();
}

rt::Task<Result<>> Deliveries::load_outbox(rt::Cx& cx) {
  ASPEN_CO_TRY(outbox_, co_await storage_.find_outbox(cx, from_.record));
  if (!outbox_) co_return fail(kFenced, "its outputs have arrived");
  ASPEN_CO_TRY(Checkpoint outbox, co_await storage_.read_checkpoint(cx, outbox_->id, from_.read_revision));
  core_.restore(outbox);
  co_return Result<>();
}

rt::Task<Result<>> Deliveries::empty_outbox(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await until(cx, [this] { return core_.outputs.size() == 0; }));
  ASPEN_CO_CHECK(co_await hand_over(cx));
  outbox_.reset();
  ASPEN_CO_CHECK(co_await store_progress(cx));
  co_return co_await storage_.truncate(cx, owner_, from_.record.checkpoint, 0);
}

void Deliveries::close() {
  collect();
  const Stage last = std::exchange(stage_, Stage::closed);
  if (ledger_) {
    ledger_->on_change = nullptr;
    ledger_->is_current = nullptr;
    ledger_->paused = true;
  }
  if (last == Stage::idle || core_.outputs.size() == 0) return;
  if (last == Stage::handing_over && !exits_) return ledger_->recall();
  const size_t bytes = core_.outputs.bytes();
  services_.buffered.add(instance_.share(), bytes);
  services_.tasks.spawn(
      "daemon outputs", [this, bytes, self = instance_.shared_from_this()](rt::Cx& cx) -> rt::Task<Result<>> {
        std::ignore =
            co_await within(cx, kLeftOutputsTime, [this](rt::Cx& task) { return await_successor(task); });
        services_.buffered.remove(instance_.share(), bytes);
        co_return Result<>();
      });
}

// Until there is one, the queues go on with what they have.
rt::Task<Result<>> Deliveries::await_successor(rt::Cx& cx) {
  for (rt::Backoff backoff(kRetryDelayMin, kRestartDelayMin);;) {
    ASPEN_CO_TRY(const Stored stored, co_await storage_.read(cx));
    if (!stored.exists() || stored.life != from_.life) break;
    if (!outbox_ && has_ended(stored.record))
      report_loss("{} has exited with undelivered outputs; resume it to deliver them", label(name_));
    const bool has_successor = stored.record.epoch != owner_.epoch;
    // A volatile daemon that restarts has lost them.
    if (has_successor && outbox_ && ledger_ &&
        (has_ended(stored.record) || !stored.record.settings.is_volatile))
      ledger_->recall();
    if (has_successor || !outbox_) co_return Result<>();
    ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
  rt::Region queues(cx);
  for (const auto& [queue, outputs] : core_.outputs.queues())
    queues.spawn("daemon outputs",
                 module::Ordered<>([this, outputs](rt::Cx& task) { return deliver_left(task, outputs); }));
  co_await queues.close();
  co_return Result<>();
}

rt::Task<Result<>> Deliveries::deliver_left(rt::Cx& cx, std::list<Output> outputs) {
  const std::vector<Bytes> sealed = signer_.seal(outputs, outputs.size());
  for (size_t index = 0; !outputs.empty(); outputs.pop_front(), ++index) {
    const Output& output = outputs.front();
    if (is_done(Outputs::queue_of(output.to), output.sequence)) continue;
    if (output.to.is_channel && !co_await services_.channels.await_policies(cx)) break;
    if (signer_.awaits_assignment() || instance_.is_revoked() || !instance_.authorize_output(output.to))
      break;
    const Bytes& cause = sealed.empty() ? output.cause : sealed[index];
    if (output.to.is_channel) {
      channel::Stamped message = stamped(output, cause);
      message.may_repeat |= !ledger_ || ledger_->was_published(output.sequence);
      auto queued = services_.channels.publish_stamped(nullptr, std::move(message));
      if (!co_await queued(cx)) break;
    } else {
      auto sent = services_.senders.submit(
          output.to.name, output.data, false,
          {.source = Source{name_, from_.life, output.sequence, 0, cause}, .headers = output.trace});
      if (!co_await sent(cx)) break;
    }
  }
  if (!outputs.empty()) {
    services_.totals.outputs_dropped += outputs.size();
    report_loss(
        "{} was stopped, and {} of its outputs may be lost, the first to {:?}; wait until `outputs_pending` "
        "is 0 before a stop",
        label(name_), outputs.size(), outputs.front().to.name);
  }
  co_return Result<>();
}

}  // namespace aspen::daemon
