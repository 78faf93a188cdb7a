#include "core/modules/mesh/finder.h"

#include "core/base/mutant.h"
#include "core/modules/mesh/record.h"

namespace aspen::mesh {

void Finder::changed(const Peer& peer) {
  if (index_ && !(ASPEN_MUTANT("mesh-index-stale") && peer.live())) index_->update(peer);
}

const PeerIndex& Finder::index() {
  if (index_) return *index_;
  index_.emplace();
  for (const Peer* peer : mesh_.catalog()) index_->update(*peer);
  return *index_;
}

std::optional<DurationNs> Finder::round_trip(const NodeId& node) {
  const net::Connection* connection = table_.find(node);
  return connection != nullptr ? std::optional(connection->round_trip()) : std::nullopt;
}

// Only a connection has a round-trip time, so this dials the least loaded peers and waits a little for them.
rt::Task<Result<>> Finder::measure(rt::Cx& cx, std::vector<const Peer*> peers) {
  constexpr size_t kMeasuredMax = 8;
  rank(peers, [](const NodeId&) { return std::optional<DurationNs>(); });
  std::vector<NodeId> dialed;
  for (size_t i = 0; i < std::min(peers.size(), kMeasuredMax); ++i) {
    if (!round_trip(peers[i]->id()) && table_.dial(peers[i]->id())) dialed.push_back(peers[i]->id());
  }
  for (const TimeNs end = cx.after(kDialGrace); !dialed.empty() && cx.now() < end;) {
    ASPEN_CO_CHECK(co_await cx.sleep(5 * kMillisecond));
    std::erase_if(dialed, [this](const NodeId& node) { return round_trip(node).has_value(); });
  }
  co_return Result<>();
}

std::vector<PeerInfo> Finder::describe_all(const std::vector<const Peer*>& peers) {
  std::vector<PeerInfo> described;
  for (const Peer* peer : peers) {
    PeerInfo& info = described.emplace_back(describe(*peer));
    if (const net::Connection* connection = table_.find(peer->id())) {
      info.round_trip = connection->round_trip();
      info.path = connection->path();
    }
  }
  return described;
}

rt::Task<Result<std::vector<PeerInfo>>> Finder::peers(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  co_return describe_all(mesh_.catalog());
}

rt::Task<Result<std::vector<PeerInfo>>> Finder::select(rt::Cx& cx, std::vector<std::string> tags,
                                                       FindOptions options) {
  ASPEN_CO_TRY(const Predicate predicate, Predicate::of(tags, options));
  rt::Task<Result<>> current = options.cached ? mesh_.enter(cx) : mesh_.sync(cx);
  ASPEN_CO_CHECK(co_await std::move(current));
  if (options.ranked && !options.cached) ASPEN_CO_CHECK(co_await measure(cx, index().find(predicate)));
  std::vector<const Peer*> found = index().find(predicate);
  if (options.ranked) rank(found, [this](const NodeId& node) { return round_trip(node); });
  if (options.limit > 0 && found.size() > options.limit) found.resize(options.limit);
  co_return describe_all(found);
}

rt::Task<Result<std::vector<Verdict>>> Finder::explain(rt::Cx& cx, std::vector<std::string> tags,
                                                       FindOptions options) {
  ASPEN_CO_TRY(const Predicate predicate, Predicate::of(tags, options));
  rt::Task<Result<>> current = options.cached ? mesh_.enter(cx) : mesh_.sync(cx);
  ASPEN_CO_CHECK(co_await std::move(current));
  std::vector<Verdict> verdicts;
  for (const Peer* peer : mesh_.catalog()) {
    std::string reason =
        peer->live() ? predicate.explain(peer->record) : fmt::format("has {}", to_string(peer->state));
    verdicts.push_back({peer->id(), reason.empty(), std::move(reason)});
  }
  co_return verdicts;
}

}  // namespace aspen::mesh
