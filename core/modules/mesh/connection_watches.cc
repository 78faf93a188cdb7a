#include "core/modules/mesh/connection_watches.h"

#include "core/base/assert.h"
#include "core/base/printable.h"
#include "core/module/peer_table.h"

namespace aspen::mesh {

Result<uint64_t> ConnectionWatches::open() {
  if (unread_.size() >= kWatchesMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} connection watches are open, which is the limit; close one",
                kWatchesMax);
  }
  std::vector<ConnectionEvent>& events = unread_[++last_id_];
  if (loss_) events.push_back(*loss_);
  look();
  return last_id_;
}

rt::Task<Result<std::vector<ConnectionEvent>>> ConnectionWatches::next(rt::Cx& cx, uint64_t id) {
  while (unread_.contains(id)) {
    if (!unread_.at(id).empty()) co_return std::exchange(unread_.at(id), {});
    ASPEN_CO_CHECK(co_await news_.wait(cx));
  }
  co_return std::vector<ConnectionEvent>();
}

void ConnectionWatches::close(uint64_t id) {
  unread_.erase(id);
  news_.notify_all();
  if (unread_.empty()) close_all();
}

void ConnectionWatches::close_all() {
  unread_.clear();
  news_.notify_all();
  timer_.disarm();
  alone_since_ = kNever;
  loss_.reset();
  cause_.clear();
}

void ConnectionWatches::on_connected() {
  if (alone_since_ != kNever) timer_.arm(context_.executor.now());
}

// An unused connection is rarely pinged, and would count as a way to the cluster meanwhile.
void ConnectionWatches::on_liveness(const net::Connection& connection) const {
  if (unread_.empty() || connection.liveness() != net::Liveness::silent) return;
  for (const crypto::TicketPeer& member : context_.peers.members()) {
    if (const net::Connection* other = context_.peers.find(member.node)) other->probe();
  }
}

void ConnectionWatches::on_disconnected(const NodeId& node, const Error& why) {
  if (unread_.empty()) return;
  // The failed dials that follow say less.
  if (alone_since_ != kNever && !cause_.empty()) return;
  if (std::ranges::count(context_.peers.members(), node, &crypto::TicketPeer::node) > 0)
    cause_ = printable_message(fmt::format("; member {}: {}", node.short_string(), why.message));
  if (alone_since_ == kNever) timer_.arm(context_.executor.now());
}

void ConnectionWatches::look() {
  const TimeNs now = context_.executor.now();
  const std::vector<crypto::TicketPeer> members = context_.peers.members();
  const auto connected = [this](const crypto::TicketPeer& one) {
    return context_.peers.find(one.node) != nullptr;
  };
  if (members.empty() || std::ranges::any_of(members, connected)) {
    if (std::exchange(loss_, std::nullopt))
      report({true, fmt::format("connected again after {:.1f} s", in_seconds(now - alone_since_))});
    alone_since_ = kNever;
    cause_.clear();
    if (members.empty()) return;
    // An idle client pings rarely.
    context_.peers.find(std::ranges::find_if(members, connected)->node)->confirm(true);
    return timer_.arm(now + kRedialPeriod);
  }
  alone_since_ = std::min(alone_since_, now);
  if (!loss_ && now - alone_since_ >= kReconnectTime) {
    loss_ = ConnectionEvent{false, "no member is reachable" + cause_};
    report(*loss_);
  }
  for (const crypto::TicketPeer& member : members) std::ignore = context_.peers.dial(member.node);
  timer_.arm(now + kRedialPeriod);
}

void ConnectionWatches::report(const ConnectionEvent& event) {
  for (auto& [id, events] : unread_) {
    if (events.size() >= kConnectionEventsMax) events.erase(events.begin(), events.begin() + 2);
    ASPEN_TEST_ASSERT(events.empty() || events.back().connected != event.connected);
    events.push_back(event);
  }
  news_.notify_all();
}

}  // namespace aspen::mesh
