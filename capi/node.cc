// Nodes (aspen_node_*).
#include <sched.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <cmath>
#include <cstring>
#include <fstream>
#include <latch>
#include <memory>
#include <system_error>

#include "capi/calls/arguments.h"
#include "capi/credentials.h"
#include "capi/node_handle.h"
#include "capi/options.h"
#include "capi/process/exit_flush.h"
#include "capi/process/plugin_library.h"
#include "capi/process/simulated.h"
#include "core/base/defaults_gen.h"
#include "core/base/limit_settings.h"
#include "core/base/limits.h"
#include "core/base/loss_output.h"
#include "core/base/memory_budget.h"
#include "core/base/paths.h"
#include "core/journal/limits.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/rpc/rpc.h"
#include "core/modules/stores/stores.h"
#include "core/node/container.h"

using aspen::Code;
using aspen::Error;
using aspen::Result;
using aspen::capi::NodeHandle;
using aspen::capi::OpResult;
using aspen::capi::OpState;
using aspen::node::NodeFacts;
using aspen::node::NodeOptions;

namespace {

constexpr int64_t kOpenTimeoutDefault = 30 * aspen::kSecond;
constexpr int64_t kHeartbeatDefault = 50 * aspen::kMillisecond;
constexpr int64_t kElectionDefault = 300 * aspen::kMillisecond;
constexpr int64_t kHeartbeatMin = aspen::kMillisecond;
constexpr int64_t kElectionMax = 60 * aspen::kSecond;
constexpr int64_t kDeadVoterElections = 10;
constexpr uint32_t kDriftPpmMax = 100'000;
constexpr size_t kStoreHandlesMax = 65'536;
constexpr uint64_t kHistoryMib = 256;
constexpr uint64_t kCacheBytesMin = 1u << 20;
constexpr uint64_t kCacheBytesMax = uint64_t{1} << 40;

std::string text_or_empty(const char* text) {
  return text != nullptr ? text : "";
}

Result<> require(const std::string& value, const char* what, const char* mode) {
  if (!value.empty()) return {};
  return aspen::fail(Code::INVALID_ARGUMENT, "mode {} needs `{}`", mode, what);
}

Result<> forbid(const std::string& value, const char* what, const char* mode) {
  if (value.empty()) return {};
  return aspen::fail(Code::INVALID_ARGUMENT, "mode {} takes no `{}`", mode, what);
}

Result<> check_mode(const NodeOptions& options, int32_t mode) {
  switch (mode) {
    case ASPEN_MODE_EMBEDDED:
      ASPEN_CHECK(require(options.dir, "dir", "EMBEDDED"));
      ASPEN_CHECK(forbid(options.listen, "listen", "EMBEDDED"));
      return forbid(options.ticket, "ticket", "EMBEDDED");
    case ASPEN_MODE_FOUND:
      ASPEN_CHECK(require(options.dir, "dir", "FOUND"));
      ASPEN_CHECK(forbid(options.ticket, "ticket", "FOUND"));
      return require(options.listen, "listen", "FOUND");
    case ASPEN_MODE_JOIN:
      ASPEN_CHECK(require(options.dir, "dir", "JOIN"));
      return require(options.listen, "listen", "JOIN");
    case ASPEN_MODE_CLIENT:
      if (options.secret.empty()) ASPEN_CHECK(require(options.ticket, "ticket", "CLIENT"));
      ASPEN_CHECK(forbid(options.restore_from, "restore_from", "CLIENT"));
      return forbid(options.dir, "dir", "CLIENT");
    default:
      return aspen::fail(Code::INVALID_ARGUMENT, "mode {} is unknown; 0 to 3", mode);
  }
}

Result<> within(uint64_t value, uint64_t low, uint64_t high, const char* what) {
  if (value == 0 || (value >= low && value <= high)) return {};
  return aspen::fail(Code::INVALID_ARGUMENT, "{} is {}; 0 for the default, or {} to {}", what, value, low,
                     high);
}

// Requires: the times that `options` has already are valid.
Result<> convert_store_options(const aspen_node_options_t& in, NodeOptions& options) {
  if (in.history_revisions > 0) options.history.keep_revisions = in.history_revisions;
  if (in.history_ns > 0) options.history.keep_time = in.history_ns;
  if (in.history_ns < 0) options.history = {};
  if (in.history_revisions == 0 && in.history_ns == 0 &&
      options.defaults.is_on(aspen::defaults::kBoundedHistory))
    options.history.bytes_max = aspen::limit_setting(aspen::LimitSetting::history_mib, kHistoryMib) << 20U;
  const double memory_bytes = aspen::node::read_container_limits().memory_bytes;
  if (options.defaults.is_on(aspen::defaults::kContainerMemory) && memory_bytes < kCacheBytesMax)
    aspen::set_container_memory(static_cast<uint64_t>(memory_bytes));
  if (in.dead_voter_ns != 0 && in.dead_voter_ns / kDeadVoterElections < options.election) {
    return aspen::fail(Code::INVALID_ARGUMENT,
                       "dead_voter_ns is {}; 0 for never, or at least {} elections of {}", in.dead_voter_ns,
                       kDeadVoterElections, options.election);
  }
  options.dead_voter_after = in.dead_voter_ns;
  ASPEN_CHECK(within(in.journal_segment_bytes, aspen::limits::kJournalSegmentBytes,
                     aspen::limits::kJournalSegmentBytesMax, "journal_segment_bytes"));
  options.journal_segment_bytes = in.journal_segment_bytes;
  ASPEN_CHECK(within(in.cache_bytes, kCacheBytesMin, kCacheBytesMax, "cache_bytes"));
  options.cache_bytes = in.cache_bytes;
  ASPEN_CHECK(within(in.object_capacity_bytes, kCacheBytesMin, uint64_t{1} << 60, "object_capacity_bytes"));
  options.object_capacity_bytes = in.object_capacity_bytes;
  ASPEN_CHECK(within(in.clock_drift_ppm_max, 1, kDriftPpmMax, "clock_drift_ppm_max"));
  options.clock_drift_ppm_max = in.clock_drift_ppm_max;
  options.lease_reads = in.lease_reads != 0;
  options.member_reads = in.member_reads != 0;
  return {};
}

// The capabilities that every node has.
std::string detect_hardware(aspen::Defaults defaults) {
  cpu_set_t cpus;
  const bool confined = sched_getaffinity(0, sizeof cpus, &cpus) == 0;
  const double bytes =
      static_cast<double>(sysconf(_SC_PHYS_PAGES)) * static_cast<double>(sysconf(_SC_PAGESIZE));
  const auto count = static_cast<double>(confined ? CPU_COUNT(&cpus) : sysconf(_SC_NPROCESSORS_ONLN));
  const aspen::node::ContainerLimits container = defaults.is_on(aspen::defaults::kContainerLimits)
                                                     ? aspen::node::read_container_limits()
                                                     : aspen::node::ContainerLimits();
  utsname system{};
  uname(&system);
  return fmt::format(R"({{"cpus":{:.0f},"memory_gib":{:.1f},"os":"linux","arch":"{}"}})",
                     std::min(count, std::ceil(container.cpus)),
                     std::min(bytes, container.memory_bytes) / (1u << 30),
                     static_cast<const char*>(system.machine));
}

aspen::module::Process detect_process() {
  constexpr size_t kWordsMax = 16;
  std::vector<std::string> words;
  std::ifstream command_line("/proc/self/cmdline");
  for (std::string word; words.size() < kWordsMax && std::getline(command_line, word, '\0');)
    words.push_back(word);
  utsname system{};
  uname(&system);
  return aspen::module::make_process(static_cast<const char*>(system.nodename), words,
                                     static_cast<uint32_t>(getpid()));
}

Result<> convert_mesh_options(const aspen_node_options_t& in, NodeOptions& options) {
  aspen::capi::Arguments arguments;
  options.tags = arguments.text_list("tags", in.tags, in.tags_count);
  options.capabilities = arguments.text_list("capabilities", in.capabilities, in.capabilities_count);
  options.hardware = detect_hardware(options.defaults);
  options.process = detect_process();
  aspen::module::NetworkOptions& network = options.network;
  network.relay = in.relay != 0;
  network.relay_bytes_per_second = in.relay_bytes_per_second;
  network.nat = text_or_empty(in.nat);
  network.port_mapping = in.port_mapping != 0;
  network.mdns = in.mdns != 0;
  network.dht_bootstrap = arguments.text_list("dht_bootstrap", in.dht_bootstrap, in.dht_bootstrap_count);
  network.peers_file = aspen::capi::given_path(in.peers_file);
  network.listen_tcp = text_or_empty(in.listen_tcp);
  network.advertise_tcp = text_or_empty(in.advertise_tcp);
  network.forward = text_or_empty(in.forward);
  network.silence_timeout = in.silence_timeout_ns;
  options.during_restore = in.during_restore != 0;
  if (arguments.error()) return std::unexpected(*arguments.error());
  options.key_file = aspen::capi::given_path(in.key_file);
  if (options.key_file.empty() || in.mode == ASPEN_MODE_CLIENT) return {};
  return aspen::fail(Code::INVALID_ARGUMENT,
                     "only a client takes `key_file`; other nodes keep their key in `dir`");
}

Result<> convert_secret(const aspen_node_options_t& in, NodeOptions& options) {
  aspen::capi::Arguments arguments;
  options.peers = arguments.text_list("peers", in.peers, in.peers_count);
  options.expect = in.expect;
  if (arguments.error()) return std::unexpected(*arguments.error());
  const std::string path = text_or_empty(in.secret_file);
  if (path.empty() && options.peers.empty() && (in.expect == 0 || !options.restore_from.empty())) return {};
  if (path.empty()) return aspen::fail(Code::INVALID_ARGUMENT, "`expect` and `peers` need `secret_file`");
  if (in.mode != ASPEN_MODE_CLIENT && (in.mode != ASPEN_MODE_JOIN || !options.ticket.empty()))
    return aspen::fail(Code::INVALID_ARGUMENT,
                       "`secret_file` takes the place of the ticket of JOIN or CLIENT");
  if (!options.ticket.empty() && (!options.peers.empty() || in.expect > 0))
    return aspen::fail(Code::INVALID_ARGUMENT, "with `secret_file`, give either a ticket or `peers`");
  ASPEN_TRY(options.secret, aspen::capi::read_secret(path));
  return {};
}

Result<NodeOptions> convert(const aspen_node_options_t& in) {
  NodeOptions options;
  options.mode = static_cast<aspen::node::Mode>(in.mode);
  options.dir = aspen::capi::given_path(in.dir);
  if (aspen::capi::simulated == nullptr) options.dir = aspen::without_links(options.dir);
  options.listen = text_or_empty(in.listen);
  options.advertise = text_or_empty(in.advertise);
  aspen::capi::Simulated* simulation = aspen::capi::simulated;
  const bool inherits = simulation != nullptr && text_or_empty(in.defaults).empty();
  ASPEN_TRY(options.defaults, aspen::Defaults::of_program(inherits ? simulation->release() : in.defaults));
  ASPEN_CHECK(aspen::capi::convert_ticket(in.ticket, options));
  options.restore_from = aspen::capi::given_path(in.restore_from);
  ASPEN_CHECK(convert_secret(in, options));
  ASPEN_CHECK(check_mode(options, in.mode));
  if (in.open_timeout_ns < 0 || in.heartbeat_ns < 0 || in.election_ns < 0) {
    return aspen::fail(Code::INVALID_ARGUMENT, "times must not be negative");
  }
  options.open_timeout = in.open_timeout_ns > 0 ? in.open_timeout_ns : kOpenTimeoutDefault;
  options.heartbeat = in.heartbeat_ns > 0 ? in.heartbeat_ns : kHeartbeatDefault;
  options.election = in.election_ns > 0 ? in.election_ns : kElectionDefault;
  const auto ms = [](int64_t ns) { return static_cast<double>(ns) / aspen::kMillisecond; };
  if (options.heartbeat < kHeartbeatMin) {
    return aspen::fail(Code::INVALID_ARGUMENT, "the heartbeat interval is {} ms; at least {} ms",
                       ms(options.heartbeat), ms(kHeartbeatMin));
  }
  if (options.election > kElectionMax) {
    return aspen::fail(Code::INVALID_ARGUMENT, "the election timeout is {} ms; at most {} ms",
                       ms(options.election), ms(kElectionMax));
  }
  if (options.election / 4 < options.heartbeat) {
    return aspen::fail(Code::INVALID_ARGUMENT,
                       "the election timeout is {} ms; at least 4 heartbeats of {} ms", ms(options.election),
                       ms(options.heartbeat));
  }
  options.data_only = in.data_only != 0;
  options.keep_tickets = in.keep_tickets != 0;
  options.upgrade_hold = in.upgrade_hold != 0 && in.mode != ASPEN_MODE_CLIENT;
  options.move_bytes_per_second = in.move_bytes_per_second;
  ASPEN_CHECK(convert_mesh_options(in, options));
  const char* limits = std::getenv("ASPEN_LIMITS");
  ASPEN_CHECK(aspen::set_limits(limits != nullptr ? limits : ""));
  ASPEN_CHECK(convert_store_options(in, options));
  ASPEN_TRY(options.network.trains, aspen::is_switched_on("ASPEN_PACKET_TRAINS"));
  ASPEN_TRY(const bool polling, aspen::is_switched_on("ASPEN_POLLING"));
  aspen::rt::allow_polling(polling);
  return options;
}

// What aspen_node_defaults says for a program that names no release. The aspen.hpp of 0.4 passes it on to
// aspen_defaults_get, and only its address tells it from a named 0.3, which refuses lossy states.
const char* unnamed_release() {
  static const auto* const text = new std::string(aspen::Defaults().release());  // never freed
  return text->c_str();
}

const char* find_default(const Result<aspen::Defaults>& defaults, const char* option) {
  for (const aspen::defaults::Option& known : aspen::defaults::kOptions) {
    if (defaults && text_or_empty(option) == known.name) return defaults->value(known);
  }
  return nullptr;
}

Result<> check_ticket_options(const aspen_ticket_options_t& options) {
  if (options.valid_ns < 0) {
    return aspen::fail(Code::INVALID_ARGUMENT, "times must not be negative");
  }
  if ((options.roles & ~aspen::crypto::kRolesAll) != 0) {
    return aspen::fail(Code::INVALID_ARGUMENT, "roles {:#x} are unknown; CLIENT is 1, MEMBER 2",
                       options.roles);
  }
  if (options.prefix_size > aspen::limits::kGrantScopeBytesMax) {
    return aspen::fail(Code::LIMIT_EXCEEDED, "the ticket's prefix is {} bytes; at most {}",
                       options.prefix_size, aspen::limits::kGrantScopeBytesMax);
  }
  return {};
}

Result<aspen::crypto::AllowList> convert_allow(const NodeHandle& node,
                                               const aspen_ticket_options_t& options) {
  ASPEN_CHECK(aspen::capi::check_timeout(node, options.timeout_ns));
  ASPEN_CHECK(check_ticket_options(options));
  if (options.allow != nullptr && options.allow_count == 0) {
    return aspen::fail(Code::INVALID_ARGUMENT, "`allow` is empty; list at least one permission");
  }
  aspen::capi::Arguments arguments;
  const std::vector<std::string> texts = arguments.text_list("allow", options.allow, options.allow_count);
  if (arguments.error()) return std::unexpected(*arguments.error());
  return aspen::crypto::parse_allow(texts);
}

OpResult failed(Error error) {
  OpResult result;
  result.error = std::move(error);
  return result;
}

// Lets running calls finish, which may still use the daemons, and then moves those.
aspen::rt::Task<Result<>> hand_over(aspen::rt::Cx& cx, aspen::module::ModuleSet& modules,
                                    const NodeHandle& handle) {
  auto& rpc = modules.get<aspen::rpc::Rpc>();
  if (handle.has_served && rpc.has_callers()) ASPEN_CO_CHECK(co_await rpc.drain(cx));
  if (!handle.hosts_daemons) co_return Result<>();
  ASPEN_CO_CHECK(co_await modules.get<aspen::stores::Stores>().hand_over(cx));
  co_return co_await modules.get<aspen::daemon::Fleet>().hand_over(cx);
}

// Completes an operation whose answer is text.
auto complete_text(std::shared_ptr<OpState> state) {
  return [state = std::move(state)](Result<std::string> text) {
    if (!text) return state->complete(failed(text.error()));
    OpResult result;
    result.text = std::move(*text);
    state->complete(std::move(result));
  };
}

}  // namespace

