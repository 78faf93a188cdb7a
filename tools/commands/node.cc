// aspen node: one member, one process. Made for scripts and service managers: a machine-readable ready line,
// logs on stderr, a clean end on SIGTERM, and the same command line starts it again.
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "tools/commands/repair.h"
#include "tools/commands/serve.h"
#include "tools/commands/tcp_options.h"
#include "tools/support/backup_source.h"
#include "tools/support/log.h"
#include "tools/support/mesh_client.h"
#include "tools/support/metrics_server.h"
#include "tools/support/output.h"
#include "tools/support/program.h"
#include "tools/support/settings.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

constexpr const char* kExamples = R"(Prints one line on stdout when it is ready:
  {"event":"ready","node_id":"...","listen":"HOST:PORT","ticket":"aspen1..."}
The ticket lets nodes join and clients connect; it is null if this node may not invite. It lists the
current members, and --ticket-file is rewritten when they change or its ticket is revoked.
The running node takes a renewed ticket from the file of --join @FILE.
If --dir already contains a node, that node restarts with its identity and data, so the same command
line starts and restarts it. SIGTERM or Ctrl-C stops it. It exits with 1 if its disk fails, its data
is corrupt, or it is removed from the cluster or revoked.
Every option is also a variable and a key of the --config file: --cache-bytes, ASPEN_CACHE_BYTES,
cache_bytes. A flag overrides a variable, and a variable overrides the file.

Examples:
  aspen node --dir /var/lib/a --listen 127.0.0.1:7001 --bootstrap --ticket-file cluster.ticket
  aspen node --dir /var/lib/b --listen 127.0.0.1:7002 --join @cluster.ticket
  aspen node --dir /var/lib/d --listen 127.0.0.1:7004 --join @cluster.ticket --data-only
  aspen node --dir /var/lib/a --listen 127.0.0.1:7001              restart
  aspen node --dir /var/lib/a --listen a:7001 --secret-file secret --expect 3 --peer a:7001 b:7001 c:7001
  aspen node --config /etc/aspen/aspen.toml --metrics-listen 127.0.0.1:9464
  aspen node --dir /var/lib/n --listen 127.0.0.1:7001 --restore-from /backup/monday --expect 3
  aspen node --dir /var/lib/c --listen 0.0.0.0:7003 --advertise c.example.net:7003 --join @cluster.ticket)";

struct NodeArguments {
  std::string dir, listen, advertise, join, ticket_file, config, metrics_listen;
  BackupSource::Arguments backup;
  std::vector<std::string> tags;
  uint64_t memory_bytes = 0;
  bool bootstrap = false;
  bool no_print_ticket = false;
  bool check = false;
  bool repair = false;
  NodeOptions options;  // those that need no second thought
};

Result<NodeOptions> node_options(const Common& common, const NodeArguments& arguments) {
  NodeOptions options = arguments.options;
  options.dir = arguments.dir;
  options.listen = arguments.listen;
  options.tags = arguments.tags;
  options.advertise = arguments.advertise;
  options.timeout_ns = common.timeout_ns;
  if (options.timeout_ns == 0 && !(options.secret_file.empty() && arguments.backup.location.empty()))
    options.timeout_ns = INT64_MAX / 2;
  if (!options.secret_file.empty()) {
    options.mode = ASPEN_MODE_JOIN;
  } else if (!arguments.join.empty()) {
    options.mode = ASPEN_MODE_JOIN;
    TOOLS_TRY(options.ticket, renewable_ticket(arguments.join));
  } else if (!arguments.bootstrap && arguments.backup.location.empty() && !holds_node(arguments.dir)) {
    if (::access((arguments.dir + "/node").c_str(), F_OK) != 0 && errno != ENOENT && errno != ENOTDIR) {
      return fail_hint(ASPEN_IO, fmt::format("cannot read {}: {}", arguments.dir, std::strerror(errno)),
                       "check the directory's owner and permissions");
    }
    return fail_hint(kUsage, fmt::format("{} holds no node yet", arguments.dir),
                     "--bootstrap creates a new network there; --join TICKET joins one");
  }
  return options;
}

