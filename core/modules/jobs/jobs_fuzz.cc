// Applies the input, a series of requests with a length byte each, to a job kind with one worker. Whatever
// they did, no job may keep running once the worker's lease has ended. The input is also read as a cron
// expression and as a time zone file.
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/time_zone.h"
#include "core/node/test_machine.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::coord;
  const BytesView input = as_bytes(data, size);
  board::Cron cron = board::Cron::parse(input).value_or(board::Cron::parse("30 2 * * *").value());
  cron.zone = jobs::parse_time_zone(input, 0);
  const WallNs tick = cron.next_after(kSecond);
  ASPEN_ASSERT(tick == 0 || tick > kSecond);

  TestMachine cluster;
  Step step = board::make_step(
      "k", board::Open{{}, {std::string(board::kTermsTag), std::string(board::kTurnsTag)}, true});
  step.claim = {cluster.grant(), 1};
  ASPEN_ASSERT(cluster.run(step).has_value());
  for (size_t at = 0; at < size; at += 1 + size_t{data[at]}) {
    step.body = input.substr(at + 1, data[at]);
    ++step.claim.number;
    ASPEN_ASSERT(codec::refused_or_canonical<board::Request>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<board::Suspension>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<board::Mail>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<board::ScopedJob>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<board::RunRow>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<board::KeptRow>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<board::CutRow>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<board::Advanced>(step.body));
    ASPEN_ASSERT(codec::refused_or_canonical<module::CallRecord>(step.body));
    std::ignore = codec::decode<board::Reply>(step.body, "input");
    const Result<StepReply> reply = cluster.run(step);
    ASPEN_ASSERT(reply || reply.error().code != Code::CORRUPT);
    cluster.advance(board::kBackoffDefault);
  }
  cluster.expire(step.claim.lease);
  cluster.advance();
  if (const auto row = cluster.machine->get({header_key(step.name)}, kv::Keyspace::system).value().record) {
    const auto state = board::State::decode(codec::decode<Header>(row->value, "header")->state);
    ASPEN_ASSERT(state->count(board::Status::running) == 0 && state->workers == 0);
    uint64_t unfinished = 0;
    for (const board::Lane& lane : state->lanes) unfinished += lane.jobs;
    ASPEN_ASSERT(unfinished == state->count(board::Status::blocked) + state->count(board::Status::delayed) +
                                   state->count(board::Status::ready));
    ASPEN_ASSERT((state->expiries.size == 0) == (state->kept_bytes == 0));
  }
  return 0;
}
