#include "core/modules/stores/access.h"

#include "core/kv_service/system_client.h"

namespace aspen::stores {

Access::Access(const Ground& ground, const Entry& entry, node::Replica* replica)
    : ground_(ground),
      name_{entry.name, entry.id},
      replica_(replica),
      options_(ground.node.options()),
      system_store_(node::make_system_client(router_, system_watches_)) {
  if (replica == nullptr) options_.mode = node::Mode::client;
  options_.data_only = false;
  router_.attach(ground.endpoint, peers_);
  router_.may_retry = [this] { return may_ask(); };
  router_.pin_writer = &pin_writer_;
  router_.members_are_searched = true;  // the catalog will have a member's new address
  follow(entry);
}

Result<> Access::may_ask() const {
  if (refusal_) return std::unexpected(*refusal_);
  return ground_.node.router().may_retry();
}

void Access::follow(const Entry& entry) {
  node::MemberList list;
  for (size_t i = 0; i < std::min(entry.nodes.size(), entry.addresses.size()); ++i) {
    // An embedded node has no address, and is not dialed.
    const bool self = entry.nodes[i] == ground_.context.identity.id();
    list.members.push_back(
        {entry.nodes[i], self && entry.addresses[i].empty() ? "itself" : entry.addresses[i]});
  }
  router_.set_members(list);
}

rt::Task<Result<>> Access::start(rt::Cx& cx) {
  const module::Context& node = ground_.context;
  ASPEN_CO_CHECK(modules_.make({node.executor, background_, node.identity, peers_, system_store_.get(),
                                node.disk, &name_, node.defaults},
                               *this));
  subprotocols_ = modules_.subprotocols();
  background_.spawn("lease renewal", [this](rt::Cx& task) { return renewer_.run(task); });
  background_.spawn("history holds", [this](rt::Cx& task) { return router_.history.run(task, router_); });
  if (replica_ == nullptr)
    background_.spawn("leader watch", [this](rt::Cx& task) { return router_.watch_leader(task); });
  co_return co_await modules_.start(cx);
}

rt::Task<void> Access::close(rt::Cx& cx) {
  const rt::CancelReason reason{rt::CancelKind::shutdown, "the node is closing"};
  operations_.cancel(reason);
  co_await operations_.close();
  open_watches_.reset();
  co_await modules_.stop(cx);
  background_.cancel(reason);
  co_await background_.close();
  streams_.close();
}

void Access::accept(net::Stream& stream) {
  const auto found = std::ranges::find(subprotocols_, stream.subprotocol(), &net::Subprotocol::id);
  if (found == subprotocols_.end()) return stream.reset(Code::UNSUPPORTED);
  found->on_stream(stream);
}

void Access::on_connected(net::Connection& connection) {
  router_.on_connected(connection);
  modules_.on_connected(connection);
}

void Access::on_disconnected(net::Connection& connection, const Error& why) {
  router_.on_disconnected(connection, why);
  modules_.on_disconnected(connection, why);
}

// The modules know the group of their store as kStoreGroup.
rt::Task<Result<NodeId>> Access::leader_of(rt::Cx& cx, uint64_t /*group*/) {
  constexpr DurationNs kAskAgain = 20 * kMillisecond;
  for (;;) {
    ASPEN_CO_TRY(const Bytes reply, co_await router_.call(cx, {.kind = node::RequestKind::members}));
    ASPEN_CO_TRY(const node::MemberList list, node::decode_member_list(reply));
    if (list.leader) co_return list.leader->node;
    ASPEN_CO_CHECK(co_await cx.sleep(kAskAgain));
  }
}

}  // namespace aspen::stores
