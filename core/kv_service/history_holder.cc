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
  co_return hold(reply.revision, cx.now());
}

std::shared_ptr<const HistoryHolder::Hold> HistoryHolder::hold(uint64_t revision, TimeNs now) {
  auto hold = std::make_shared<const Hold>(revision, now + limits::kBranchHoldTime);
  holds_.push_back(hold);
  has_holds_.set();
  return hold;
}

void HistoryHolder::put_list(OpenLists::Place place, OpenLists::Undo undo, TimeNs now) {
  lists_.put(std::move(place), std::move(undo), now);
  has_holds_.set();
}

rt::Task<Result<>> HistoryHolder::run(rt::Cx& cx, Router& router) {
  for (;;) {
    ASPEN_CO_CHECK(co_await has_holds_.wait(cx));
    uint64_t oldest = lists_.oldest(cx.now()).value_or(UINT64_MAX);
    std::erase_if(holds_, [&](const std::weak_ptr<const Hold>& one) {
      const auto hold = one.lock();
      if (!hold || hold->until <= cx.now()) return true;
      oldest = std::min(oldest, hold->revision);
      return false;
    });
    if (oldest == UINT64_MAX) {
      has_holds_.reset();
      continue;
    }
    if (!ASPEN_MUTANT("node-branch-hold-not-renewed")) (void)co_await router.call(cx, hold_request(oldest));
    ASPEN_CO_CHECK(co_await cx.sleep(kHoldRenewalPeriod));
  }
}

}  // namespace aspen::node
