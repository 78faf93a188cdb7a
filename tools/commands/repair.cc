#include "tools/commands/repair.h"

#include <fmt/ranges.h>

#include <filesystem>
#include <fstream>

#include "tools/support/log.h"

namespace aspen::tools {
namespace {

constexpr int64_t kRepairAskNs = 5'000'000'000;
constexpr int64_t kRepairPauseNs = 1'000'000'000;
constexpr int64_t kRepairNoticeNs = 10'000'000'000;

// The file says "node ID of network ID".
Result<std::string> owner_of_journal(const std::string& dir) {
  std::ifstream file(dir + "/journal/OWNER");
  std::string word, id;
  if (file >> word >> id) return id;
  return fail(ASPEN_CORRUPT, "--repair cannot read the node's id from {}/journal/OWNER", dir);
}

// Errors: UNAVAILABLE for obstacles that can pass, INVALID_ARGUMENT for others, and those of the question.
Result<> check_emptying(const Node& client, const std::string& id) {
  aspen_member_check_options_t options;
  aspen_member_check_options_init(&options, sizeof options);
  options.timeout_ns = kRepairAskNs;
  options.empty = 1;
  TOOLS_TRY(const Op op, call(Kind::READ, [&](aspen_op_t** out) {
              return aspen_member_check(client.get(), id.c_str(), &options, nullptr, 0, out);
            }));
  const aspen_member_clearance_t& clearance = *aspen_op_member_clearance(op.get());
  const std::span obstacles(clearance.obstacles, clearance.obstacles_count);
  if (obstacles.empty()) return {};
  if (clearance.lasting == 0) return fail(ASPEN_UNAVAILABLE, "{}", fmt::join(obstacles, "; "));
  return fail(ASPEN_INVALID_ARGUMENT,
              "{}; to accept the loss, run `aspen member remove {} --force` and join with an empty --dir",
              fmt::join(obstacles, "; "), id);
}

Result<> await_clearance(const NodeOptions& member, const std::string& ticket) {
  TOOLS_TRY(const std::string id, owner_of_journal(member.dir));
  const NodeOptions options{.mode = ASPEN_MODE_CLIENT,
                            .ticket = ticket,
                            .timeout_ns = kRepairAskNs,
                            .mdns = member.mdns,
                            .dht_bootstrap = member.dht_bootstrap,
                            .secret_file = member.secret_file,
                            .expect = member.secret_file.empty() ? 0U : 1U,
                            .peers = member.peers};
  Signals signals;
  aspen_cq_t* raw_queue = nullptr;
  if (const int32_t status = aspen_cq_new(&raw_queue); status != ASPEN_OK)
    return std::unexpected(refused(status));
  const Queue queue(raw_queue);
  Result<std::vector<Node>> client = std::unexpected(Failure());
  for (int64_t began = monotonic_ns(), notice_at = began;;) {
    if (!client) client = open_nodes({&options, 1}, queue.get(), signals);
    const Result<> clear = client ? check_emptying(client->front(), id) : std::unexpected(client.error());
    if (clear) return {};
    const Failure& why = clear.error();
    if (client && why.code == ASPEN_UNSUPPORTED) {
      log_event(ASPEN_LOG_WARN, "aspen: the other copies are not checked before the repair: " + why.message);
      return {};
    }
    const bool may_pass = why.code == ASPEN_DEADLINE_EXCEEDED || aspen_error_retryable(why.code) != 0;
    const bool late = member.timeout_ns > 0 && monotonic_ns() - began >= member.timeout_ns;
    if (!may_pass || late || signals.wait(nullptr, kRepairPauseNs))
      return fail(why.code, "--repair has changed nothing: {}", why.message);
    if (monotonic_ns() < notice_at) continue;
    notice_at = monotonic_ns() + kRepairNoticeNs;
    const std::string cause =
        why.code == ASPEN_DEADLINE_EXCEEDED
            ? "no majority of the other members answers; start them, or restore a backup"
            : why.message;
    log_event(ASPEN_LOG_WARN, "aspen: the data is corrupt, and the repair waits: " + cause);
  }
}

// A member may be listed with several addresses.
bool names_several_members(const std::string& ticket) {
  const Json peers = ticket_contents(ticket).value("peers", Json::array());
  return std::ranges::any_of(
      peers, [&](const Json& peer) { return peer.at("node_id") != peers.front().at("node_id"); });
}

}  // namespace

Result<std::string> prepare_repair(const NodeOptions& member, const std::string& ticket_file) {
  namespace fs = std::filesystem;
  std::string ticket = member.ticket;
  if (member.secret_file.empty() && !ticket_file.empty() && names_several_members("@" + ticket_file)) {
    TOOLS_TRY(ticket, read_ticket("@" + ticket_file));
  }
  if (ticket.empty() && member.peers.empty()) {
    return fail(
        ASPEN_CORRUPT,
        "--repair needs --join, --secret-file with --peer, or a --ticket-file that names another member");
  }
  const fs::path aside = fs::path(member.dir) / "damaged";
  std::error_code error;
  if (!fs::exists(aside, error)) {
    TOOLS_CHECK(await_clearance(member, ticket));
  }
  if (!fs::create_directory(aside, error) && !error) {
    return fail(ASPEN_CORRUPT, "{} is left from an earlier repair: check the disk, then remove it",
                aside.string());
  }
  // All that was applied from the journal goes before it, so that an interruption leaves no state without its
  // log. Groups that were opened by name have journals of their own.
  for (const char* name : {"state", "groups", "logs", "stores", "journal"}) {
    const fs::path from = fs::path(member.dir) / name;
    if (!error && fs::exists(from, error)) fs::rename(from, aside / name, error);
  }
  if (error) return fail(ASPEN_IO, "cannot move the data to {}: {}", aside.string(), error.message());
  return ticket;
}

}  // namespace aspen::tools
