#include "core/modules/daemon/deliveries.h"

#include "core/base/crc32c.h"
#include "core/modules/channel/ledger.h"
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

void Deliveries::start() {
  if (!instance_.owns()) return;
  if (stage_ == Stage::idle) {
    stage_ = Stage::opening;
    launch("daemon outputs", [this, end = core_.inbox.accepted()](rt::Cx& cx) { return open(cx, end); });
    signer_.claim_assignment([this] { start(); });
  }
  for (const auto& [queue, outputs] : core_.outputs.queues()) {
    if (deliverable(queue) && delivering_.insert(queue).second)
      launch("daemon outputs", [this, queue](rt::Cx& cx) { return deliver(cx, queue); });
  }
}

bool Deliveries::deliverable(const std::string& queue) const {
  const auto found = core_.outputs.queues().find(queue);
  return found != core_.outputs.queues().end() &&
         found->second.front().sequence <= core_.history.stored_sequence() && !instance_.is_revoked() &&
         !signer_.awaits_assignment() && (!queue.empty() || stage_ == Stage::open);
}

size_t Deliveries::window(const std::string& queue) const {
  size_t count = 0;
  for (size_t bytes = 0; const Output& output : core_.outputs.queues().at(queue)) {
    if (count == kWindowEvents || bytes >= kWindowBytes || output.sequence > core_.history.stored_sequence())
      break;
    bytes += output.cost();
    ++count;
  }
  return count;
}

rt::Task<Result<>> Deliveries::deliver(rt::Cx& cx, std::string queue) {
  for (rt::Backoff backoff = kRetries; deliverable(queue);) {
    ASPEN_CO_CHECK(cx.checkpoint());
    Result<> delivered = co_await load_kept(cx);
    if (delivered && queue.empty()) delivered = co_await services_.channels.await_policies(cx);
    while (delivered && deliverable(queue) &&
           is_done(queue, core_.outputs.queues().at(queue).front().sequence))
      core_.outputs.pop(queue);
    if (delivered && deliverable(queue)) {
      auto round = queue.empty() ? publish(cx) : send(cx, queue);
      delivered = co_await std::move(round);
    }
    note_progress();
    if (!delivered) ASPEN_CO_CHECK(co_await cx.sleep(backoff.next()));
  }
  delivering_.erase(queue);
  co_return Result<>();
}

rt::Task<Result<>> Deliveries::send(rt::Cx& cx, std::string queue) {
  const size_t count = window(queue);
  std::vector<module::Ordered<Bytes>> round;
  const Result<> allowed = instance_.authorize_output({false, queue});
  const std::vector<Bytes> sealed = signer_.seal(core_.outputs.queues().at(queue), count);
  for (uint64_t previous = 0; const Output& output : core_.outputs.queues().at(queue)) {
    if (round.size() == count) break;
    if (!allowed) {
      round.push_back(module::ready<Bytes>(std::unexpected(allowed.error())));
      continue;
    }
    const Bytes& cause = sealed.empty() ? output.cause : sealed[round.size()];
    round.push_back(services_.senders.submit(
        queue, output.data, false,
        {.source =
             Source{name_, from_.life, output.sequence, std::exchange(previous, output.sequence), cause},
         .headers = output.trace}));
  }
  std::vector<Error> refusals;
  for (module::Ordered<Bytes>& sent : round) {
    const Result<Bytes> reply = co_await sent(cx);
    if (!reply && is_refusal_of_output(reply.error())) {
      refusals.push_back(reply.error());
      continue;
    }
    // A receiver that has a later output has the earlier ones too.
    if (!refusals.empty() && reply) co_return Result<>();
    if (!refusals.empty()) break;
    ASPEN_CO_CHECK(reply);
    core_.outputs.pop(queue);
    count_delivered();
  }
  round.clear();
  co_return co_await keep(cx, queue, std::move(refusals));
}

// One at a time: after a later output, subscribers would take an earlier one for a repetition.
rt::Task<Result<>> Deliveries::publish(rt::Cx& cx) {
  const Outputs::Queues& queues = core_.outputs.queues();
  const size_t count = window("");
  const std::vector<Bytes> sealed = signer_.seal(queues.at(""), count);
  for (size_t i = 0; i < count && deliverable(""); ++i) {
    if (is_done("", queues.at("").front().sequence)) {
      core_.outputs.pop("");
      continue;
    }
    std::vector<Error> refusals;
    for (auto it = queues.at("").begin(); i + refusals.size() < count; ++it) {
      const Result<> allowed = instance_.authorize_output(it->to);
      if (allowed) break;
      refusals.push_back(allowed.error());
      if (ledger_->was_published(it->sequence)) break;  // the next may be done
    }
    if (!refusals.empty()) co_return co_await keep(cx, "", std::move(refusals));
    const Output& output = queues.at("").front();
    auto queued = services_.channels.publish_stamped(
        ledger_, stamped(output, sealed.empty() ? output.cause : sealed[i]));
    const Result<> sent = co_await queued(cx);
    collect();
    if (std::exchange(ledger_->has_new_creditor, false)) co_return co_await store_progress(cx);
    if (!sent && is_refusal_of_output(sent.error()))
      co_return co_await keep(cx, "", std::vector(1, sent.error()));
    ASPEN_CO_CHECK(sent);
    ASPEN_CO_CHECK(co_await services_.channels.await_policies(cx));
  }
  co_return Result<>();
}