// For other commands to read with @FILE; a ticket is a secret, so only for this user, and never half-written.
Result<> write_ticket(const std::string& path, const std::string& ticket) {
  const std::string temporary = path + ".new";
  const auto failed = [&](const char* what) {
    return fail_hint(ASPEN_IO, fmt::format("cannot {} {}: {}", what, path, std::strerror(errno)),
                     "check the path of --ticket-file");
  };
  const int fd = ::open(temporary.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0) return failed("make");
  const std::string text = ticket + "\n";
  const bool written = ::write(fd, text.data(), text.size()) == static_cast<ssize_t>(text.size());
  ::close(fd);
  if (!written) return failed("write");
  if (::rename(temporary.c_str(), path.c_str()) != 0) return failed("make");
  return {};
}

// The network id in a ticket, or in the ticket of an @FILE; empty if there is none.
std::string network_of_ticket(const std::string& given) {
  return ticket_contents(given).value("network_id", "");
}

// Never discards the ticket of another network: it may be the only way into that network.
Result<> save_ticket(const NodeArguments& arguments, const std::string& ticket) {
  const std::string& path = arguments.ticket_file;
  std::error_code error;
  const std::string before =
      std::filesystem::is_regular_file(path, error) ? network_of_ticket("@" + path) : "";
  const std::string network = network_of_ticket(ticket);
  if (before.empty() || before == network) return write_ticket(path, ticket);
  if (!arguments.backup.location.empty()) {  // a restore replaces the network on purpose
    const std::string kept = fmt::format("{}.{:.8}", path, before);
    TOOLS_TRY(const std::string old, read_ticket("@" + path));
    TOOLS_CHECK(write_ticket(kept, old));
    log_event(ASPEN_LOG_WARN, "aspen: the previous network's ticket is now in " + kept);
    return write_ticket(path, ticket);
  }
  const std::string beside = fmt::format("{}.{:.8}", path, network);
  TOOLS_CHECK(write_ticket(beside, ticket));
  log_event(
      ASPEN_LOG_WARN,
      fmt::format("aspen: warning: {0} holds the ticket of another network ({1:.8}) and was kept; this "
                  "node's ticket is in {2}. To rejoin that network, start with an empty --dir and --join "
                  "@{0}. If that network is gone, move {2} to {0}.",
                  path, before, beside));
  return {};
}

Result<> announce(const Node& node, const NodeArguments& arguments, aspen_cq_t* queue, Signals& signals) {
  Result<std::string> ticket = node_ticket(node, queue, signals);
  if (!ticket && ticket.error().code != ASPEN_PERMISSION_DENIED) {
    return std::unexpected(std::move(ticket).error());
  }
  if (!arguments.ticket_file.empty()) {
    if (!ticket) return std::unexpected(std::move(ticket).error());
    TOOLS_CHECK(save_ticket(arguments, *ticket));
  }
  Json ready = {{"event", "ready"},
                {"node_id", aspen_node_id(node.get())},
                {"listen", aspen_node_address(node.get())},
                {"ticket", ticket && !arguments.no_print_ticket ? Json(*ticket) : Json(nullptr)}};
  if (!arguments.metrics_listen.empty()) ready["metrics_listen"] = arguments.metrics_listen;
  print_json(ready);
  if (const Result<> flushed = flush_answer(); !flushed)
    log_event(ASPEN_LOG_WARN, "aspen: serving, but " + flushed.error().message);
  return {};
}

Result<Json> status_of(const Node& node) {
  TOOLS_TRY(Op op, call(Kind::READ,
                        [&](aspen_op_t** out) { return aspen_node_status(node.get(), 0, nullptr, 0, out); }));
  Json status = Json::parse(aspen_op_text(op.get()), nullptr, false);
  if (!status.is_object()) return fail(ASPEN_INTERNAL, "the library's answer is not JSON");
  return status;
}

// Whom a ticket names, and numbers that change with its URLs and with the node's own ticket.
std::string members_of(const Json& status) {
  std::string members;
  for (const Json& member : status.value("members", Json::array())) {
    members += member.value("node_id", "") + " " + member.value("address", "") + "\n";
  }
  for (const char* counter : {"/modules/relay/urls_learned_total", "/modules/revocation/tickets_taken"})
    members += status.value(Json::json_pointer(counter), Json()).dump() + "\n";
  return members;
}

