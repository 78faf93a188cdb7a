#include "core/module/steps/step_version.h"

#include <gmock/gmock.h>

#include "core/modules/blob/pin_step.h"
#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/protocol.h"
#include "core/modules/coord/barrier_rules.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/coord/number_rules.h"
#include "core/modules/jobs/board/protocol.h"
#include "core/modules/list.h"
#include "core/modules/queue/protocol.h"
#include "core/node/test_cluster.h"

namespace aspen::coord {
namespace {

// What a decoder accepts, as text: the fields in order, and their bounds.
struct Grammar {
  std::string text;

  template <typename T>
  void message(const T& value) {
    text += fmt::format("\n{}:", T::kKind);
    T::fields(value, *this);
  }
  template <typename... Ts>
  void message(const std::variant<Ts...>& /*any*/) {
    (message(Ts{}), ...);
  }

  template <typename T>
  void operator()(const char* name, const T& value, codec::Bounds bounds = {}) {
    if (text.size() - text.rfind('\n') > 72) text += "\n  ";
    if constexpr (codec::List<T> || codec::kIs<T, std::optional> || codec::kIs<T, codec::Added>) {
      text += codec::List<T> ? fmt::format(" [{}]", bounds.count) : codec::kIs<T, codec::Added> ? " +" : " ?";
      (*this)(name, typename T::value_type{}, bounds);
    } else if constexpr (codec::kIs<T, std::variant>) {
      message(value);
      text += "\n.";
    } else if constexpr (requires { T::fields(value, *this); }) {
      text += fmt::format(" {}(", name);
      T::fields(value, *this);
      text += " )";
    } else {
      text += fmt::format(" {}", name);
      if (bounds.min != 0) text += fmt::format(">={}", bounds.min);
      if (bounds.max != UINT64_MAX) text += fmt::format("<={}", bounds.max);
    }
  }
};

// If this fails, members of the previous release refuse steps that this build accepts. Raise
// kClusterVersionMax, make step_version.cc return it for those steps, and only then update the text.
TEST(StepVersion, TheGrammarIsThatOfTheClusterVersion) {
  Grammar grammar;
  grammar.message(std::variant<Step, LockRequest, LockInspection, BarrierRequest, CounterRequest,
                               SequenceRequest, RateRequest, collections::Write, collections::Listing,
                               queue::Request, board::Request, blob::PinStep, blob::Entry>());
  EXPECT_EQ(grammar.text, R"(
3: kind>=1<=16 action>=1<=4 claim( lease number ) body
5: permits>=1 count>=1 waits value<=4096 + claimant( node process( host<=255
   program<=255 pid ) since )
13:
8: parties>=1<=1024 generation
10: action>=1<=3 number
11: count>=1
12: interval burst count delay_max
1: action<=6 [2048] keys<=3072 [2048] values<=1048576 number [1] expected<=1048576
4: endpoint( address<=255 [64] metadata( name<=255 value<=16384 ) healthy )
   session attempt replace claim( lease number )
6: [1000]
1: [1000] items<=1048576 delay<=315360000000000000 key<=255 dedup_id<=255
   settings( attempts_max items_max backoff<=315360000000000000 dedup_window<=315360000000000000 )
   + [64] headers( name<=255 value<=16384 )
2: count<=1000 settings( attempts_max items_max backoff<=315360000000000000
   dedup_window<=315360000000000000 ) taker( lease number ) waiter
3: [1000] receipts( id token ) action<=3 delay<=315360000000000000 reason<=1024
4: [50] ids discard
5: taker( lease number )
8: waiter( lease number ) releases<=1000
. atomic
7:
9:
18: retry_for<=315360000000000000 dead_keys<=2
10: [1000]
1: [1000] payloads<=1048576 json policy( rank<=200 [8] tags<=255 attempts_max>=1
   backoff<=315360000000000000 timeout<=315360000000000000 retention<=315360000000000000 )
   delay<=315360000000000000 dedup_id<=255 [500] after( kind<=255 id ) +
   [64] headers( name<=255 value<=16384 ) + address( active_id<=255 signal<=255
   value( data<=1048576 json ) ) + rights( [32] allow<=1024 [32] secrets<=255
   [16] paths<=1024 ) + submitter( [16] tickets<=52 )
2: worker( lease number ) count<=1000 waiter
3: worker( lease number ) waiter
4: receipt( id token ) ? progress( percent<=100 note<=1024 ) [1000] lines<=1024
   dropped
5: receipt( id token ) key<=1024 role<=2 value( data<=1048576 json )
6: worker( lease number ) receipt( id token ) ending<=4 result( data<=1048576
   json ) text<=1024 delay<=315360000000000000
7: id
8: name<=255 every<=315360000000000000 cron( minutes hours days months weekdays
   either_day [1024] zone( at<=9223372036 biased_offset<=172800 ) ) cron_text<=255
   zone_name<=255 missed<=2 payload( data<=1048576 json ) policy( rank<=200
   [8] tags<=255 attempts_max>=1 backoff<=315360000000000000 timeout<=315360000000000000
   retention<=315360000000000000 )
9: name<=255
14: id
15: paused
16: [1000] ids finished_by
40: id name<=255 data<=65536 json
41: receipt( id token ) key<=1024 mailbox<=1024
42: receipt( id token ) key<=1024 kind<=255 payload( data<=1048576 json )
   policy( rank<=200 [8] tags<=255 attempts_max>=1 backoff<=315360000000000000
   timeout<=315360000000000000 retention<=315360000000000000 )
61: receipt( id token ) number [1000] changes( entry( entry_kind>=1<=25 key<=1024
   scope<=1024 turn branch delay<=315360000000000000 time status value( data<=1048576
   json ) text<=65536 debt<=2 ) ?
70: child_kind<=255 payload( data<=1048576 json ) policy( rank<=200 [8] tags<=255
   attempts_max>=1 backoff<=315360000000000000 timeout<=315360000000000000
   retention<=315360000000000000 ) + rights( [32] allow<=1024 [32] secrets<=255
   [16] paths<=1024 )
71: job( kind<=255 id ) name<=255 value( data<=1048576 json )
72: child( kind<=255 id )
73: mailbox<=1024 number
74: actor<=255 record<=64
75: actor<=255 record<=64
76:
79:
80: child( kind<=255 id ) ? instead( child_kind<=255 payload( data<=1048576
   json ) policy( rank<=200 [8] tags<=255 attempts_max>=1 backoff<=315360000000000000
   timeout<=315360000000000000 retention<=315360000000000000 ) + rights(
   [32] allow<=1024 [32] secrets<=255 [16] paths<=1024 ) )
86:
. ) caveat<=1024 [64] waits( wait_kind<=255 name<=1024 until )
64: id attempt reason<=1024 delay<=315360000000000000
17: retry_for<=315360000000000000 failed_retention<=315360000000000000
18: name<=255 every<=315360000000000000 cron( minutes hours days months weekdays
   either_day [1024] zone( at<=9223372036 biased_offset<=172800 ) ) cron_text<=255
   zone_name<=255 missed<=2 payload( data<=1048576 json ) policy( rank<=200
   [8] tags<=255 attempts_max>=1 backoff<=315360000000000000 timeout<=315360000000000000
   retention<=315360000000000000 )
19: id reason<=255
65: id cause<=512
81: name<=255 every<=315360000000000000 cron( minutes hours days months weekdays
   either_day [1024] zone( at<=9223372036 biased_offset<=172800 ) ) cron_text<=255
   zone_name<=255 missed<=2 payload( data<=1048576 json ) policy( rank<=200
   [8] tags<=255 attempts_max>=1 backoff<=315360000000000000 timeout<=315360000000000000
   retention<=315360000000000000 ) is_serial rights( [32] allow<=1024 [32]
   secrets<=255 [16] paths<=1024 )
83: id name<=255 data<=65536 json
. atomic + author( [16] tickets<=52 )
11: node [256] tags<=255 workflow
60:
66: path<=136 cause<=512
82: scope( path<=136 cause<=512 ) time_left<=315360000000000000 overdue<=512
32: pin<=255 ttl remove [32] readable pinner( share [32] prefixes )
1: digest<=64 size<=68719476736 chunk_bytes>=1<=1048576 replicas<=7 [16]
   holders [1024] pins( name<=255 expires ) released location<=4096)");
}

kv::Command command_of(std::vector<kv::Op> then, std::vector<kv::Op> otherwise = {}) {
  return {.transaction = {.then = std::move(then), .otherwise = std::move(otherwise)}};
}

Step step_of(Kind kind, Bytes body) {
  return {.kind = kind, .name = "a", .body = std::move(body)};
}

// A request of a later release.
struct FutureRequest {
  static constexpr uint64_t kKind = 99;
  static void fields(auto& /*self*/, auto& /*field*/) {}
};

TEST(StepVersion, ACommandNeedsTheVersionOfItsSteps) {
  EXPECT_EQ(version_with_steps(module::schema(), command_of({{.key = "key"}})).value(),
            kv::kClusterVersionFirst);
  const queue::Batch batch{.operations = {queue::Take{}, queue::Redrive{}}};
  for (const Step& step : {step_of(Kind::lock, codec::encode(LockRequest{})), fence_step("a", 1),
                           step_of(Kind::queue, codec::encode(batch))}) {
    EXPECT_EQ(version_with_steps(module::schema(), command_of({{.key = "key"}}, {to_op(step)})).value(), 3U);
  }
  const queue::Batch with_headers{.operations = {queue::Put{.headers = module::Headers{{"a", "b"}}}}};
  for (const Step& step : {step_of(Kind::lock, codec::encode(LockRequest{.claimant = Claimant{}})),
                           step_of(Kind::semaphore, codec::encode(LockInspection{})),
                           step_of(Kind::queue, codec::encode(with_headers))}) {
    EXPECT_EQ(version_with_steps(module::schema(), command_of({to_op(step)})).value(), 4U);
  }
  const kv::Op advance = to_op(board::make_step("a", board::Batch{{board::Advance()}}));
  EXPECT_EQ(version_with_steps(module::schema(), command_of({advance})).value(), 5U);
  board::Submit addressed;
  addressed.headers.emplace();
  addressed.address.emplace();
  const board::Advance closing{.changes = {{.effect = board::CloseSignals()}}};
  for (const board::Batch& ending : {board::Batch{{addressed}}, board::Batch{{closing}}}) {
    const kv::Op step = to_op(board::make_step("a", ending));
    EXPECT_EQ(version_with_steps(module::schema(), command_of({step})).value(), 6U);
  }
  const kv::Op pin = blob::pin_op(std::string(blob::kDigestSize, '0'), {}).value();
  EXPECT_EQ(version_with_steps(module::schema(), command_of({pin})).value(), 4U);
}

TEST(StepVersion, AnUnknownRequestHasNoVersionInAnyBranch) {
  for (auto number = kKindBounds.min; number <= kKindBounds.max; ++number) {
    const auto kind = static_cast<Kind>(number);
    const Bytes body = codec::encode(FutureRequest{});
    const kv::Op step =
        to_op(kind == Kind::job_board ? Step{kind, board::make_step("a", board::Open{}).name, body}
                                      : step_of(kind, body));
    const kv::Op nested{.kind = kv::Op::Kind::transaction, .nested = {{.otherwise = {step}}}};
    const Result<uint32_t> version = version_with_steps(module::schema(), command_of({nested}));
    ASSERT_FALSE(version) << to_string(kind);
    EXPECT_EQ(version.error().code, Code::INVALID_ARGUMENT);
    EXPECT_THAT(version.error().message, testing::HasSubstr("kind 99 is unknown"));
  }
}

using StepVersionOnNodes = node::ClusterTest;

// The branch is not taken, so the command would succeed if it were in the log.
TEST_F(StepVersionOnNodes, TheLeaderDoesNotProposeAStepThatItCannotDecode) {
  auto members = cluster(1);
  const kv::Op step = to_op(step_of(Kind::counter, codec::encode(FutureRequest{})));
  const auto written = members[0].run(command_of({{.key = "key", .value = "value"}}, {step}));
  ASSERT_FALSE(written);
  EXPECT_EQ(written.error().code, Code::INVALID_ARGUMENT);
  EXPECT_EQ(written.error().applied, Applied::NO);
  EXPECT_THAT(written.error().message, testing::HasSubstr("kind 99 is unknown"));
}

}  // namespace
}  // namespace aspen::coord
