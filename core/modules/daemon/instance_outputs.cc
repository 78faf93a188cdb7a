// Delivers an Instance's outputs, with one task for each queue that has any.
#include "core/base/assert.h"
#include "core/kv_service/named_store.h"
#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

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
    auto round = queue.empty() ? publish_outputs(cx) : send_outputs(cx, queue);
    const Result<> delivered = co_await std::move(round);
    if (!std::exchange(recording_, true))
      launch("daemon delivered", [this](rt::Cx& task) { return record_delivered(task); });
    advance();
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
  for (module::Ordered<Bytes>& sent : window) {
    const Result<Bytes> reply = co_await sent(cx);
    ASPEN_CO_CHECK(count_delivery({false, queue}, reply ? Result<>() : std::unexpected(reply.error())));
    ASPEN_TEST_ASSERT(core_.outputs.queues().at(queue).front().sequence <= core_.history.stored_sequence());
    core_.outputs.pop(queue);
  }
  co_return Result<>();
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
  const std::vector<Bytes> sealed = sealed_causes("");
  const size_t window = sealed.empty() ? kWindowEvents : sealed.size();
  for (const Output& output : core_.outputs.queues().at("")) {
    ASPEN_CO_CHECK(co_await services_.channels.await_policies(cx));
    if (output.sequence > core_.history.stored_sequence() || is_revoked()) break;
    Result<> sent = authorize_output(output.to);
    if (sent) {
      const Bytes& cause = sealed.empty() ? output.cause : sealed[published];
      auto publish = services_.channels.publish_stamped(
          output.to.name, output.data, {name_, from_.life ^ life_mask(), output.sequence, cause},
          output.trace);
      sent = co_await publish(cx);
    }
    outcome = count_delivery(output.to, sent);
    if (!outcome || ++published == window) break;
  }
  ASPEN_CO_CHECK(co_await services_.channels.flush()(cx));
  for (; published > 0; --published) core_.outputs.pop("");
  co_return outcome;
}

// Fails if the output has to be sent again.
Result<> Instance::count_delivery(const Destination& to, const Result<>& outcome) {
  if (outcome) {
    ++core_.counted.outputs;
    ++services_.totals.outputs;
    return {};
  }
  constexpr std::array kPermanent{Code::NOT_FOUND, Code::PERMISSION_DENIED, Code::INVALID_ARGUMENT,
                                  Code::LIMIT_EXCEEDED};
  if (std::ranges::count(kPermanent, outcome.error().code) == 0) return outcome;
  ++services_.totals.outputs_dropped;
  if (std::has_single_bit(++core_.counted.outputs_dropped)) {
    log(LogLevel::warn, "{} dropped an output to {:?} ({} so far): {:?}", label(name_), to.name,
        core_.counted.outputs_dropped, outcome.error().message);
  }
  return {};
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