// The founder does not depend on the ticket in its file, so only the list shows that this one is revoked.
Result<bool> holds_revoked_ticket(const Node& node, const std::string& ticket_file) {
  aspen_revocation_options_t options;
  aspen_revocation_options_init(&options, sizeof options);
  options.timeout_ns = 1'000'000'000;
  TOOLS_TRY(const Op op, call(Kind::READ, [&](aspen_op_t** out) {
              return aspen_revocations(node.get(), &options, nullptr, 0, out);
            }));
  const std::string id = ticket_contents("@" + ticket_file).value("id", "");
  return std::ranges::any_of(records(aspen_op_revocation_list, op),
                             [&](const aspen_revocation_t* entry) { return entry->id == id; });
}

// A member that has stopped for good serves nobody: who runs it has to know. `trouble` begins with the name
// of the error's code.
Result<> check_serves(const Json& status) {
  const std::string role = status.value("role", "");
  if (role != "failed" && role != "removed") return {};
  const std::string trouble = status.value("trouble", "");
  const int32_t code = aspen_error_code(trouble.substr(0, trouble.find(':')).c_str());
  const char* hint = role == "removed" ? "`aspen status` lists the members" : "";
  return fail_hint(code > 0 ? code : ASPEN_IO, "this member has stopped: " + trouble, hint);
}

// Until a signal comes, or it has stopped for good. That the ticket file cannot be written is said once.
Result<> serve(const Node& node, const NodeArguments& arguments, std::string members, aspen_cq_t* queue,
               Signals& signals) {
  constexpr int64_t kLookPeriod = 1'000'000'000;
  constexpr size_t kGroupsPerPeriod = 512;  // the status visits them all, so with many it is read less often
  size_t periods_to_skip = 0;
  bool told = false;
  uint64_t revocations_checked = 0;
  TOOLS_TRY(const AccessWatch access, AccessWatch::start(node.get()));
  while (!signals.wait(nullptr, kLookPeriod)) {
    if (periods_to_skip > 0 && access.check()) {
      --periods_to_skip;
      continue;
    }
    const Result<Json> status = status_of(node);
    if (!status) continue;
    periods_to_skip = status->value("groups_omitted", size_t{0}) / kGroupsPerPeriod;
    TOOLS_CHECK(check_serves(*status));
    TOOLS_CHECK(access.check());
    if (arguments.ticket_file.empty()) continue;
    const auto revocations = status->value(Json::json_pointer("/modules/revocation/revoked"), uint64_t{0});
    if (revocations != revocations_checked) {
      const Result<bool> revoked = holds_revoked_ticket(node, arguments.ticket_file);
      if (revoked) revocations_checked = revocations;
      if (revoked.value_or(false)) members.clear();
    }
    if (members == members_of(*status)) continue;
    const Result<std::string> ticket = node_ticket(node, queue, signals);
    if (!ticket && ticket.error().code == ASPEN_CANCELLED) break;  // it has consumed the signal
    const Result<> written =
        ticket ? save_ticket(arguments, *ticket) : Result<>(std::unexpected(ticket.error()));
    if (written) members = members_of(*status);
    if (!written && !told)
      log_event(ASPEN_LOG_WARN, "aspen: the ticket file is old: " + written.error().message);
    told = !written;
  }
  return {};
}

// A member is one no longer than the ticket lasts that it joined by.
void warn_of_end(const std::string& ticket) {
  if (ticket_contents(ticket).value("not_after_unix_ns", int64_t{0}) == 0) return;
  log_event(
      ASPEN_LOG_WARN,
      "aspen: this ticket ends, and with it this node's membership; before that, write a later ticket to the "
      "file of --join @FILE, or restart the node with one (`aspen ticket inspect` says when)");
}

