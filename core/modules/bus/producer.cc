#include "core/modules/bus/producer.h"

#include "core/base/codes.h"
#include "core/base/crc32c.h"
#include "core/base/json_field.h"
#include "core/base/loss.h"
#include "core/base/utf8.h"
#include "core/modules/bus/filter.h"
#include "core/modules/bus/limits.h"
#include "core/rt/backoff.h"
#include "core/rt/timeout.h"

namespace aspen::bus {

Producer::Producer(std::string name, const OpenOptions& options, Layout layout,
                   std::function<void()> on_stored)
    : name_(std::move(name)),
      overflow_(options.overflow),
      persistent_(!options.nonce_file.empty()),
      reports_duplicates_(persistent_ && !layout.compares),
      event_bytes_max_(std::min(layout.event_bytes_max, kEventBytesMax)),
      on_stored_(std::move(on_stored)),
      outbox_(layout.shards, options.buffer_bytes != 0 ? options.buffer_bytes : kBufferBytesDefault),
      writers_(layout.shards) {
  counts_.shards = layout.shards;
}

rt::Task<Result<>> Producer::run(rt::Cx& cx, Backend& backend) {
  rt::Region writers(cx);
  for (uint32_t shard = 0; shard < counts_.shards; ++shard)
    writers.spawn("bus writer",
                  [this, &backend, shard](rt::Cx& task) { return write(task, backend, shard); });
  std::ignore = co_await closing_.wait(cx);
  const Result<> drained = co_await rt::timeout(
      cx, kDrainTime, [this](rt::Cx& task) { return wait_until_stored(task, last_ticket_); });
  writers.cancel({rt::CancelKind::shutdown, "the bus is closed"});
  co_await writers.close();
  ended_ = true;
  changed_.notify_all();
  co_return drained;
}

void Producer::close() {
  closing_.set();
  for (const auto& [ticket, emit] : std::exchange(waiting_, {})) {
    emit->result = std::unexpected(Error(Code::CANCELLED, Applied::NO, "the bus is closed"));
    emit->done.set();
  }
}

Result<> Producer::check(Emit& emit) const {
  if (!emit.events.empty() && persistent_ != (emit.options.sequence != 0)) {
    return fail(Code::INVALID_ARGUMENT, "{}",
                persistent_ ? "a bus with a nonce file needs a sequence number, from 1, that is the same for "
                              "this event in every run"
                            : "a sequence number needs a nonce file; name one when you open the bus");
  }
  if (emit.options.sequence > kNumberMax + 1 - emit.events.size())
    return fail(Code::LIMIT_EXCEEDED, "sequence numbers must be below 2^53");
  for (size_t i = 0; i < emit.events.size(); ++i) {
    const Bytes& event = emit.events[i];
    const auto which = [&] {
      return emit.events.size() == 1 ? "the event" : fmt::format("event {} of the batch", i + 1);
    };
    if (event.size() > event_bytes_max_)
      return fail(Code::LIMIT_EXCEEDED, "{} is {} bytes; at most {}", which(), event.size(),
                  event_bytes_max_);
    emit.bytes += event.size() + kEventOverheadBytes;
    if (emit.bytes > kEmitBytesMax)
      return fail(Code::LIMIT_EXCEEDED, "the batch is over {} bytes at {}; split it", kEmitBytesMax, which());
    if (!is_json(event))
      return fail(Code::INVALID_ARGUMENT, "{} is not JSON: {}", which(), quoted(event, 64));
    if (const Result<> shallow = check_json_depth("it", event); !shallow)
      return fail(shallow.error().code, "{} cannot be read: {}", which(), shallow.error().message);
  }
  return {};
}

module::Ordered<> Producer::emit(std::vector<Bytes> events, EmitOptions options) {
  // Leaves the line when its operation ends, however that happens.
  struct Place {
    std::shared_ptr<Producer> producer;
    Emit emit;
    ~Place() {
      if (producer->waiting_.erase(emit.ticket) > 0) producer->admit_waiting();
    }
  };
  std::unique_ptr<Place> place(new Place{shared_from_this(), {std::move(events), std::move(options)}});
  Emit& emit = place->emit;
  if (Result<> checked = check(emit); !checked || emit.events.empty())
    return module::ready(std::move(checked));
  emit.ticket = ++last_ticket_;
  if (overflow_ != Overflow::block || (waiting_.empty() && outbox_.fits(emit.bytes)))
    return module::ready(admit(emit));
  waiting_[emit.ticket] = &emit;
  return [place = std::move(place)](rt::Cx& cx) -> rt::Task<Result<>> {
    Result<> waited = co_await place->emit.done.wait(cx);
    if (place->emit.done.is_set()) co_return place->emit.result;
    place->producer->waiting_.erase(place->emit.ticket);
    if (waited.error().code == Code::DEADLINE_EXCEEDED)
      waited = std::unexpected(place->producer->overflow_error());
    waited.error().applied = Applied::NO;
    place->producer->admit_waiting();
    co_return waited;
  };
}

Result<> Producer::admit(Emit& emit) {
  uint64_t sequence = persistent_ ? emit.options.sequence : last_sequence_ + 1;
  if (sequence <= last_sequence_) {
    return fail(Code::INVALID_ARGUMENT, "the sequence number {} is not above {}, the last one of this handle",
                sequence, last_sequence_);
  }
  const bool full = !outbox_.fits(emit.bytes);
  if (full && overflow_ == Overflow::fail) return std::unexpected(overflow_error());
  last_sequence_ = sequence + emit.events.size() - 1;
  counts_.emitted += emit.events.size();
  if (full && overflow_ == Overflow::drop_newest) {
    note_dropped(emit.events.size());
    return {};
  }
  if (full) note_dropped(outbox_.make_space(emit.bytes));
  // The shard depends only on the key or the sequence number, so a replayed event meets its original.
  const uint32_t key_hash = crc32c(emit.options.key);
  for (Bytes& event : emit.events) {
    const auto shard =
        static_cast<uint32_t>((emit.options.key.empty() ? sequence - 1 : key_hash) % counts_.shards);
    outbox_.push(shard, {sequence++, emit.ticket, std::move(event)});
    writers_[shard].work.notify_one();
  }
  return {};
}

void Producer::note_dropped(uint64_t count) {
  counts_.dropped += count;
  if (count == 0) return;
  report_loss(
      "the bus {} has dropped {} events so far, because its buffer was full; emit more slowly, or enlarge "
      "the buffer",
      name_, counts_.dropped);
}

void Producer::note_duplicates(uint64_t count) {
  // A correct replay would raise the same doubt with each batch.
  if (reports_duplicates_ && count > 0 && counts_.duplicates == 0) {
    report_loss(
        "the bus {} skips events with old sequence numbers, {} so far, and cannot compare them with the "
        "originals; new events need higher numbers or a new nonce file",
        name_, count);
  }
  counts_.duplicates += count;
}

void Producer::admit_waiting() {
  while (!waiting_.empty() && outbox_.fits(waiting_.begin()->second->bytes)) {
    Emit& emit = *waiting_.extract(waiting_.begin()).mapped();
    emit.result = admit(emit);
    emit.done.set();
  }
  changed_.notify_all();
}

rt::Task<Result<>> Producer::write(rt::Cx& cx, Backend& backend, uint32_t shard) {
  Writer& writer = writers_[shard];
  while (true) {
    const Batch batch = outbox_.take(shard);
    if (batch == nullptr) {
      ASPEN_CO_CHECK(co_await writer.work.wait(cx));
      continue;
    }
    const auto append = [&](rt::Cx& task) { return backend.append(task, shard, batch); };
    Result<uint64_t> stored = co_await rt::timeout(cx, kAttemptTimeout, append);
    for (rt::Backoff backoff(kRetryDelayMin, kRetryDelayMax); !stored;) {
      ASPEN_CO_CHECK(cx.checkpoint());
      writer.error = stored.error();
      ++counts_.retries;
      changed_.notify_all();
      ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
      stored = co_await rt::timeout(cx, kAttemptTimeout, append);
    }
    writer.error.reset();
    counts_.stored += *stored;
    note_duplicates(batch->size() - *stored);
    outbox_.finish(shard);
    ASPEN_TEST_ASSERT(counts_.emitted ==
                      counts_.stored + counts_.duplicates + counts_.dropped + outbox_.events());
    admit_waiting();
    on_stored_();
  }
}

module::Ordered<> Producer::flush() {
  return [self = shared_from_this(), ticket = last_ticket_](rt::Cx& cx) {
    return self->wait_until_stored(cx, ticket);
  };
}

rt::Task<Result<>> Producer::wait_until_stored(rt::Cx& cx, uint64_t ticket) {
  const auto pending = [&] {
    return outbox_.oldest_ticket() <= ticket || (!waiting_.empty() && waiting_.begin()->first <= ticket);
  };
  const auto unfinished = [this](Code code, std::string_view why) {
    return std::unexpected(
        Error(code, Applied::MAYBE, fmt::format("{} events are not stored yet: {}", outbox_.events(), why)));
  };
  while (pending()) {
    if (ended_) co_return unfinished(Code::CANCELLED, "the bus is closed");
    if (const Error* error = last_error(); error != nullptr && !error->retryable())
      co_return unfinished(error->code, error->message);
    const Result<> waited = co_await changed_.wait(cx);
    if (waited) continue;
    if (waited.error().code != Code::DEADLINE_EXCEEDED) co_return waited;
    if (const Error* error = last_error()) co_return unfinished(error->code, error->message);
    co_return unfinished(Code::DEADLINE_EXCEEDED, "the back end has not answered in time");
  }
  co_return Result<>();
}

const Error* Producer::last_error() const {
  for (const Writer& writer : writers_) {
    if (writer.error) return &*writer.error;
  }
  return nullptr;
}

Error Producer::overflow_error() const {
  const Error* error = last_error();
  return Error(code::BACKPRESSURE,
               fmt::format("the bus's buffer is full, with {} events: {}", outbox_.events(),
                           error ? error->message : "emit more slowly, or enlarge the buffer"));
}

Statistics Producer::statistics() const {
  Statistics statistics = counts_;
  (ended_ ? statistics.dropped : statistics.buffered) += outbox_.events();
  statistics.buffered_bytes = ended_ ? 0 : outbox_.bytes();
  if (const Error* error = last_error(); error != nullptr && !ended_) statistics.error = error->message;
  return statistics;
}

}  // namespace aspen::bus
