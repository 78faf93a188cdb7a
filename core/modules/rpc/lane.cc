#include "core/modules/rpc/lane.h"

#include "core/module/peer_table.h"
#include "core/modules/mesh/record.h"

namespace aspen::rpc {

std::string describe_provider(const mesh::Mesh& mesh, const NodeId& node) {
  const mesh::Peer* peer = mesh.peer(node);
  const module::Process process = peer != nullptr ? mesh::process_of(*peer) : module::Process();
  return process.program.empty() ? node.short_string() : module::describe(node, process);
}

Lane::Lane(const module::Context& context, const mesh::Mesh& mesh, Directory& directory, bool patient)
    : context_(context),
      mesh_(mesh),
      patient_(patient),
      caller_(*this, directory),
      alarm_(context.executor, [this] { caller_.tick(); }) {}

Result<> Lane::open(const NodeId& node) {
  if (net::Connection* connection = context_.peers.find(node)) return attach(*connection);
  ASPEN_CHECK(context_.peers.dial(node));
  dialing_.insert(node);
  return {};
}

DurationNs Lane::round_trip(const NodeId& node) {
  const auto link = links_.find(node);
  return link != links_.end() ? link->second.connection().round_trip() : kNever;
}

Result<> Lane::attach(net::Connection& connection) {
  const NodeId node = connection.peer();
  ASPEN_ASSERT(!links_.contains(node));
  ASPEN_TRY(net::Stream * stream, connection.open_stream(module::kRpc));
  FrameStream::Callbacks callbacks{
      .received = [this, node](const Frame& frame) { return caller_.receive(node, frame); },
      .writable = [this, node] { caller_.writable(node); },
      .closed =
          [this, node](const Error& why) {
            links_.erase(node);
            caller_.lost(node, why);
          },
      .has_calls = [this, node] { return caller_.open_calls(node) > 0; }};
  links_.try_emplace(node, context_.executor, *stream, std::move(callbacks), patient_);
  send(node, frame::Ping{});
  return {};
}

void Lane::on_connected(net::Connection& connection) {
  if (dialing_.erase(connection.peer()) == 0) return;
  if (const Result<> attached = attach(connection); !attached)
    caller_.lost(connection.peer(), attached.error());
}

void Lane::on_disconnected(const NodeId& node, const Error& why) {
  if (dialing_.erase(node) > 0) caller_.lost(node, why);
}

void Lane::on_change(const mesh::Peer& peer) {
  // It may have restarted or become suspect.
  if (const auto link = links_.find(peer.id()); link != links_.end()) link->second.connection().probe();
}

void Lane::stop() {
  for (auto& [node, link] : links_) link.close({Code::SHUTDOWN, "the caller is closing"});
}

}  // namespace aspen::rpc