void aspen_node_options_init(aspen_node_options_t* options, size_t struct_size) {
  aspen::capi::init_options(options, struct_size);
}

int32_t aspen_node_open(const aspen_node_options_t* options, aspen_cq_t* queue, uint64_t tag,
                        aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  aspen_node_options_t copy;
  if (options == nullptr ||
      !aspen::capi::read_options(options, &copy, offsetof(aspen_node_options_t, history_revisions)))
    return ASPEN_INVALID_ARGUMENT;
  auto state = aspen::capi::make_op(queue, tag, op);
  auto converted = convert(copy);
  if (!converted) {
    state->complete(failed(converted.error()));
    return ASPEN_OK;
  }
  auto handle = std::make_shared<NodeHandle>();
  handle->defaults = converted->defaults;
  aspen::choose_loss_output(std::string_view(handle->defaults.value(aspen::defaults::kLossLines)) ==
                            "silent");
  state->hold_node(handle);
  state->set_cancel([weak = std::weak_ptr(handle)] {
    if (auto node = weak.lock(); node != nullptr && !node->forked()) node->node->close([](Result<>) {});
  });
  // Whoever hears of the completion may take the node, on any thread: it has to be in place by then.
  auto in_place = std::make_shared<std::latch>(1);
  auto opened = [state, in_place, raw = handle.get()](Result<NodeFacts> opened) {
    in_place->wait();
    // Cancelling an open closes the node, also one that has just come up.
    // Its directory and its address are free only after that.
    if (state->cancel_requested()) {
      return raw->node->close([state](const Result<>& /*closed*/) {
        state->complete(failed(Error(Code::CANCELLED, "the open was cancelled")));
      });
    }
    if (opened) {
      raw->facts = std::move(*opened);
      aspen::capi::enable_plugins(*raw);
    }
    state->complete(opened ? OpResult{} : failed(opened.error()));
  };
  try {
    handle->node = aspen::node::Node::start(std::move(*converted), opened);
    in_place->count_down();
  } catch (const std::system_error& e) {
    state->complete(failed(
        Error(Code::IO,
              fmt::format("the process is out of threads or descriptors: {}; raise its limits", e.what()))));
  }
  return ASPEN_OK;
}

