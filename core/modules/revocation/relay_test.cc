// Storeless peers that have only the connections which the test makes.
#include "core/modules/revocation/exchange.h"
#include "core/modules/revocation/host.h"
#include "core/modules/revocation/list.h"
#include "core/modules/revocation/revocations.h"
#include "core/net/test_node.h"

namespace aspen::revocation {
namespace {

struct StorelessHost final : Host {
  static std::unexpected<Error> none() { return fail(Code::UNAVAILABLE, "no store"); }
  rt::Task<Result<NodeId>> leader(rt::Cx&) override { co_return none(); }
  rt::Task<Result<bool>> remove_member(rt::Cx&, NodeId) override { co_return none(); }
  void cut_off() override {}
  std::string own_ticket() const override { return {}; }
  bool has_ended(kv::LeaseId /*lease*/) const override { return false; }
  Result<> take_new_ticket(const std::function<Result<>(const crypto::Membership&)>& /*is_wanted*/) override {
    return fail(Code::NOT_FOUND, "no file");
  }
  std::vector<module::Belongings*> belongings() override { return {}; }
  bool has_replica() const override { return false; }
  bool is_data_member() const override { return false; }
  Result<Bytes> kept_list() override { return Bytes(); }
  rt::Task<Result<>> keep_list(rt::Cx&, Bytes) override { co_return none(); }
  Roster roster() const override { return {}; }
  uint64_t applied() const override { return 0; }
  bool has_system_keyspace() const override { return false; }
  Result<> require_version(uint32_t /*version*/) override { return none(); }
  Result<> require_system_keyspace() override { return none(); }
  Result<> audit(const module::Caller&, const std::string&, kv::Transaction&) override { return none(); }
  Result<kv::GetReply> get(const kv::GetRequest&) const override { return none(); }
  Result<kv::RangeReply> range(const kv::RangeRequest&) const override { return none(); }
  rt::Task<Result<>> catch_up(rt::Cx&) override { co_return none(); }
  rt::Task<Result<>> flush(rt::Cx&) override { co_return none(); }
  rt::Task<Result<kv::WriteReply>> propose(rt::Cx&, kv::Transaction) override { co_return none(); }
};

struct Relay : net::TestNode {
  Relay(rt::Loop& loop, rt::Region& region, uint8_t seed, NodeId member)
      : TestNode(seed),
        identity{key, options.network, options.membership, {}},
        peers(loop.executor(), identity, [member] { return std::vector<crypto::TicketPeer>{{member, ""}}; }),
        revocations(Revocations::make({loop.executor(), region, identity, peers, nullptr},
                                      std::make_unique<StorelessHost>())) {
    options.subprotocols = revocations->subprotocols();
    then_connected = [this](net::Connection& connection) { revocations->connection_began(connection); };
    then_disconnected = [this](net::Connection& connection, const Error& why) {
      revocations->connection_ended(connection.peer(), why);
    };
    open(loop);
    peers.attach(endpoint.get(), "", {});
    EXPECT_TRUE(revocations->activate());
    region.spawn("start", [this](rt::Cx& cx) { return revocations->start(cx); });
  }
  module::Identity identity;
  module::PeerTable peers;
  std::unique_ptr<Revocations> revocations;
};

// Offers its own list to whoever it connects to.
struct Signer : net::TestNode {
  Signer(rt::Loop& loop, uint8_t seed, NodeId revoked) : TestNode(seed) {
    const module::Identity identity{key, options.network, options.membership, {}};
    List list(identity);
    list.commit({revoked.to_string()});
    const auto reply = [frame = codec::encode(list.message())](net::Stream& stream) {
      (void)stream.send(frame);
    };
    options.subprotocols = {{.id = module::kRevocation, .on_stream = reply}};
    then_connected = [](net::Connection& connection) {
      EXPECT_TRUE(connection.open_stream(module::kRevocation).value()->send(codec::encode(Have{1})));
    };
    open(loop);
  }
};

TEST(RelayTest, AMembersListReachesAPeerThroughAnotherAndAClientsDoesNot) {
  rt::Loop loop;
  rt::Region region(loop.executor());
  net::TestNode victim(1);
  victim.open(loop);
  Signer member(loop, 2, victim.id()), client(loop, 3, victim.id());
  Relay near(loop, region, 4, member.id()), far(loop, region, 5, member.id());
  near.connect(far);
  victim.connect(far);
  client.connect(far);
  EXPECT_TRUE(net::run_until(
      loop, [&] { return far.revocations->status().at("lists_refused") > 0 && victim.sees(far); }));
  member.connect(near);
  EXPECT_TRUE(net::run_until(loop, [&] { return !victim.sees(far); }));
  EXPECT_EQ(far.revocations->status().at("revoked"), 1u);
  bool closed = false;
  region.cancel({});
  region.close([&] { closed = true; });
  EXPECT_TRUE(net::run_until(loop, [&] { return closed; }));
}

}  // namespace
}  // namespace aspen::revocation