// Each store and busy log keeps several files open, and the usual soft limit is 1,024.
void raise_file_limit() {
  rlimit files{};
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  files.rlim_cur = std::max(files.rlim_cur, std::min(files.rlim_max, rlim_t{1} << 16U));
  std::ignore = setrlimit(RLIMIT_NOFILE, &files);
}

// The library takes it as a limit of the process. Of two entries with one name, the later counts.
Result<> limit_memory(uint64_t bytes) {
  constexpr uint64_t kMibMin = 128;
  if (bytes == 0) return {};
  if (bytes >> 20U < kMibMin)
    return fail(kUsage, "--memory is {} bytes; give at least {}MiB", bytes, kMibMin);
  // NOLINTBEGIN(concurrency-mt-unsafe): no node is open
  const char* others = std::getenv("ASPEN_LIMITS");
  const std::string before = others != nullptr && *others != 0 ? std::string(others) + ',' : "";
  ::setenv("ASPEN_LIMITS", fmt::format("{}memory_mib={}", before, bytes >> 20U).c_str(), 1);
  // NOLINTEND(concurrency-mt-unsafe)
  return {};
}

Result<int> run_node(const Common& common, NodeArguments arguments) {
  TOOLS_CHECK(limit_memory(arguments.memory_bytes));
  raise_file_limit();
  TOOLS_TRY(NodeOptions options, node_options(common, arguments));
  BackupSource backup;
  TOOLS_TRY(options.restore_from, backup.open(arguments.backup));
  Signals signals;
  MetricsServer metrics;  // before the node, so that probes are answered during a long start
  if (!arguments.metrics_listen.empty()) {
    TOOLS_TRY(arguments.metrics_listen, metrics.listen(arguments.metrics_listen));
  }
  aspen_cq_t* raw_queue = nullptr;
  if (const int32_t status = aspen_cq_new(&raw_queue); status != ASPEN_OK) {
    return std::unexpected(refused(status));
  }
  const Queue queue(raw_queue);
  Result<std::vector<Node>> opened = open_nodes({&options, 1}, queue.get(), signals);
  if (!opened && opened.error().code == ASPEN_IO && !has_parent(options.dir)) {
    opened.error().hint = "the parent directory of --dir must exist: check the path, or create it";
  }
  if (!opened && opened.error().code == ASPEN_OVERLOADED) {
    opened.error().hint = "check the free space under --dir, then restart the node";
  }
  if (!opened && opened.error().code == ASPEN_CORRUPT && !options.restore_from.empty()) {
    opened.error().hint = fmt::format("`aspen verify {}` says what is damaged", arguments.backup.location);
  }
  TOOLS_TRY(std::vector<Node> nodes, std::move(opened));
  warn_of_end(options.ticket);
  TOOLS_TRY(const Json status, status_of(nodes.front()));
  TOOLS_CHECK(check_serves(status));
  metrics.attach(nodes.front().get());
  Result<> served = announce(nodes.front(), arguments, queue.get(), signals);
  const bool announced = served.has_value();
  if (announced) served = serve(nodes.front(), arguments, members_of(status), queue.get(), signals);
  metrics.attach(nullptr);
  if (announced) log_event(ASPEN_LOG_INFO, "aspen: closing");
  close_nodes(nodes, signals);
  // A removal is no fault. Scripts still get the exit status, and the error as JSON if they asked for that.
  if (!served && served.error().code == ASPEN_NOT_A_MEMBER && common.format != Format::JSON) {
    log_event(ASPEN_LOG_WARN, "aspen: " + served.error().message);
    return kExitFailed;
  }
  if (!served) return std::unexpected(std::move(served).error());
  return kExitOk;
}

Result<int> run_and_repair(const Common& common, NodeArguments arguments) {
  Result<int> ended = run_node(common, arguments);
  const bool damaged = !ended && ended.error().code == ASPEN_CORRUPT && arguments.backup.location.empty();
  if (!damaged || !arguments.repair) return ended;
  // Only a data member has this folder, and it may have been restarted without the flag.
  if (std::error_code error; std::filesystem::exists(arguments.dir + "/member", error))
    arguments.options.data_only = true;
  TOOLS_TRY(const NodeOptions member, node_options(common, arguments));
  const Result<std::string> ticket = prepare_repair(member, arguments.ticket_file);
  if (!ticket) {
    ended.error().hint = ticket.error().message;
    return ended;
  }
  log_event(ASPEN_LOG_ERROR, fmt::format("aspen: {}; the data is now in {}/damaged, and this member rejoins",
                                         ended.error().message, arguments.dir));
  arguments.join = *ticket;
  return run_node(common, std::move(arguments));
}