aspen_node_t* aspen_op_take_node(aspen_op_t* op) {
  if (op == nullptr) return nullptr;
  auto node = op->state->take_node();
  if (node == nullptr) return nullptr;
  aspen::capi::flush_at_exit(node);
  return new aspen_node(std::move(node));
}

int32_t aspen_node_close(aspen_node_t* node, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (node == nullptr || node->handle->forked() || node->of_plugin || !node->handle->store.empty())
    return ASPEN_INVALID_ARGUMENT;
  auto state = aspen::capi::make_op(queue, tag, op);
  // The node outlives its callbacks. They may run on the engine thread, which must not own the handle.
  aspen::node::Node* engine = node->handle->node.get();
  const auto moving = std::make_shared<std::atomic<aspen::node::Node::OperationId>>(0);
  state->set_cancel([weak = std::weak_ptr(node->handle), moving] {
    if (auto handle = weak.lock(); handle != nullptr && !handle->forked()) handle->node->cancel(*moving);
  });
  const auto leave = [state, engine, moving, &handle = *node->handle](const Result<>& stopped) {
    // Daemons that have not moved restart on other hosts.
    const auto close = [state, engine, stopped](const Result<>& /*moved*/) {
      engine->close([state, stopped](Result<> closed) {
        if (closed) closed = stopped;
        state->complete(closed ? OpResult{} : failed(closed.error()));
      });
    };
    if (!handle.has_served && !handle.hosts_daemons) return close({});
    const auto begin = [&handle](aspen::module::ModuleSet& modules) -> aspen::module::Ordered<> {
      return [&](aspen::rt::Cx& cx) { return hand_over(cx, modules, handle); };
    };
    *moving = engine->call<void>("hand over", 0, true, begin, close);
    if (state->cancel_requested()) engine->cancel(*moving);
  };
  aspen::capi::stop_plugins(*node->handle, leave);
  return ASPEN_OK;
}

