// A node's way to one named store: a router of its own, and another instance of each module whose state is in
// a store. A program that uses the store has one, and so has each replica, for the duties of its leader.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/lease_renewer.h"
#include "core/kv_service/named_store.h"
#include "core/kv_service/open_watches.h"
#include "core/module/store_host.h"
#include "core/modules/stores/pins.h"
#include "core/modules/stores/streams.h"

namespace aspen::stores {

// What the parts of the module share. It outlives them.
struct Ground {
  module::Context context;
  module::Host& node;
  net::Endpoint* endpoint = nullptr;
};

class Access final : public module::StoreHost {
 public:
  // `replica`, if there is one, outlives it.
  Access(const Ground& ground, const Entry& entry, node::Replica* replica);

  // Makes and starts the modules. Without it, only router() works.
  rt::Task<Result<>> start(rt::Cx& cx);
  // Ends the operations, the modules and the streams. Required, also after a failed start().
  rt::Task<void> close(rt::Cx& cx);

  const module::StoreName& name() const { return name_; }
  node::StoreClient client() { return {&router_, &*open_watches_, &renewer_, &modules_, &operations_}; }
  rt::Region& background() { return background_; }
  Streams& streams() { return streams_; }
  module::SystemStore& system_store() { return *system_store_; }
  void follow(const Entry& entry);
  // Calls end with this error instead of being retried.
  void refuse(Error why) { refusal_ = std::move(why); }
  // Gives the stream to the module that has the subprotocol.
  void accept(net::Stream& stream);
  void on_connected(net::Connection& connection);
  void on_disconnected(net::Connection& connection, const Error& why);

  module::ModuleSet& shared_modules() override { return ground_.node.modules(); }
  const node::NodeOptions& options() const override { return options_; }
  module::ModuleSet& modules() override { return modules_; }
  node::Platform& platform() override { return ground_.node.platform(); }
  bool reopened() const override { return ground_.node.reopened(); }
  const std::string& address() const override { return ground_.node.address(); }
  node::Router& router() override { return router_; }
  node::WatchClient& watches() override { return user_watches_; }
  rt::Task<Result<NodeId>> leader_of(rt::Cx& cx, uint64_t group) override;
  rt::Task<Result<bool>> remove_from_group(rt::Cx& cx, uint64_t group, NodeId node) override {
    return ground_.node.remove_from_group(cx, group, node);
  }
  void cancel_operations() override { ground_.node.cancel_operations(); }
  node::Home* home() override { return nullptr; }
  node::LogHost* logs() override { return nullptr; }
  node::Replica* replica() override { return replica_; }
  node::Groups* groups() override { return nullptr; }
  const raft::Config& roster() const override { return ground_.node.roster(); }
  uint64_t incarnation() const override { return ground_.node.incarnation(); }
  module::Counters store_counters() const override { return {}; }

 private:
  Result<> may_ask() const;

  const Ground& ground_;
  const module::StoreName name_;
  node::Replica* const replica_;
  node::NodeOptions options_;
  std::optional<Error> refusal_;
  rt::Region background_{ground_.context.executor};
  rt::Region operations_{ground_.context.executor};
  Streams streams_{name_.id};
  module::PeerTable peers_{ground_.context.peers, std::bind_front(&Streams::open, &streams_)};
  node::Router router_{ground_.context.executor, NodeId(), ground_.node.modules().schema()};
  PinWriter pin_writer_{ground_, name_, router_};
  node::WatchClient user_watches_{router_, NodeId(), kv::Keyspace::user, [this] { return may_ask(); }};
  node::WatchClient system_watches_{router_, NodeId(), kv::Keyspace::system, [this] { return may_ask(); }};
  std::optional<node::OpenWatches> open_watches_{std::in_place, user_watches_};
  node::LeaseRenewer renewer_{ground_.context.executor, router_, ground_.node.options().defaults};
  const std::unique_ptr<module::SystemStore> system_store_;
  module::ModuleSet modules_{ground_.node.modules().schema(), &ground_.node.modules()};
  std::vector<net::Subprotocol> subprotocols_;
};

}  // namespace aspen::stores