// Applying the settings changes `common` and `arguments`, to which the options are bound.
Result<int> configure_and_run(Program& program, Common& common, const NodeArguments& arguments) {
  CLI::App& command = *program.root()->get_subcommand("node");
  TOOLS_TRY(const Json settings, apply_settings(command, arguments.config));
  for (const char* option : {"--dir", "--listen"}) {
    if (command.count(option) == 0) return fail(kUsage, "{} is required", option);
  }
  common.format = program.common().format;
  if (!arguments.check) return run_and_repair(common, arguments);
  TOOLS_CHECK(check_tcp_options(arguments.options));
  print_rows(program.common().format, "settings", settings, {"setting", "value", "source"});
  return kExitOk;
}

void add_forming_options(CLI::App* command, NodeOptions& options) {
  command
      ->add_option("--secret-file", options.secret_file,
                   "form or join the cluster of the nodes with this secret")
      ->option_text("FILE")
      ->excludes("--join", "--bootstrap");
  command
      ->add_option("--expect", options.expect,
                   "with --secret-file or --restore-from: how many members to wait for")
      ->option_text("N");
  command
      ->add_option("--peer", options.peers, "with --secret-file: one of the first members; may be repeated")
      ->option_text("ADDRESS")
      ->delimiter(',');
}

void add_network_options(CLI::App* command, NodeOptions& options) {
  command
      ->add_option("--move-rate", options.move_bytes_per_second,
                   "bytes per second for copying logs and named stores (default: 128 MiB)")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  Program::add_time(command, "--silence-timeout", options.silence_timeout_ns,
                    "close a connection after so much silence (default: 30s)");
  command
      ->add_option("--forward", options.forward,
                   "whose packets to forward (default: members; --defaults can change that)")
      ->option_text("none|members|all");
  command->add_flag("--relay", options.relay, "forward packets between nodes that cannot dial each other");
  command
      ->add_option("--relay-rate", options.relay_bytes_per_second,
                   "bytes per second that are forwarded (default: 16 MiB)")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  command
      ->add_option("--listen-tcp", options.listen_tcp,
                   "accept nodes whose UDP is blocked, over WebSocket, and forward for them")
      ->option_text("ADDRESS");
  command
      ->add_option("--advertise-tcp", options.advertise_tcp,
                   "the ws:// or wss:// URL that leads to --listen-tcp")
      ->option_text("URL");
  command->add_option("--nat", options.nat, "this node's NAT class (default: detected)")
      ->option_text("open|cone|symmetric|off");
  command->add_flag("--port-mapping", options.port_mapping,
                    "ask the router to forward the port, by NAT-PMP or UPnP");
  command->add_flag("--mdns", options.mdns, "find members, and be found, by multicast DNS");
  command
      ->add_option("--dht-bootstrap", options.dht_bootstrap,
                   "find members through this BitTorrent DHT node; may be repeated")
      ->option_text("ADDRESS");
  command
      ->add_option("--peers-file", options.peers_file, "remember peers' addresses here (default: in --dir)")
      ->option_text("FILE");
}

}  // namespace