void aspen_node_free(aspen_node_t* node) {
  const aspen::capi::ExitDelay delay;
  delete node;
}

const char* aspen_node_id(const aspen_node_t* node) {
  return node != nullptr ? node->handle->facts.id.c_str() : "";
}

const char* aspen_node_address(const aspen_node_t* node) {
  return node != nullptr ? node->handle->facts.address.c_str() : "";
}

const char* aspen_node_defaults(const aspen_node_t* node) {
  if (node == nullptr) return "";
  const aspen::Defaults defaults = node->handle->root.defaults;
  return defaults == aspen::Defaults() ? unnamed_release() : defaults.release();
}

const char* aspen_node_default(const aspen_node_t* node, const char* option) {
  return find_default(node != nullptr ? node->handle->root.defaults : aspen::Defaults::of_program(nullptr),
                      option);
}

const char* aspen_defaults_get(const char* release, const char* option) {
  if (release == unnamed_release()) return find_default(aspen::Defaults(), option);
  return find_default(aspen::Defaults::of(text_or_empty(release)), option);
}

int32_t aspen_node_store(aspen_node_t* node, const char* name, aspen_node_t** store) {
  if (store == nullptr) return ASPEN_INVALID_ARGUMENT;
  *store = nullptr;
  if (node == nullptr || name == nullptr || node->handle->forked()) return ASPEN_INVALID_ARGUMENT;
  NodeHandle& root = node->handle->root;
  NodeHandle* found = &root;
  if (*name != '\0') {
    const std::lock_guard lock(root.stores_mutex);
    const auto newest = root.newest_stores.find(name);
    if (newest != root.newest_stores.end() && !newest->second->node->has_ended()) {
      found = newest->second;
    } else {
      if (root.stores.size() >= kStoreHandlesMax) return ASPEN_LIMIT_EXCEEDED;
      found =
          root.stores.emplace_back(std::make_unique<NodeHandle>(root, name, root.stores.size() + 1)).get();
      root.newest_stores[name] = found;
      aspen::capi::enable_plugins(*found);
    }
  }
  *store = new aspen_node(std::shared_ptr<NodeHandle>(node->handle, found));
  return ASPEN_OK;
}

