#include "core/module/peer_table.h"

#include <algorithm>

#include "core/module/loopback.h"

namespace aspen::module {

PeerTable::PeerTable(rt::Executor& executor, const Identity& identity, Members members, Members data_members)
    : executor_(executor),
      identity_(identity),
      members_(std::move(members)),
      data_members_(std::move(data_members)) {}

PeerTable::PeerTable(PeerTable& shared, Open open)
    : executor_(shared.executor_),
      identity_(shared.identity_),
      members_(shared.members_),
      data_members_(shared.data_members_),
      shared_(&shared),
      open_(std::move(open)),
      endpoint_(shared.endpoint_),
      own_address_(shared.own_address_) {}

PeerTable::~PeerTable() = default;

void PeerTable::attach(net::Endpoint* endpoint, std::string own_address,
                       std::vector<net::Subprotocol> subprotocols) {
  endpoint_ = endpoint;
  own_address_ = std::move(own_address);
  if (!loopback_) loopback_ = std::make_unique<Loopback>(executor_, identity_, std::move(subprotocols));
}

void PeerTable::close() {
  endpoint_ = nullptr;
  if (!loopback_) return;
  loopback_->shut_down();
  loopback_.reset();
}

net::Connection* PeerTable::find(const NodeId& node) {
  if (node == identity_.id()) return (shared_ != nullptr ? shared_ : this)->loopback_.get();
  return endpoint_ != nullptr ? endpoint_->find(node) : nullptr;
}

std::vector<net::Connection*> PeerTable::connections() {
  return endpoint_ != nullptr ? endpoint_->connections() : std::vector<net::Connection*>();
}

net::Connection* PeerTable::find_open(const NodeId& node) {
  return endpoint_ != nullptr && node != identity_.id() ? endpoint_->find_open(node) : find(node);
}

std::vector<net::Connection*> PeerTable::open_connections() {
  return endpoint_ != nullptr ? endpoint_->open_connections() : std::vector<net::Connection*>();
}

net::Liveness PeerTable::liveness(const NodeId& node) {
  return endpoint_ != nullptr ? endpoint_->liveness(node) : net::Liveness::answering;
}

std::vector<crypto::TicketPeer> PeerTable::members() const {
  std::vector<crypto::TicketPeer> others = members_();
  std::erase_if(others, [this](const crypto::TicketPeer& one) { return one.node == identity_.id(); });
  return others;
}

std::vector<crypto::TicketPeer> PeerTable::all_members() const {
  std::vector<crypto::TicketPeer> all = members();
  if (!data_members_) return all;
  for (const crypto::TicketPeer& member : data_members_()) {
    std::erase_if(all, [&](const crypto::TicketPeer& one) { return one.node == member.node; });
    if (member.node != identity_.id()) all.push_back(member);
  }
  return all;
}

bool PeerTable::is_data_member(const NodeId& node) const {
  return data_members_ && std::ranges::count(data_members_(), node, &crypto::TicketPeer::node) > 0;
}

void PeerTable::set_addresses(const NodeId& node, std::vector<std::string> addresses) {
  if (addresses.empty()) return void(addresses_.erase(node));
  addresses_[node] = std::move(addresses);
}

Result<> PeerTable::dial(const NodeId& node) {
  if (shared_ != nullptr) return shared_->dial(node);
  if (endpoint_ == nullptr) return fail(Code::UNAVAILABLE, "this node has no network");
  Result<> dialed = fail(Code::UNAVAILABLE, "no address of node {} is known", node.short_string());
  // The endpoint races all addresses that it is given.
  auto dial_at = [&](const std::string& address) {
    const Result<net::Connection*> connection = endpoint_->connect(node, address);
    dialed = connection ? Result<>() : std::unexpected(connection.error());
  };
  for (const crypto::TicketPeer& member : all_members()) {
    if (member.node == node) dial_at(member.address);
  }
  if (auto known = addresses_.find(node); known != addresses_.end()) {
    for (const std::string& address : known->second) dial_at(address);
  }
  return dialed;
}

rt::Task<Result<net::Connection*>> PeerTable::connect(rt::Cx& cx, NodeId node) {
  if (net::Connection* connection = find(node)) co_return connection;
  if (shared_ != nullptr) co_return co_await shared_->connect(cx, node);
  ASPEN_CO_CHECK(dial(node));
  rt::Oneshot<Result<>> dialed;
  auto place = waiting_.emplace(node, &dialed);
  auto outcome = co_await dialed.recv(cx);
  waiting_.erase(place);
  ASPEN_CO_CHECK(outcome);
  if (net::Connection* connection = find(node)) co_return connection;
  ASPEN_CO_CHECK(*outcome);
  co_return fail(Code::UNAVAILABLE, "the connection to node {} ended", node.short_string());
}

void PeerTable::wake(const NodeId& node, const Result<>& outcome) {
  for (auto [it, end] = waiting_.equal_range(node); it != end; ++it) it->second->set(outcome);
}

void PeerTable::on_connected(net::Connection& connection) {
  wake(connection.peer(), {});
}

void PeerTable::on_disconnected(net::Connection& connection, const Error& why) {
  wake(connection.peer(), std::unexpected(why));
}

}  // namespace aspen::module
