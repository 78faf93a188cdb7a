#include "tools/commands/serve.h"

#include <filesystem>

namespace aspen::tools {

bool holds_node(const std::string& dir) {
  std::error_code error;
  return std::filesystem::exists(dir + "/node", error);
}

bool has_parent(const std::string& dir) {
  std::filesystem::path path(dir);
  if (!path.has_filename()) path = path.parent_path();  // DIR/
  const std::filesystem::path parent = path.parent_path();
  std::error_code error;
  return parent.empty() || std::filesystem::is_directory(parent, error) ||
         error == std::errc::permission_denied;
}

Result<> make_directory(const std::string& dir) {
  std::error_code error;
  std::filesystem::create_directories(dir, error);
  if (error) {
    return fail_hint(ASPEN_IO, fmt::format("cannot make the directory {}: {}", dir, error.message()),
                     "check the path and its permissions");
  }
  return {};
}

Result<std::vector<Node>> open_nodes(std::span<const NodeOptions> all, aspen_cq_t* queue, Signals& signals) {
  std::vector<Op> ops;
  for (const NodeOptions& one : all) {
    aspen_node_options_t options;
    aspen_node_options_init(&options, sizeof options);
    options.mode = one.mode;
    options.dir = one.dir.c_str();
    options.listen = one.listen.c_str();
    std::vector<const char*> tags, capabilities, dht_bootstrap;
    for (const std::string& tag : one.tags) tags.push_back(tag.c_str());
    for (const std::string& capability : one.capabilities) capabilities.push_back(capability.c_str());
    for (const std::string& address : one.dht_bootstrap) dht_bootstrap.push_back(address.c_str());
    options.tags = tags.data();
    options.tags_count = tags.size();
    options.capabilities = capabilities.data();
    options.capabilities_count = capabilities.size();
    options.relay = one.relay;
    options.relay_bytes_per_second = one.relay_bytes_per_second;
    options.nat = one.nat.c_str();
    options.port_mapping = one.port_mapping;
    options.mdns = one.mdns;
    options.dht_bootstrap = dht_bootstrap.data();
    options.dht_bootstrap_count = dht_bootstrap.size();
    options.peers_file = one.peers_file.c_str();
    std::vector<const char*> peers(one.peers.size());
    std::ranges::transform(one.peers, peers.begin(), &std::string::c_str);
    options.secret_file = one.secret_file.c_str();
    options.expect = one.expect;
    options.peers = peers.data();
    options.peers_count = peers.size();
    options.advertise = one.advertise.empty() ? nullptr : one.advertise.c_str();
    options.ticket = one.ticket.empty() ? nullptr : one.ticket.c_str();
    options.restore_from = one.restore_from.empty() ? nullptr : one.restore_from.c_str();
    options.open_timeout_ns = one.timeout_ns;
    options.history_ns = one.history_ns;
    options.history_revisions = one.history_revisions;
    options.dead_voter_ns = one.dead_voter_ns;
    options.heartbeat_ns = one.heartbeat_ns;
    options.election_ns = one.election_ns;
    options.cache_bytes = one.cache_bytes;
    options.object_capacity_bytes = one.object_capacity_bytes;
    options.move_bytes_per_second = one.move_bytes_per_second;
    options.keep_tickets = one.keep_tickets;
    options.upgrade_hold = one.upgrade_hold;
    options.listen_tcp = one.listen_tcp.c_str();
    options.advertise_tcp = one.advertise_tcp.c_str();
    options.forward = one.forward.c_str();
    options.silence_timeout_ns = one.silence_timeout_ns;
    options.lease_reads = one.lease_reads;
    options.member_reads = one.member_reads;
    options.data_only = one.data_only;
    aspen_op_t* op = nullptr;
    const int32_t status = aspen_node_open(&options, queue, 0, &op);
    if (status != ASPEN_OK) return std::unexpected(refused(status));
    ops.emplace_back(op);
  }
  // Taken before the failure is looked at: a node that did open is closed when `nodes` goes.
  Result<> opened = wait_or_signal(ops, queue, signals);
  std::vector<Node> nodes;
  for (const Op& op : ops) nodes.emplace_back(aspen_op_take_node(op.get()));
  if (!opened) return std::unexpected(std::move(opened).error());
  for (size_t i = 0; i < all.size(); ++i) {
    aspen_blob_configure_options_t blobs;
    aspen_blob_configure_options_init(&blobs, sizeof blobs);
    blobs.capacity_bytes = all[i].blob_capacity_bytes;
    blobs.repair_after_ns = all[i].blob_repair_after_ns;
    if (blobs.capacity_bytes == 0 && blobs.repair_after_ns == 0) continue;
    TOOLS_CHECK(call(Kind::READ, [&](aspen_op_t** op) {
      return aspen_blob_configure(nodes[i].get(), &blobs, nullptr, 0, op);
    }));
  }
  return nodes;
}

Result<std::string> node_ticket(const Node& node, aspen_cq_t* queue, Signals& signals) {
  aspen_op_t* raw = nullptr;
  const int32_t status = aspen_node_ticket(node.get(), 0, queue, 0, &raw);
  if (status != ASPEN_OK) return std::unexpected(refused(status));
  std::vector<Op> ops;
  ops.emplace_back(raw);
  TOOLS_CHECK(wait_or_signal(ops, queue, signals));
  return std::string(aspen_op_text(raw));
}

Json ticket_contents(const std::string& given) {
  const Result<std::string> ticket = read_ticket(given);
  aspen_op_t* raw = nullptr;
  if (!ticket || aspen_ticket_inspect(ticket->c_str(), &raw) != ASPEN_OK) return Json::object();
  const Op op(raw);
  const Json document = Json::parse(aspen_op_text(raw), nullptr, false);
  return document.is_object() ? document : Json::object();
}

void close_nodes(std::vector<Node>& nodes, Signals& signals) {
  signals.second_interrupt_ends_process();
  while (!nodes.empty()) nodes.pop_back();  // freeing closes, and waits for it
}

}  // namespace aspen::tools
