#include "core/module/steps/step_version.h"

#include "core/modules/blob/pin_step.h"
#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/protocol.h"
#include "core/modules/coord/barrier_rules.h"
#include "core/modules/coord/lock_rules.h"
#include "core/modules/coord/number_rules.h"
#include "core/modules/jobs/board/protocol.h"
#include "core/modules/queue/protocol.h"

namespace aspen::coord {
namespace {

// Every request and operation has a row. 0: it has none.
template <typename T>
constexpr uint32_t kVersionOf = 0;
template <>
constexpr uint32_t kVersionOf<LockRequest> = 3;
template <>
constexpr uint32_t kVersionOf<BarrierRequest> = 3;
template <>
constexpr uint32_t kVersionOf<CounterRequest> = 3;
template <>
constexpr uint32_t kVersionOf<SequenceRequest> = 3;
template <>
constexpr uint32_t kVersionOf<RateRequest> = 3;
template <>
constexpr uint32_t kVersionOf<collections::Write> = 3;
template <>
constexpr uint32_t kVersionOf<collections::Listing> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Open> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Delete> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Batch> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Put> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Take> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Settle> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Redrive> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Close> = 3;
template <>
constexpr uint32_t kVersionOf<queue::Leave> = 3;
template <>
constexpr uint32_t kVersionOf<board::Open> = 3;
template <>
constexpr uint32_t kVersionOf<board::Batch> = 3;
template <>
constexpr uint32_t kVersionOf<board::Submit> = 3;
template <>
constexpr uint32_t kVersionOf<board::Take> = 3;
template <>
constexpr uint32_t kVersionOf<board::Withdraw> = 3;
template <>
constexpr uint32_t kVersionOf<board::Report> = 3;
template <>
constexpr uint32_t kVersionOf<board::Record> = 3;
template <>
constexpr uint32_t kVersionOf<board::Finish> = 3;
template <>
constexpr uint32_t kVersionOf<board::Cancel> = 3;
template <>
constexpr uint32_t kVersionOf<board::SetSchedule> = 3;
template <>
constexpr uint32_t kVersionOf<board::RemoveSchedule> = 3;
template <>
constexpr uint32_t kVersionOf<blob::PinStep> = 4;

template <typename T>
uint32_t request_version(const T& request) {
  if constexpr (codec::kIs<T, std::variant>) {
    return std::visit([](const auto& one) { return request_version(one); }, request);
  } else {
    static_assert(kVersionOf<T> >= kv::kClusterVersionSteps && kVersionOf<T> <= kv::kClusterVersionMax,
                  "declare the cluster version of this request or operation above");
    uint32_t version = kVersionOf<T>;
    if constexpr (requires { request.operations; }) {
      for (const auto& operation : request.operations)
        version = std::max(version, request_version(operation));
    }
    return version;
  }
}

template <typename Request>
Result<uint32_t> body_version(const Step& step, uint32_t of_kind) {
  ASPEN_TRY(const Request request, codec::decode<Request>(step.body, "step request"));
  return std::max(of_kind, request_version(request));
}

// The switches have no default, so that the compiler finds a missing case.
Result<uint32_t> apply_version(const Step& step) {
  switch (step.kind) {
    case Kind::lock:
    case Kind::semaphore:
    case Kind::election:
      return body_version<LockRequest>(step, 3);
    case Kind::barrier:
      return body_version<BarrierRequest>(step, 3);
    case Kind::counter:
      return body_version<CounterRequest>(step, 3);
    case Kind::sequence:
      return body_version<SequenceRequest>(step, 3);
    case Kind::rate_limiter:
      return body_version<RateRequest>(step, 3);
    case Kind::queue:
      return body_version<queue::Request>(step, 3);
    case Kind::map:
    case Kind::set:
    case Kind::list:
    case Kind::cell:
    case Kind::once:
    case Kind::priority_queue:
      return body_version<collections::Write>(step, 3);
    case Kind::registry:
      return body_version<collections::Listing>(step, 3);
    case Kind::job_board:
      return body_version<board::Request>(step, 3);
  }
  std::unreachable();  // to_step() has checked the kind
}

Result<uint32_t> step_version(const kv::Op& op) {
  if (blob::is_pin_op(op)) {
    ASPEN_TRY(const blob::PinStep pin, blob::to_pin_step(op));
    return request_version(pin);
  }
  ASPEN_TRY(const Step step, to_step(op));
  switch (step.action) {
    case Step::Action::apply:
      return apply_version(step);
    case Step::Action::drop:
    case Step::Action::fence:
      return 3;
  }
  std::unreachable();
}

}  // namespace

Result<uint32_t> version_with_steps(const kv::Command& command) {
  uint32_t version = kv::version_needed(command);
  for (const kv::Op* op : kv::steps_of(command.transaction)) {
    const Result<uint32_t> needed = step_version(*op);
    if (!needed) return fail(Code::INVALID_ARGUMENT, "{}", needed.error().message);
    version = std::max(version, *needed);
  }
  return version;
}

}  // namespace aspen::coord
