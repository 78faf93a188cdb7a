// Delivers an Instance's outputs, with one task for each queue that has any.
#include "core/base/assert.h"
#include "core/kv_service/named_store.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {
namespace {

// Sending the output again would not help.
bool is_refusal_of_output(const Error& error) {
  constexpr std::array kPermanent{Code::NOT_FOUND, Code::PERMISSION_DENIED, Code::INVALID_ARGUMENT,
                                  Code::LIMIT_EXCEEDED};
  return std::ranges::count(kPermanent, error.code) > 0;
}

}  // namespace

void Instance::start_deliveries() {
  claim_tenure();
  for (const auto& [queue, outputs] : core_.outputs.queues()) {
    if (deliverable(queue) && delivering_.insert(queue).second)
      launch("daemon outputs", [this, queue](rt::Cx& cx) { return deliver(cx, queue); });
  }
}

bool Instance::deliverable(const std::string& queue) const {
  const auto found = core_.outputs.queues().find(queue);
  return found != core_.outputs.queues().end() &&
         found->second.front().sequence <= core_.history.stored_sequence() && !is_revoked() &&
         !awaits_tenure();
}

bool Instance::fits_window(const Output& output, size_t outputs, size_t bytes) const {
  return outputs < kWindowEvents && bytes < kWindowBytes &&
         output.sequence <= core_.history.stored_sequence();
}