void add_node(Program& program) {
  auto arguments = std::make_shared<NodeArguments>();
  auto common = std::make_shared<Common>();
  common->timeout_ns = 0;
  CLI::App* command = program.command(
      program.root(), "node", "run one node of a network", kExamples,
      [&program, common, arguments] { return configure_and_run(program, *common, *arguments); });
  command->add_option("--config", arguments->config, "read settings from this TOML file")
      ->option_text("FILE");
  command->add_flag("--check", arguments->check, "print the settings and their sources instead of starting");
  command->add_option("--dir", arguments->dir, "data directory")->option_text("DIR");
  command->add_option("--listen", arguments->listen, "address to serve on, HOST:PORT; port 0: any")
      ->option_text("ADDRESS");
  command->add_option("--tag", arguments->tags, "a label that peers can search for; may be repeated")
      ->option_text("TAG");
  command
      ->add_option("--capability", arguments->options.capabilities,
                   "a typed fact for `aspen find`, such as gpu.count=2; may be repeated")
      ->option_text("NAME=VALUE");
  command
      ->add_option("--advertise", arguments->advertise, "address that peers connect to (default: --listen)")
      ->option_text("ADDRESS");
  CLI::Option* bootstrap =
      command->add_flag("--bootstrap", arguments->bootstrap, "create a new network")->option_text(" ");
  command->add_option("--join", arguments->join, "join the network of this ticket (or @FILE)")
      ->option_text("TICKET")
      ->excludes(bootstrap);
  add_forming_options(command, arguments->options);
  command->add_flag("--data-only", arguments->options.data_only,
                    "join to hold logs, blobs and named stores, but not the default store");
  command
      ->add_option("--restore-from", arguments->backup.location,
                   "create a new cluster from this backup; --dir must be new")
      ->option_text("BACKUP");
  arguments->backup.add_options(command);
  command->add_flag("--keep-tickets", arguments->options.keep_tickets,
                    "restore the network of --join or --secret-file, with its tickets");
  command->add_flag("--upgrade-hold", arguments->options.upgrade_hold,
                    "keep the cluster version until `aspen upgrade finish`");
  command
      ->add_option("--ticket-file", arguments->ticket_file, "also write the ticket to this file, mode 0600")
      ->option_text("FILE");
  command->add_flag("--repair", arguments->repair, "if the data is corrupt, set it aside and rejoin empty");
  command->add_flag("--no-print-ticket", arguments->no_print_ticket,
                    "keep the ticket out of the ready line, and so out of service logs");
  NodeOptions& options = arguments->options;
  Program::add_time(command, "--history-time", options.history_ns,
                    "minimum time to keep history (default: 1m)");
  command
      ->add_option("--history-revisions", options.history_revisions,
                   "minimum number of revisions to keep (default: 10000)")
      ->option_text("N")
      ->transform(Program::whole_number());
  Program::add_time(command, "--dead-voter-after", options.dead_voter_ns,
                    "demote a voter that is down this long, until it returns (default: never)");
  Program::add_time(command, "--heartbeat", options.heartbeat_ns,
                    "heartbeat interval; the same on all members (default: 50ms)");
  Program::add_time(command, "--election", options.election_ns,
                    "election timeout; at least 4 heartbeats (default: 300ms)");
  command
      ->add_option("--memory", arguments->memory_bytes,
                   "memory to plan for (with --defaults 0.5: 3/4 of the container's limit)")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  command
      ->add_option("--cache-bytes", options.cache_bytes,
                   "the store's cache (default: 512 MiB, or a quarter of --memory)")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  command
      ->add_option("--blob-capacity", options.blob_capacity_bytes,
                   "disk space for blobs (default: what is free, less the store's reserve)")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  command
      ->add_option("--object-capacity", options.object_capacity_bytes,
                   "space for all queues, collections and jobs (default: half of the disk)")
      ->option_text("SIZE")
      ->transform(Program::byte_size());
  Program::add_time(command, "--blob-repair-after", options.blob_repair_after_ns,
                    "until a failed member's blobs are copied (default: 30s)");
  command->add_flag("--lease-reads", options.lease_reads,
                    "enable leader leases, for reads that request them");
  command->add_flag("--member-reads", options.member_reads,
                    "serve linearizable reads on this member even as a follower");
  add_network_options(command, options);
  command
      ->add_option("--metrics-listen", arguments->metrics_listen,
                   "serve /metrics, /healthz and /readyz over HTTP, without authentication")
      ->option_text("ADDRESS");
  program.add_timeout(command, common->timeout_ns,
                      "startup time limit (default: 30s; none with a secret or a backup)");
  Program::add_defaults(command);
  program.add_log(command);
  program.add_output(command);
}

}  // namespace aspen::tools