channel::Stamped Deliveries::stamped(const Output& output, Bytes cause) {
  if (doubtful_ != 0 && cause_of(output).position > doubtful_) doubtful_ = 0;
  channel::Stamp stamp{name_, from_.life ^ instance_.life_mask(), output.sequence, std::move(cause)};
  return {output.to.name, output.data, std::move(stamp), output.trace, doubtful_ != 0};
}

rt::Task<Result<>> Deliveries::keep(rt::Cx& cx, std::string queue, std::vector<Error> refusals) {
  if (refusals.empty()) co_return Result<>();
  // The Tally covers all earlier outputs, except those that the Progress names.
  if (queue.empty() && core_.outputs.has_unsettled()) ASPEN_CO_CHECK(co_await store_progress(cx));
  const std::vector<Bytes> sealed = signer_.seal(core_.outputs.queues().at(queue), refusals.size());
  std::vector<Quarantined> rows;
  for (size_t bytes = 0; const Output& output : core_.outputs.queues().at(queue)) {
    const size_t index = rows.size();
    if (index == std::min(refusals.size(), kQuarantineEventsMax) || bytes >= kBatchBytes) break;
    bytes += output.cost();
    rows.push_back(
        {.suspect = {cause_of(output).position, 1},
         .reason = fmt::format("the output to {:?} was refused: {}", output.to.name, refusals[index].message),
         .time = std::max<WallNs>(cx.env().wall_now(), 0),
         .input = {.channel = output.to.is_channel ? output.to.name : "",
                   .data = output.data,
                   .source = Source{name_, from_.life, output.sequence, 0,
                                    sealed.empty() ? output.cause : sealed[index]},
                   .headers = output.trace}});
    rows.back().to.emplace(output.to);
  }
  // A write that failed may have been applied, so these must not be sent any more.
  for (;;) {
    const Result<> kept = co_await quarantine_.keep(cx, rows);
    if (kept) break;
    if (kept.error().code == code::BACKPRESSURE) rows.resize(1);
    note_progress();
    ASPEN_CO_CHECK(co_await cx.sleep(kRecheckPeriod));
  }
  services_.totals.outputs_dropped += rows.size();
  core_.counted.outputs_dropped += rows.size();
  for (size_t i = 0; i < rows.size(); ++i) core_.outputs.pop(queue);
  co_return Result<>();
}

rt::Task<Result<>> Deliveries::load_kept(rt::Cx& cx) {
  if (kept_ || from_.record.quarantined == 0 || ASPEN_MUTANT("daemon-sends-kept-outputs"))
    co_return Result<>();
  ASPEN_CO_TRY(Tally tally, co_await storage_.read_tally(cx, from_));
  if (!kept_) kept_ = std::move(tally.settled);
  co_return Result<>();
}

bool Deliveries::is_done(const std::string& queue, uint64_t sequence) {
  if (queue.empty() && ledger_ && ledger_->was_published(sequence))
    return ledger_->debts_of(sequence).empty();
  return kept_ && std::ranges::any_of(*kept_, [&](const Tally::Settled& one) {
           return one.queue == queue && sequence <= one.sequence;
         });
}

// Later outputs may have passed it, so it is the only one of a life of its own. No revision is that high.
rt::Task<Result<>> Deliveries::redo(rt::Cx& cx, Quarantined row) {
  const Destination& to = *row.to;
  if (to.is_channel) ASPEN_CO_CHECK(co_await services_.channels.await_policies(cx));
  if (instance_.is_revoked())
    co_return fail(Code::PERMISSION_DENIED, "the author of {} was revoked; resume it first", label(name_));
  ASPEN_CO_CHECK(instance_.authorize_output(to));
  const uint64_t own_life =
      (uint64_t{1} << 63U) | ((uint64_t{crc32c(std::to_string(from_.life))} << 32U) + row.id);
  const Input& input = row.input;
  const Bytes cause = input.source ? input.source->cause : "";
  if (to.is_channel) {
    channel::Stamped output{
        to.name, input.data, {name_, own_life ^ instance_.life_mask(), 1, cause}, input.headers};
    co_return co_await services_.channels.deliver_stamped(cx, std::move(output));
  }
  auto sent = services_.senders.submit(
      to.name, input.data, false, {.source = Source{name_, own_life, 1, 0, cause}, .headers = input.headers});
  ASPEN_CO_CHECK(co_await sent(cx));
  co_return Result<>();
}

}  // namespace aspen::daemon
