#include "core/modules/eventlog/router.h"

#include "core/module/disk.h"
#include "core/module/peer_table.h"
#include "core/rt/race.h"

namespace aspen::eventlog {
namespace {

constexpr DurationNs kPauseMax = 100 * kMillisecond;
// One member's refusal may be about that member's ticket.
constexpr unsigned kRefusalsMax = 8;
constexpr DurationNs kSuccessorDelay = 400 * kMillisecond;  // no election ends sooner
constexpr DurationNs kSuccessorPeriod = 40 * kMillisecond;  // or a twentieth of the wait so far
constexpr DurationNs kSuccessorPatience = 500 * kMillisecond;

bool search_goes_on(const Error& error, TimeNs now, Search& search) {
  switch (error.code) {
    case Code::CONNECTION_LOST:
      search.patience.next();
      return true;
    case Code::NOT_A_MEMBER:
    case Code::GRANT_EXPIRED:
      return ++search.refusals < kRefusalsMax;
    case Code::OVERLOADED:
      if (!search.overloaded_since) search.overloaded_since = now;
      return now - *search.overloaded_since < kOverloadTime;
    default:
      return is_transient(error, Repeat::request) || error.code == Code::CANCELLED;
  }
}

}  // namespace

Error explain(const Error& error, const Search& search) {
  return {error.code, search.maybe_applied ? Applied::MAYBE : Applied::NO,
          search.obstacle.empty() ? error.message : fmt::format("{}: {}", error.message, search.obstacle)};
}

void Router::begin_round(const std::string& name, Search& search) {
  search.asked.clear();
  for (const crypto::TicketPeer& member : context_.peers.all_members()) {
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

rt::Task<Result<NodeId>> Router::await_successor(rt::Cx& cx, const std::string& name, NodeId silent) {
  const TimeNs began = cx.now();
  uint64_t progress = 0;
  links_.has_advanced(silent, progress);
  do {  // a leader that takes data is only slow
    ASPEN_CO_CHECK(co_await cx.sleep(kSuccessorDelay));
  } while (links_.has_advanced(silent, progress));
  const Request describe = Describe{};
  for (;;) {
    Search round;
    begin_round(name, round);
    for (round.asked = {silent}; !round.next.empty();) {
      const NodeId node = round.next.front();
      round.next.pop_front();
      if (!round.asked.insert(node).second) continue;
      const Result<Reply> reply = co_await links_.ask(cx, node, name, describe, kSuccessorPatience);
      ASPEN_CO_CHECK(cx.checkpoint());
      if (!reply && reply.error().code == Code::NOT_FOUND) break;
      if (!reply) continue;
      if (std::holds_alternative<Description>(*reply)) co_return node;
      if (const auto* elsewhere = std::get_if<Redirect>(&*reply))
        round.next.assign(elsewhere->nodes.begin(), elsewhere->nodes.end());
    }
    ASPEN_CO_CHECK(co_await cx.sleep(std::max(kSuccessorPeriod, (cx.now() - began) / 20)));
  }
}

rt::Task<Result<Reply>> Router::ask_while_leading(rt::Cx& cx, NodeId node, const std::string& name,
                                                  const Request& request, Search& search) {
  // Not the race's result: only this error says whether the request may have been applied.
  Result<Reply> reply = std::unexpected(Error(Code::CANCELLED, Applied::NO, "the request was not sent"));
  std::optional<NodeId> successor;
  const auto ask = [&](rt::Cx& task) -> rt::Task<Result<>> {
    reply = co_await links_.ask(task, node, name, request, search.patience.peek());
    co_return Result<>();
  };
  const auto watch = [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(successor, co_await await_successor(task, name, node));
    co_return Result<>();
  };
  const Result<> raced = co_await rt::race(cx, rt::attempts(ask, watch));
  if (!raced && !cx.cancelled())
    co_return std::unexpected(Error(raced.error().code, Applied::MAYBE, raced.error().message));
  if (reply || !successor) co_return reply;
  search.asked.erase(*successor);
  search.next.push_front(*successor);
  co_return std::unexpected(
      Error(Code::NOT_LEADER, Applied::MAYBE, fmt::format("member {} does not answer", node.short_string())));
}

rt::Task<Result<std::optional<Reply>>> Router::attempt(rt::Cx& cx, const std::string& name,
                                                       const Request& request, Search& search) {
  const NodeId node = search.next.front();
  search.asked.insert(node);
  const auto* read = std::get_if<Read>(&request);
  const DurationNs held = read != nullptr && read->wait ? kFollowTime + kSecond : 0;
  // A node has one write per log under way, which bounds the questions about a successor.
  const bool of_writer = write_in(request) != nullptr || std::holds_alternative<Greet>(request);
  auto asking = of_writer && node != context_.identity.id()
                    ? ask_while_leading(cx, node, name, request, search)
                    : links_.ask(cx, node, name, request, search.patience.peek() + held);
  Result<Reply> reply = co_await std::move(asking);
  if (reply && ASPEN_BUGGIFY("eventlog-reply-lost"))
    reply = fail(Code::CONNECTION_LOST, "the reply was lost");
  const auto* elsewhere = reply ? std::get_if<Redirect>(&*reply) : nullptr;
  if (reply && elsewhere == nullptr) {
    if (leaders_.size() > 4 * logs_max()) leaders_.clear();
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
  if (!search_goes_on(error, cx.now(), search)) {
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
