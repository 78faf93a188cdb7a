#include "core/modules/eventlog/router.h"

#include "core/module/disk.h"
#include "core/module/peer_table.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kPauseMax = 100 * kMillisecond;
// One member's refusal may be about that member's ticket.
constexpr unsigned kRefusalsMax = 8;

bool may_pass(const Error& error, TimeNs now, Search& search) {
  switch (error.code) {
    case Code::CONNECTION_LOST:
      search.patience.next();
      return true;
    case Code::NOT_LEADER:
    case Code::UNAVAILABLE:
    case Code::SHUTDOWN:
    case Code::CANCELLED:
      return true;
    case Code::NOT_A_MEMBER:
    case Code::GRANT_EXPIRED:
      return ++search.refusals < kRefusalsMax;
    case Code::OVERLOADED:
      if (!search.overloaded_since) search.overloaded_since = now;
      return now - *search.overloaded_since < kOverloadTime;
    default:
      return false;
  }
}

}  // namespace

Error explain(const Error& error, const Search& search) {
  return {error.code, search.maybe_applied ? Applied::MAYBE : Applied::NO,
          search.obstacle.empty() ? error.message : fmt::format("{}: {}", error.message, search.obstacle)};
}

void Router::begin_round(const std::string& name, Search& search) {
  search.asked.clear();
  for (const crypto::TicketPeer& member : context_.peers.members()) {
    const bool connected = context_.peers.find(member.node) != nullptr;
    connected ? search.next.push_front(member.node) : search.next.push_back(member.node);
  }
  if (context_.disk->has_home()) search.next.push_front(context_.identity.id());
  if (const auto known = leaders_.find(name); known != leaders_.end()) search.next.push_front(known->second);
}

rt::Task<Result<>> Router::choose(rt::Cx& cx, const std::string& name, Search& search) {
  for (;;) {
    while (!search.next.empty() && search.asked.contains(search.next.front())) search.next.pop_front();
    if (!search.next.empty()) co_return cx.checkpoint();
    if (search.rounds > 0) {
      ASPEN_CO_CHECK(co_await cx.sleep(rt::Backoff(kMillisecond, kPauseMax).peek(search.rounds)));
    } else if (const auto known = leaders_.find(name); known != leaders_.end() && search.asked.empty()) {
      search.next.push_back(known->second);  // the common case needs no list of members
      continue;
    }
    ++search.rounds;
    begin_round(name, search);
  }
}

rt::Task<Result<std::optional<Reply>>> Router::attempt(rt::Cx& cx, const std::string& name,
                                                       const Request& request, Search& search) {
  const NodeId node = search.next.front();
  search.asked.insert(node);
  const auto* read = std::get_if<Read>(&request);
  const DurationNs held = read != nullptr && read->wait ? kFollowTime + kSecond : 0;
  Result<Reply> reply = co_await links_.ask(cx, node, name, request, search.patience.peek() + held);
  const auto* elsewhere = reply ? std::get_if<Redirect>(&*reply) : nullptr;
  if (reply && elsewhere == nullptr) {
    if (leaders_.size() > 4 * kLogsMax) leaders_.clear();
    if (!std::holds_alternative<List>(request)) leaders_[name] = node;
    co_return std::optional(*std::move(reply));
  }
  if (const auto known = leaders_.find(name); known != leaders_.end() && known->second == node)
    leaders_.erase(known);
  if (elsewhere != nullptr) {
    search.next.insert(search.next.begin(), elsewhere->nodes.begin(), elsewhere->nodes.end());
    if (!elsewhere->reason.empty()) search.obstacle = elsewhere->reason;
    co_return std::nullopt;
  }
  Error& error = reply.error();
  search.maybe_applied |= error.applied == Applied::MAYBE;
  if (const Result<> running = cx.checkpoint(); !running)
    co_return std::unexpected(explain(running.error(), search));
  if (!may_pass(error, cx.now(), search)) {
    if (search.maybe_applied) error.applied = Applied::MAYBE;
    co_return std::unexpected(std::move(error));
  }
  // What a member says explains more than that another one is away.
  const bool away = context_.peers.find(node) == nullptr;
  if (search.obstacle.empty() || !away) search.obstacle = error.message;
  co_return std::nullopt;
}

rt::Task<Result<Reply>> Router::call(rt::Cx& cx, std::string name, Request request) {
  ASPEN_CO_CHECK(authorize(context_.identity.membership, name, request));
  for (Search search;;) {
    const Result<> chosen = co_await choose(cx, name, search);
    if (!chosen) co_return std::unexpected(explain(chosen.error(), search));
    ASPEN_CO_TRY(std::optional<Reply> reply, co_await attempt(cx, name, request, search));
    if (reply) co_return *std::move(reply);
  }
}

}  // namespace aspen::eventlog
