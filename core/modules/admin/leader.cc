#include "core/modules/admin/leader.h"

#include "core/module/peer_table.h"
#include "core/rt/backoff.h"
#include "core/rt/timeout.h"

namespace aspen::admin {
namespace {

rt::Task<Result<Outcome>> ask_once(rt::Cx& cx, module::PeerTable& peers, Host& host, Bytes request) {
  ASPEN_CO_TRY(const NodeId leader, co_await host.leader(cx));
  (void)co_await rt::timeout(cx, kSecond, [&](rt::Cx& task) { return peers.connect(task, leader); });
  net::Connection* connection = peers.find(leader);
  if (connection == nullptr)
    co_return fail(Code::UNAVAILABLE, "the leader, {}, is unreachable", leader.short_string());
  if (!connection->version(module::kAdmin)) {
    co_return fail(Code::UNSUPPORTED, "the leader, {}, runs an older release; upgrade it",
                   leader.short_string());
  }
  ASPEN_CO_TRY(net::Stream * stream, peers.open_stream(*connection, module::kAdmin));
  ASPEN_CO_TRY(const Bytes reply, co_await module::exchange(cx, *stream, std::move(request), kRequestTime));
  if (ASPEN_BUGGIFY("admin-reply-lost")) co_return fail(Code::CONNECTION_LOST, "the reply was lost");
  ASPEN_CO_TRY(Outcome outcome, codec::decode<Outcome>(reply, "admin reply"));
  if (outcome.error) co_return std::unexpected(*outcome.error);
  co_return outcome;
}

}  // namespace

rt::Task<Result<Outcome>> ask_leader(rt::Cx& cx, module::PeerTable& peers, Host& host, Frame request) {
  Applied applied = Applied::NO;
  for (rt::Backoff backoff(10 * kMillisecond, kSecond / 2);;) {
    Result<Outcome> outcome = co_await ask_once(cx, peers, host, codec::encode(request));
    if (outcome) co_return outcome;
    Error& error = outcome.error();
    // A refusal says nothing about an earlier attempt whose reply was lost.
    error.applied = applied = std::max(applied, error.applied);
    if (!cx.cancelled() && !is_transient(error)) co_return outcome;
    if (const Result<> slept = co_await cx.sleep(backoff.next()); !slept)
      co_return std::unexpected(Error(slept.error().code, Applied::MAYBE, error.message));
  }
}

}  // namespace aspen::admin
