// How the leader tells a producer's resend from new data under old numbers: it reads the originals.
// The replicated rule knows only numbers, so nothing more is stored.
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/modules/eventlog/host.h"

namespace aspen::eventlog {

rt::Task<Result<Remark>> Replica::compare(rt::Cx& cx, uint64_t session, const Append& append,
                                          Appended skipped) {
  if (skipped.duplicates == 0 || append.count == 0 || ASPEN_MUTANT("eventlog-resend-not-compared"))
    co_return Remark::none;
  ProducerRow producer;
  if (group() != nullptr)
    producer = storage_->inspect([&](const State& state) { return state.producer_row(append.producer); });
  const Result<Remark> remark = co_await originals_.compare(cx, session, append, skipped, producer);
  if (remark && (*remark != Remark::uncompared || leading())) co_return remark;
  if (*append.on_change == ChangedResend::skip || (!remark && remark.error().code == Code::CORRUPT))
    co_return Remark::uncompared;
  // The writer tries again, so a change of leader refuses no resend.
  co_return std::unexpected(
      Error(Code::UNAVAILABLE, Applied::MAYBE,
            fmt::format("{} cannot read the originals of a resend now", title(name()))));
}

rt::Task<Result<Reply>> Replica::serve_with_remarks(rt::Cx& cx, const module::Caller& caller,
                                                    const Write& write) {
  Write proposal = without_remarks(write);
  std::vector<Remark> remarks(write.items.size());
  std::vector<uint64_t> compared(write.items.size());
  std::set<std::string_view> producers;
  for (size_t i = 0; i < write.items.size(); ++i) {
    const auto* append = std::get_if<Append>(&write.items[i]);
    if (append == nullptr || !append->on_change) continue;
    ASPEN_CO_CHECK(leading());
    const Appended skipped = storage_->inspect([&](const State& state) {
      if (state.producers.size() >= producers_max() && producers.insert(append->producer).second &&
          state.sequence_of(append->producer) == 0)
        remarks[i] = Remark::forgotten;
      return state.duplicates_in(*append);
    });
    if (*append->on_change == ChangedResend::skip || skipped.duplicates == 0) continue;
    ASPEN_CO_TRY(remarks[i], co_await compare(cx, write.session, *append, skipped));
    compared[i] = skipped.duplicates;
    // The new records behind the duplicates must not be stored. A malformed item stores nothing, and the
    // session keeps that verdict for a retry.
    if (remarks[i] != Remark::none) proposal.items[i] = Append{1, {}};
  }
  ASPEN_CO_TRY(Written written, expect<Written>(co_await serve(cx, caller, proposal)));
  for (size_t i = 0; i < std::min(written.outcomes.size(), write.items.size()); ++i) {
    const auto* append = std::get_if<Append>(&write.items[i]);
    if (append == nullptr || !append->on_change) continue;
    const Outcome& outcome = written.outcomes[i];
    if (outcome.verdict == Outcome::Verdict::malformed) {
      if (remarks[i] != Remark::uncompared) remarks[i] = Remark::changed;
    } else if (outcome.duplicates != compared[i]) {
      ASPEN_CO_TRY(remarks[i], co_await compare(cx, write.session, *append, outcome));
    }
  }
  written.remarks.emplace(std::move(remarks));
  co_return std::move(written);
}

void Replica::report_forgotten_producers(const Write& write) {
  storage_->inspect([&](const State& state) {
    if (state.producers.empty() || state.producers.size() + write.items.size() <= producers_max()) return;
    std::set<std::string_view> added;
    for (const Item& item : write.items) {
      const auto* append = std::get_if<Append>(&item);
      if (append != nullptr && !append->producer.empty() && state.sequence_of(append->producer) == 0)
        added.insert(append->producer);
    }
    if (state.producers.size() + added.size() <= producers_max()) return;
    report_loss(
        "{} has reached its limit of {} producers and forgets the least recently used ones, first {:?}; "
        "their "
        "resends will be stored twice, so use fewer names or more logs",
        title(name()), producers_max(),
        std::ranges::min_element(state.producers, {}, &ProducerRow::end)->name);
  });
}

}  // namespace aspen::eventlog
