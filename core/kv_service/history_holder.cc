#include "core/kv_service/history_holder.h"

#include "core/base/mutant.h"
#include "core/kv/history_holds.h"
#include "core/kv_service/router.h"

namespace aspen::node {
namespace {

constexpr DurationNs kHoldRenewalPeriod = kv::HistoryHolds::kLapseTime / 6;

Request hold_request(uint64_t revision) {
  return {.kind = RequestKind::hold_history,
          .body = kv::encode(kv::GetRequest{.revision = revision}),
          .version = kv::kClusterVersionBranches};
}

}  // namespace

rt::Task<Result<std::shared_ptr<const HistoryHolder::Hold>>> HistoryHolder::hold(rt::Cx& cx, Router& router,
                                                                                 Bytes key) {
  // The hold comes first, so that no compaction can pass the revision that is read.
  const Result<Bytes> held = co_await router.call(cx, hold_request(0));
  if (!held && held.error().code != Code::UNSUPPORTED) co_return std::unexpected(held.error());
  ASPEN_CO_TRY(const kv::GetReply reply, co_await router.get(cx, {.key = std::move(key)}));
  auto hold = std::make_shared<const Hold>(reply.revision, cx.now() + limits::kBranchHoldTime);
  holds_.push_back(hold);
  has_holds_.set();
  co_return hold;
}

rt::Task<Result<>> HistoryHolder::run(rt::Cx& cx, Router& router) {
  for (;;) {
    ASPEN_CO_CHECK(co_await has_holds_.wait(cx));
    ASPEN_CO_CHECK(co_await cx.sleep(kHoldRenewalPeriod));
    uint64_t oldest = UINT64_MAX;
    std::erase_if(holds_, [&](const std::weak_ptr<const Hold>& one) {
      const auto hold = one.lock();
      if (!hold || hold->until <= cx.now()) return true;
      oldest = std::min(oldest, hold->revision);
      return false;
    });
    if (holds_.empty()) {
      has_holds_.reset();
    } else if (!ASPEN_MUTANT("node-branch-hold-not-renewed")) {
      (void)co_await router.call(cx, hold_request(oldest));
    }
  }
}

}  // namespace aspen::node
