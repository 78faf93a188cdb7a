#include "tools/support/client.h"

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <filesystem>

#include "tools/support/bytes_text.h"
#include "tools/support/command_defaults.h"
#include "tools/support/json_input.h"

namespace aspen::tools {

Failure failure_of(const aspen_op_t* op, Kind kind) {
  Failure failure;
  failure.code = aspen_op_status(op);
  failure.status = aspen_op_application_status(op);
  failure.message = aspen_op_message(op);
  if (failure.message.empty()) failure.message = aspen_error_text(failure.code);
  if (kind == Kind::WRITE) failure.maybe_applied = aspen_op_applied(op) == ASPEN_APPLIED_MAYBE;
  return failure;
}

Failure refused(int32_t status) {
  return Failure{status, aspen_error_text(status), std::nullopt, {}};
}

Result<Op> with_lease(Result<Op> written) {
  if (!written) written.error().needed = true;
  return written;
}

int64_t monotonic_ns() {
  timespec now{};
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1'000'000'000 + now.tv_nsec;
}

Deadline::Deadline(int64_t timeout_ns) : end_ns_(monotonic_ns() + timeout_ns) {}

int64_t Deadline::left_ns() const {
  return std::max<int64_t>(end_ns_ - monotonic_ns(), 1'000'000);
}

bool Deadline::passed() const {
  return monotonic_ns() >= end_ns_;
}

Result<std::string> read_ticket(const std::string& given) {
  std::string text = given;
  if (given.starts_with('@')) {
    TOOLS_TRY(const std::string bytes, read_file(given.substr(1)));
    text = decode_text_file(bytes).value_or(bytes);
  }
  const size_t first = text.find_first_not_of(" \t\r\n");
  if (first == std::string::npos) {
    return fail_hint(ASPEN_TICKET_INVALID, fmt::format("the ticket {} is empty", given), "");
  }
  return text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

Result<std::string> renewable_ticket(const std::string& given) {
  TOOLS_TRY(const std::string text, read_ticket(given));
  if (!has_default("ticket_files", "follow")) return text;
  std::error_code error;
  return given.starts_with('@') && std::filesystem::is_regular_file(given.substr(1), error) ? given : text;
}

namespace {

Result<std::string> ticket_argument(const Common& common) {
  if (!common.ticket.empty()) return common.ticket;
  if (const char* environment = std::getenv("ASPEN_TICKET"); environment && *environment) return environment;
  return fail_hint(
      kUsage, "no ticket: a command needs one to find the network",
      "--ticket TICKET, --ticket @FILE or $ASPEN_TICKET; `aspen up` starts a network and prints one");
}

}  // namespace

Result<std::string> ticket_of(const Common& common) {
  TOOLS_TRY(const std::string given, ticket_argument(common));
  return read_ticket(given);
}

Result<Node> open_client(const Common& common, const Deadline& deadline, Kind kind) {
  TOOLS_TRY(const std::string given, ticket_argument(common));
  TOOLS_TRY(const std::string ticket, renewable_ticket(given));
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = ASPEN_MODE_CLIENT;
  options.ticket = ticket.c_str();
  options.secret_file = common.root_key_file.c_str();
  std::vector<const char*> tags(common.tags.size());
  std::ranges::transform(common.tags, tags.begin(), &std::string::c_str);
  options.tags = tags.data();
  options.tags_count = tags.size();
  std::vector<const char*> dht_bootstrap(common.dht_bootstrap.size());
  std::ranges::transform(common.dht_bootstrap, dht_bootstrap.begin(), &std::string::c_str);
  options.dht_bootstrap = dht_bootstrap.data();
  options.dht_bootstrap_count = dht_bootstrap.size();
  options.during_restore = common.administers;
  options.mdns = common.mdns;
  options.port_mapping = common.port_mapping;
  options.peers_file = common.peers_file.c_str();
  options.nat = common.nat.c_str();
  options.open_timeout_ns = deadline.left_ns();
  Result<Op> op =
      call(Kind::READ, [&](aspen_op_t** out) { return aspen_node_open(&options, nullptr, 0, out); });
  if (!op) {
    if (kind == Kind::WRITE) op.error().maybe_applied = false;
    return std::unexpected(std::move(op).error());
  }
  return store_of(Node(aspen_op_take_node(op->get())).get(), common.store);
}

Result<Node> store_of(aspen_node_t* node, const std::string& name) {
  aspen_node_t* store = nullptr;
  if (const int32_t status = aspen_node_store(node, name.c_str(), &store); status != ASPEN_OK)
    return std::unexpected(refused(status));
  return Node(store);
}

aspen_call_options_t write_options(const Common& common, const Deadline& deadline) {
  aspen_call_options_t options = call_options(deadline);
  options.fence_name = common.fence_name ? common.fence_name->c_str() : nullptr;
  options.fence_token = common.fence_token;
  return options;
}

aspen_call_options_t call_options(const Deadline& deadline, const ReadArguments& read) {
  aspen_call_options_t options;
  aspen_call_options_init(&options, sizeof options);
  options.timeout_ns = deadline.left_ns();
  options.consistency = read.consistency();
  options.staleness_ns = read.age_max_ns;
  options.revision = read.revision;
  return options;
}

}  // namespace aspen::tools
