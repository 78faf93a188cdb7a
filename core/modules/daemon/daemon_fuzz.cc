// Decodes the input as a daemon message and as a stored row, and gives what is valid to an Inbox.
#include <cstdlib>

#include "core/modules/channel/router.h"
#include "core/modules/daemon/actors/actor_storage.h"
#include "core/modules/daemon/event_headers.h"
#include "core/modules/daemon/followed_log.h"
#include "core/modules/daemon/history.h"
#include "core/modules/daemon/inbox.h"
#include "core/modules/daemon/outputs.h"
#include "core/modules/daemon/signing/verifier.h"
#include "core/modules/daemon/timers.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::daemon;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<Frame>(bytes) || !codec::refused_or_canonical<Row>(bytes)) std::abort();

  if (!codec::refused_or_canonical<Signed>(bytes) || !codec::refused_or_canonical<Cause>(bytes)) std::abort();
  if (Verifier({}).add_output(bytes, "")) std::abort();
  if (const auto certificate = codec::decode<Certificate>(bytes, "input");
      certificate && !certificate->attestations.empty()) {
    crypto::initialize();
    Verifier verifier({certificate->attestations[0].network});
    for (const Attestation& one : certificate->attestations) std::ignore = verifier.add_attestation(one);
    if (certificate->summary) std::ignore = verifier.add_summary(*certificate->summary);
    std::ignore = verifier.finish(false);
  }

  if (!codec::refused_or_canonical<ActorValue>(bytes)) std::abort();
  std::ignore = parse_actor_alarm(bytes);
  if (auto actor = codec::decode<ActorRow>(bytes, "input")) {
    const ActorCall call{.session = 1, .sequence = 1, .stamp = 1};
    if (!actor->recall(call)) actor->remember(call, {}, 0);
    actor->trim(0);
    if (!actor->recall(call)) std::abort();
    if (const ActorMessage* timer = actor->next_timer()) actor->fire(std::string(timer->target), true, 0);
    std::ignore = actor->alarm();
  }

  if (!bytes.starts_with(subscription_name(Bytes(bytes)))) std::abort();

  if (auto progress = codec::decode<Progress>(bytes, "input")) {
    const channel::PolicyTable policies;
    const mesh::Peer self;
    channel::Router router(policies, self);
    channel::Ledger ledger(router, progress->debts);
    ledger.debts_of(progress->doubtful);
    progress->debts = ledger.debts();
    if (!codec::decode<Progress>(codec::encode(*progress), "output")) std::abort();
  }

  Inbox inbox(1);
  if (auto checkpoint = codec::decode<Checkpoint>(bytes, "input")) {
    inbox.restore(*checkpoint);
    Outputs().restore(*checkpoint);
    Timers timers;
    timers.restore(*checkpoint);
    for (const Input& firing : timers.due(kNever)) timers.fire(firing, 0);
  }
  if (const auto row = codec::decode<Outcomes>(bytes, "input")) {
    for (const Outcome& outcome : row->outcomes) {
      if (compare(outcome, outcome) != Difference::none) std::abort();
      if (match_outputs(outcome, outcome).size() != outcome.outputs.size()) std::abort();
    }
    History().expect(*row, 0);
  }
  std::ignore = verify_chain({Bytes(bytes)}, {""});
  if (const auto batch = codec::decode<Batch>(bytes, "input")) std::ignore = inbox.replay(*batch);
  if (auto row = codec::decode<BatchHeaders>(bytes, "input")) {
    Batch logged{.first = 301, .inputs = std::vector<Input>(2)};
    std::ignore = attach_headers(logged, std::move(*row));
  }
  Event event{.sequence = 1};
  const auto request = codec::decode<Request>(bytes, "input");
  if (request && std::holds_alternative<Event>(request->command)) event = std::get<Event>(request->command);

  int answers = 0;
  for (int i = 0; i < 2; ++i) inbox.offer({}, event, [&answers](const Answer&) { ++answers; });
  const Batch accepted = inbox.seal();
  Batch read = accepted;
  drop_headers(read);
  if (!attach_headers(read, headers_of(accepted))) std::abort();
  if (!read.inputs.empty() && read.inputs[0].headers != event.headers.value_or(module::Headers()))
    std::abort();
  inbox.commit(accepted);
  while (inbox.backlog() > 0) inbox.finish({});
  if (answers != 2 || accepted.inputs.size() > 1) std::abort();
  return 0;
}
