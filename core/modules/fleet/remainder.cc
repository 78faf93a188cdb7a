// What a draining node still hosts, in every store.
//
// An error means that the node is not known to be drained, although no daemon is known to be left.
#include "core/base/utf8.h"
#include "core/modules/daemon/actors/messages.h"
#include "core/modules/fleet/operator.h"
#include "core/modules/mesh/store_mesh.h"

namespace aspen::daemon {
namespace {

constexpr DurationNs kStoreAnswerTime = 2 * kSecond;  // longer than an election

// Callers place actors by the offers, so the actors have left once every offer says that its host is
// cordoned.
bool attracts_actors(const mesh::Peer* peer) {
  const auto attracts = [](const mesh::Offer& offer) {
    return offer.kind == mesh::OfferKind::actor_kind &&
           !codec::decode<ActorOffer>(offer.detail, "actor kind").value_or(ActorOffer{}).cordoned;
  };
  return peer != nullptr && peer->live() && std::ranges::any_of(peer->record.offers, attracts);
}

Error in_store(const std::string& store, Error error) {
  if (!store.empty())
    error.message = fmt::format("in store {}, {}", quoted(store, store.size()), error.message);
  return error;
}

Result<Report> add_up(const std::map<std::string, Result<Report>>& by_store) {
  Report all;
  std::optional<Error> unknown, waiting;
  for (const auto& [store, report] : by_store) {
    if (!report && !unknown) unknown = in_store(store, report.error());
    if (!report) continue;
    all.number += report->number;
    all.blocked += report->blocked;
    if (report->obstacle && !all.obstacle) all.obstacle = in_store(store, *report->obstacle);
    if (report->number > 0 && !store.empty())
      waiting = in_store(store, {Code::UNAVAILABLE, fmt::format("daemons left: {}", report->number)});
  }
  if (unknown && all.number == 0) return std::unexpected(*unknown);
  if (!all.obstacle) all.obstacle = unknown ? unknown : waiting;
  return all;
}

}  // namespace

rt::Task<Result<Report>> Operator::remainder_here(rt::Cx& cx, NodeId node) {
  ASPEN_CO_TRY(Report report, co_await probe(cx, node));
  // Without a quorum, the host does not even learn that it is draining.
  const auto read = [this](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await read_rules(task, store_));
    co_return Result<>();
  };
  if (services_.node.named != nullptr) {
    if (const Result<> answered = co_await within(cx, kStoreAnswerTime, read); !answered) {
      ASPEN_CO_CHECK(cx.checkpoint());
      const Error why(Code::UNAVAILABLE, "nothing can move: " + answered.error().message);
      if (report.number == 0) co_return std::unexpected(why);
      co_return Report{report.number, report.number, why};
    }
  }
  if (report.number == 0 && attracts_actors(services_.mesh.peer(node)))
    co_return fail(Code::UNAVAILABLE, "its actors have not left yet");
  co_return report;
}

// All at once, so that a store without a quorum hides no other.
rt::Task<Result<Report>> Operator::remainder(rt::Cx& cx, NodeId node) {
  const mesh::Peer* peer = services_.mesh.peer(node);
  std::set<std::string> stores;
  if (in_store_ && peer != nullptr && peer->live()) stores = mesh::stores_hosted_by(*peer);
  if (stores.empty()) co_return co_await remainder_here(cx, node);

  std::map<std::string, Result<Report>> by_store;
  const auto ask = [&](rt::Cx& task, std::string store) -> rt::Task<Result<>> {
    const Visit visit = [&](rt::Cx& inner, Operator& there) -> rt::Task<Result<>> {
      ASPEN_CO_TRY(by_store[store], co_await there.remainder_here(inner, node));
      co_return Result<>();
    };
    const Result<> asked = co_await (store.empty() ? visit(task, *this) : in_store_(task, store, visit));
    if (!asked && asked.error().code != Code::NOT_FOUND) by_store[store] = std::unexpected(asked.error());
    co_return Result<>();
  };
  stores.emplace();
  rt::Region asking(cx);
  for (const std::string& store : stores)
    asking.spawn("drain probe", module::Ordered<>([&ask, &store](rt::Cx& task) { return ask(task, store); }));
  co_await asking.close();
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return add_up(by_store);
}

}  // namespace aspen::daemon