const char* aspen_node_store_name(const aspen_node_t* node) {
  return node != nullptr ? node->handle->store.c_str() : "";
}

uint64_t aspen_node_store_serial(const aspen_node_t* node) {
  return node != nullptr ? node->handle->store_serial : 0;
}

int32_t aspen_node_ticket(aspen_node_t* node, int64_t valid_ns, aspen_cq_t* queue, uint64_t tag,
                          aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  aspen_ticket_options_t options;
  aspen_ticket_options_init(&options, sizeof options);
  options.valid_ns = valid_ns;
  return aspen_ticket_new(node, &options, queue, tag, op);
}

void aspen_ticket_options_init(aspen_ticket_options_t* options, size_t struct_size) {
  aspen::capi::init_options(options, struct_size);
}

int32_t aspen_ticket_new(aspen_node_t* node, const aspen_ticket_options_t* options, aspen_cq_t* queue,
                         uint64_t tag, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  aspen_ticket_options_t wanted;
  if (node == nullptr || node->handle->forked() ||
      !aspen::capi::read_options(options, &wanted, offsetof(aspen_ticket_options_t, allow)) ||
      (wanted.prefix == nullptr && wanted.prefix_size > 0)) {
    return ASPEN_INVALID_ARGUMENT;
  }
  auto state = aspen::capi::make_op(queue, tag, op);
  auto allow = convert_allow(*node->handle, wanted);
  if (!allow) {
    state->complete(failed(allow.error()));
    return ASPEN_OK;
  }
  aspen::node::TicketOptions ticket{
      .valid = wanted.valid_ns,
      .roles = wanted.roles,
      .scope = aspen::Bytes(static_cast<const char*>(wanted.prefix), wanted.prefix_size),
      .allow = *std::move(allow)};
  aspen::capi::Arguments arguments;
  if (wanted.tags != nullptr || wanted.tags_count > 0)
    ticket.tags = arguments.text_list("tags", wanted.tags, wanted.tags_count);
  if (arguments.error()) {
    state->complete(failed(*arguments.error()));
    return ASPEN_OK;
  }
  auto id = node->handle->node->ticket(std::move(ticket), aspen::capi::timeout_or_default(wanted.timeout_ns),
                                       complete_text(state));
  aspen::capi::cancel_with(*state, node->handle, id);
  return ASPEN_OK;
}

int32_t aspen_node_status(aspen_node_t* node, int64_t timeout_ns, aspen_cq_t* queue, uint64_t tag,
                          aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (node == nullptr || node->handle->forked()) return ASPEN_INVALID_ARGUMENT;
  auto state = aspen::capi::make_op(queue, tag, op);
  // Older defaults take a negative timeout for the default one.
  if (timeout_ns < 0 && node->handle->has_uniform_endings()) {
    state->complete(failed(aspen::capi::check_timeout(*node->handle, timeout_ns).error()));
    return ASPEN_OK;
  }
  auto id = node->handle->node->status(aspen::capi::timeout_or_default(timeout_ns), complete_text(state));
  aspen::capi::cancel_with(*state, node->handle, id);
  return ASPEN_OK;
}