rt::Task<Result<>> Instance::deliver(rt::Cx& cx, std::string queue) {
  for (rt::Backoff backoff = kRetries; deliverable(queue);) {
    ASPEN_CO_CHECK(cx.checkpoint());
    while (!co_await skip_kept_outputs(cx, queue)) ASPEN_CO_CHECK(co_await cx.sleep(kRetryDelayMax));
    if (!deliverable(queue)) break;
    auto round = queue.empty() ? publish_outputs(cx) : send_outputs(cx, queue);
    const Result<> delivered = co_await std::move(round);
    note_delivered();
    if (!delivered) ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
  delivering_.erase(queue);
  co_return Result<>();
}

rt::Task<Result<>> Instance::send_outputs(rt::Cx& cx, std::string queue) {
  std::vector<module::Ordered<Bytes>> window;
  size_t bytes = 0;
  const Result<> allowed = authorize_output({false, queue});
  const std::vector<Bytes> sealed = sealed_causes(queue);
  for (uint64_t previous = 0; const Output& output : core_.outputs.queues().at(queue)) {
    if (!fits_window(output, window.size(), bytes)) break;
    bytes += output.cost();
    if (!allowed) {
      window.push_back(module::ready<Bytes>(std::unexpected(allowed.error())));
      continue;
    }
    const Bytes& cause = sealed.empty() ? output.cause : sealed[window.size()];
    window.push_back(services_.senders.submit(
        queue, output.data, false,
        {.source =
             Source{name_, from_.life, output.sequence, std::exchange(previous, output.sequence), cause},
         .headers = output.trace}));
  }
  std::vector<Error> refusals;
  for (module::Ordered<Bytes>& sent : window) {
    const Result<Bytes> reply = co_await sent(cx);
    if (!reply && is_refusal_of_output(reply.error())) {
      refusals.push_back(reply.error());
      continue;
    }
    // A receiver that has a later output has the earlier ones too.
    if (!refusals.empty() && reply) co_return Result<>();
    if (!refusals.empty()) break;
    ASPEN_CO_CHECK(reply);
    pop_delivered(queue);
  }
  window.clear();
  co_return co_await keep_outputs(cx, queue, std::move(refusals));
}

// A daemon of a restored store reuses the original's life and numbers, which subscribers would take for
// repetitions. So it masks the life in its stamps. It masks those that it receives too, and so still knows
// the repetitions of the daemons that were restored with it.
uint64_t Instance::life_mask() const {
  const module::StoreName* store = services_.node.named;
  if (store == nullptr) return 0;
  const uint64_t first = node::first_revision_of_store(store->id);
  if (life() >= first && life() < first + node::kNamedRevisionsApart) return 0;
  return first / node::kNamedRevisionsApart * node::kNamedRevisionsEnd;
}

// One at a time: after a later output, subscribers would take an earlier one for a repetition.
rt::Task<Result<>> Instance::publish_outputs(rt::Cx& cx) {
  size_t published = 0;
  Result<> outcome;
  std::vector<Error> refusals;
  const std::vector<Bytes> sealed = sealed_causes("");
  const size_t window = sealed.empty() ? kWindowEvents : sealed.size();
  for (const Output& output : core_.outputs.queues().at("")) {
    ASPEN_CO_CHECK(co_await services_.channels.await_policies(cx));
    if (output.sequence > core_.history.stored_sequence() || is_revoked()) break;
    Result<> sent = authorize_output(output.to);
    if (sent) {
      if (!refusals.empty()) break;
      const Bytes& cause = sealed.empty() ? output.cause : sealed[published];
      auto publish = services_.channels.publish_stamped(
          output.to.name, output.data, {name_, from_.life ^ life_mask(), output.sequence, cause},
          output.trace);
      sent = co_await publish(cx);
    }
    if (sent) {
      ++published;
    } else if (is_refusal_of_output(sent.error())) {
      refusals.push_back(sent.error());
    } else {
      outcome = sent;
    }
    if (!outcome || published + refusals.size() == window) break;
  }
  ASPEN_CO_CHECK(co_await services_.channels.flush()(cx));
  for (; published > 0; --published) pop_delivered("");
  ASPEN_CO_CHECK(co_await keep_outputs(cx, "", std::move(refusals)));
  co_return outcome;
}

void Instance::pop_delivered(const std::string& queue) {
  ASPEN_TEST_ASSERT(core_.outputs.queues().at(queue).front().sequence <= core_.history.stored_sequence());
  ++core_.counted.outputs;
  ++services_.totals.outputs;
  core_.outputs.pop(queue);
}

rt::Task<Result<>> Instance::keep_outputs(rt::Cx& cx, std::string queue, std::vector<Error> refusals) {
  if (refusals.empty()) co_return Result<>();
  const std::vector<Bytes> sealed = sealed_causes(queue);
  std::vector<Quarantined> rows;
  for (size_t bytes = 0; const Output& output : core_.outputs.queues().at(queue)) {
    const size_t index = rows.size();
    if (index == std::min(refusals.size(), kQuarantineEventsMax) || bytes >= kBatchBytes) break;
    bytes += output.cost();
    rows.push_back(
        {.suspect = {codec::decode<Cause>(output.cause, "cause").value_or(Cause{}).position, 1},
         .reason = fmt::format("the output to {:?} was refused: {}", output.to.name, refusals[index].message),
         .time = std::max<WallNs>(cx.env().wall_now(), 0),
         .input = {.channel = output.to.is_channel ? output.to.name : "",
                   .data = output.data,
                   .source = Source{name_, life(), output.sequence, 0,
                                    sealed.empty() ? output.cause : sealed[index]},
                   .headers = output.trace}});
    rows.back().to.emplace(output.to);
  }
  // A write that failed may have been applied, so these must not be sent any more.
  for (;;) {
    const Result<> kept = co_await keep(cx, rows);
    if (kept) break;
    if (kept.error().code == code::BACKPRESSURE) rows.resize(1);
    note_delivered();
    ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
  }
  services_.totals.outputs_dropped += rows.size();
  core_.counted.outputs_dropped += rows.size();
  for (size_t i = 0; i < rows.size(); ++i) core_.outputs.pop(queue);
  co_return Result<>();
}

rt::Task<Result<>> Instance::skip_kept_outputs(rt::Cx& cx, std::string queue) {
  if (from_.record.quarantined == 0 || ASPEN_MUTANT("daemon-sends-kept-outputs")) co_return Result<>();
  if (!settled_) {
    ASPEN_CO_TRY(Tally tally, co_await storage_.read_tally(cx, from_));
    if (!settled_) settled_ = std::move(tally.settled);
  }
  const auto kept = std::ranges::find(*settled_, queue, &Tally::Settled::queue);
  if (kept == settled_->end()) co_return Result<>();
  const Outputs::Queues& queues = core_.outputs.queues();
  while (queues.contains(queue) && queues.at(queue).front().sequence <= kept->sequence)
    core_.outputs.pop(queue);
  note_delivered();
  co_return Result<>();
}

void Instance::note_delivered() {
  if (!std::exchange(recording_, true))
    launch("daemon delivered", [this](rt::Cx& task) { return record_delivered(task); });
  advance();
}

// Spares the next host from sending them again.
rt::Task<Result<>> Instance::record_delivered(rt::Cx& cx) {
  while (from_.record.delivered < core_.outputs.delivered()) {
    ASPEN_CO_CHECK(co_await cx.sleep(kDeliveredDelay));
    from_.record.delivered = core_.outputs.delivered();
    ASPEN_CO_CHECK(co_await storage_.update(
        cx, owner_, [this](Record& record) { record.delivered = from_.record.delivered; }));
  }
  recording_ = false;
  co_return Result<>();
}

}  // namespace aspen::daemon
