// A node, and the ways to open one.
#pragma once

#include <cstdlib>

#include "actor.hpp"
#include "daemon.hpp"
#include "exit_closer.hpp"
#include "machine.hpp"
#include "store.hpp"
#include "workflow.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

enum class Mode : int32_t { kEmbedded = ASPEN_MODE_EMBEDDED, kFound, kJoin, kClient };

// aspen_node_options_t explains each field.
struct NodeOptions {
  Mode mode{};
  std::string dir{};
  std::string listen{};
  std::string advertise{};
  std::string ticket{};
  Duration open_timeout{};
  Duration heartbeat{};
  Duration election{};
  uint64_t history_revisions{};
  Duration history{};
  Duration dead_voter{};
  uint64_t journal_segment_bytes{};
  uint32_t clock_drift_ppm_max{};
  bool lease_reads{};
  bool member_reads{};
  std::string restore_from{};
  uint64_t cache_bytes{};
  uint64_t object_capacity_bytes{};
  Strings tags{};
  std::string key_file{};
  Strings capabilities{};
  bool relay{};
  bool port_mapping{};
  bool mdns{};
  uint64_t relay_bytes_per_second{};
  std::string nat{};
  Strings dht_bootstrap{};
  std::string peers_file{};
  bool data_only{};
  std::string secret_file{};
  uint32_t expect{};
  Strings peers{};
  uint64_t move_bytes_per_second{};
  bool keep_tickets{};
  bool upgrade_hold{};
  std::string listen_tcp{};
  std::string advertise_tcp{};
  std::string defaults{};
  std::string forward{};
  Duration silence_timeout{};
};

// aspen_ticket_options_t explains each field.
struct TicketOptions {
  Duration timeout{};
  uint32_t roles{};  // ASPEN_ROLE_*, added up
  Duration valid{};
  std::string prefix{};
  std::optional<Strings> allow{};
  std::optional<Strings> tags{};
};

// The store's operations are in store.hpp, and the other ones in operations_gen.hpp. Copies share one node,
// which closes with the last of them. With the defaults of 0.5, a Server counts as a copy.
//
// Thread safety: full.
class Node : public detail::StoreOperations {
 public:
  explicit Node(std::shared_ptr<aspen_node_t> node) : StoreOperations(std::move(node)) {}
  // For a node that something else owns, and keeps until the copies are gone.
  static Node borrow(aspen_node_t* node) {
    return Node(std::shared_ptr<aspen_node_t>(node, [](aspen_node_t*) {}));
  }

  std::string id() const { return aspen_node_id(handle()); }
  std::string address() const { return aspen_node_address(handle()); }
  // The release whose defaults it has, such as "0.4".
  std::string defaults() const { return aspen_node_defaults(handle()); }
  // The same node, with the keys, objects, jobs, daemons, actors and plug-ins of a named store; "" is the
  // default one. It does not wait (aspen_node_store). Only the default store's Node can be closed.
  Node store(std::string_view name) const {
    detail::Arguments in;
    aspen_node_t* made = nullptr;
    detail::check(aspen_node_store(handle(), in.text(name), &made));
    return Node(std::shared_ptr<aspen_node_t>(made, aspen_node_free));
  }
  std::string store_name() const { return aspen_node_store_name(handle()); }
  // For a service, channel, log or pin that belongs to this store: NAME@store=STORE, or in the default store
  // NAME. Only tickets that may use the store reach it. It also confines an entry of TicketOptions::allow to
  // the store, and makes ticket_prefixes and Call::prefixes answer for it: name_in_store("kv-read").
  std::string name_in_store(std::string_view name) const {
    const std::string store = store_name();
    return store.empty() ? std::string(name) : std::string(name) + "@store=" + store;
  }
  // A JSON document.
  Op<std::string> status(const Options& options = {}) const {
    return detail::start([&](detail::Arguments&, aspen_op_t** op) {
      return aspen_node_status(handle(), options.timeout.count(), nullptr, 0, op);
    });
  }
  Op<std::string> ticket_new(const TicketOptions& options = {}) const {
    return detail::start([&](detail::Arguments& in, aspen_op_t** op) {
      aspen_ticket_options_t c;
      aspen_ticket_options_init(&c, sizeof c);
      c.timeout_ns = options.timeout.count();
      c.roles = options.roles;
      c.valid_ns = options.valid.count();
      detail::set_bytes(c.prefix, c.prefix_size, options.prefix);
      if (options.allow) c.allow = in.text_list(*options.allow), c.allow_count = options.allow->size();
      if (options.tags) c.tags = in.text_list(*options.tags), c.tags_count = options.tags->size();
      return aspen_ticket_new(handle(), &c, nullptr, 0, op);
    });
  }
  // Drains its services, moves its daemons to other hosts and leaves. Later operations fail with kShutdown.
  Op<> close() const {
    return detail::start(
        [&](detail::Arguments&, aspen_op_t** op) { return aspen_node_close(handle(), nullptr, 0, op); });
  }

  // The functions below wait until the handlers are announced, and throw if that fails.

  // Provides a service. When it is closed, running calls have the grace period, and are then cancelled.
  Server serve(std::string_view name, Methods methods, const ServeOptions& options = {},
               MethodOptions method_options = {}) const {
    Strings names;
    for (const auto& method : methods) names.push_back(method.first);
    const char* by_default = aspen_node_default(handle(), "inherit_lifetime");
    method_options.inherit_lifetime |= by_default != nullptr && std::string_view(by_default) == "true";
    const char* abandoned = aspen_node_default(handle(), "abandoned_streams");
    const bool stops_reads = abandoned == nullptr || std::string_view(abandoned) == "release";
    return run_server([&] { return rpc_serve(name, names, options); },
                      detail::ServiceDispatcher{std::move(methods), method_options, stops_reads});
  }

  // Hosts a kind of actors. When the host is closed, running calls end and further ones go to other hosts.
  Server host_actors(std::string_view kind, ActorFactory create, ActorRegisterOptions options = {}) const {
    options.batches = true;
    if (options.overdue_max == 0) options.overdue_max = kHandlerThreadsMax / 2;
    const char* by_default = aspen_node_default(handle(), "lossy_values");
    if (options.lossy_values.empty() && by_default != nullptr) options.lossy_values = by_default;
    const char* state = aspen_node_default(handle(), "actor_state");
    const bool is_declared = state != nullptr && std::string_view(state) == "declared";
    detail::ActorDispatcher dispatcher(kind, std::move(create), options, is_declared);
    return run_server([&] { return actor_register(kind, options); }, std::move(dispatcher));
  }
  template <class Kind>
  Server host_actors(std::string_view kind, const ActorRegisterOptions& options = {}) const {
    return host_actors(kind, [] { return std::make_unique<Kind>(); }, options);
  }

  // Hosts a kind of daemon. Raise options.version whenever process changes. When the host is closed, its
  // daemons move to other hosts.
  Server host(std::string_view kind, DaemonFactory create, DaemonRegisterOptions options = {}) const {
    options.stream_restore = true;
    Server server = run_server([&] { return daemon_register(kind, options); },
                               detail::DaemonDispatcher(std::move(create)));
    const char* at_exit = aspen_node_default(handle(), "hosts_at_exit");
    if (at_exit != nullptr && std::string_view(at_exit) == "close") detail::ExitCloser::add(server);
    return server;
  }
  template <class Kind>
  Server host(std::string_view kind, const DaemonRegisterOptions& options = {}) const {
    return host(kind, [] { return std::make_unique<Kind>(); }, options);
  }

  // Runs jobs with `handler(Job&)`, which returns the result, or nothing. An exception fails the attempt.
  // When the worker is closed, running attempts finish.
  template <class Handler>
  Server work(std::string_view kind, Handler handler, const JobsWorkOptions& options = {}) const {
    auto run = [handler = std::move(handler)](Job& job) mutable {
      return detail::returned_body([&] { return handler(job); });
    };
    return run_server([&] { return jobs_work(kind, options); }, detail::JobDispatcher<Job>{std::move(run)});
  }
  // Like work, with `handler(Workflow&)`.
  template <class Handler>
  Server workflow(std::string_view kind, Handler handler, JobsWorkOptions options = {}) const {
    options.workflow = options.turns = true;
    const char* replay_always = std::getenv("ASPEN_REPLAY_ALWAYS");
    if (replay_always != nullptr && std::string_view(replay_always) == "1") options.replay_always = true;
    auto run = [handler = std::move(handler)](Workflow& flow) mutable { return flow.run(handler); };
    return run_server([&] { return jobs_work(kind, options); },
                      detail::JobDispatcher<Workflow>{std::move(run)});
  }

  // Takes a queue's items, up to options.count_max at once. Returning acknowledges the item, and an exception
  // returns it for a retry.
  Server consume(std::string_view queue, std::function<void(const QueueItem&)> handler,
                 const QueueTakeOptions& options = {}) const {
    auto dispatch = [handler = std::move(handler)](const Worker& worker, detail::Pool& pool,
                                                   const QueueItem& item) {
      pool.post(item.token, [&handler, &worker, item](const std::stop_token&) {
        const detail::OriginScope scope(item.handler);
        try {
          handler(item);
          worker.finish(item.token);
        } catch (...) {
          worker.fail(item.token, detail::exception_text());
        }
      });
    };
    return run_server([&] { return queue_work(queue, options); }, std::move(dispatch));
  }

  // Takes part in a Raft group, as aspen_group_open does, with a machine that is empty and outlives the
  // Server. `found` is true on one node. The Server keeps the node open, and closes the group when it ends.
  Server replicate(uint64_t group, StateMachine& machine, bool found, const KvOptions& options = {}) const {
    return replicate_by(group, machine, options,
                        [&](aspen_machine_t* made, const aspen_call_options_t* c, aspen_op_t** op) {
                          return aspen_group_open(handle(), group, made, found, c, nullptr, 0, op);
                        });
  }
  // The same by name and key, on any node, as aspen_group_open_named. Its number is group_number(name).
  Server replicate(const std::string& name, std::string_view key, StateMachine& machine, bool found,
                   const KvOptions& options = {}) const {
    return replicate_by(group_number(name), machine, options,
                        [&](aspen_machine_t* made, const aspen_call_options_t* c, aspen_op_t** op) {
                          return aspen_group_open_named(handle(), name.c_str(), key.data(), key.size(), made,
                                                        found, c, nullptr, 0, op);
                        });
  }
  static uint64_t group_number(const std::string& name) { return aspen_group_number(name.c_str()); }

 private:
  template <class Open, class Dispatch>
  Server run_server(Open open, Dispatch dispatch) const {
    Server server = detail::run_server(std::move(open), std::move(dispatch));
    const char* keeps = aspen_node_default(handle(), "server_keeps_node");
    if (keeps != nullptr && std::string_view(keeps) == "true") server.node_ = shared_handle();
    return server;
  }

  template <typename Open>
  Server replicate_by(uint64_t group, StateMachine& machine, const KvOptions& options,
                      Open open_group) const {
    aspen_machine_t* made = nullptr;
    detail::check(aspen_machine_new(&made));
    const std::shared_ptr<aspen_machine_t> jobs(made, aspen_machine_free);
    const auto stop = std::make_shared<std::stop_source>();
    const auto opened = std::make_shared<std::atomic<bool>>(false);
    // The machine answers until the group has closed. A group that failed to open may be another Server's.
    auto close = [node = *this, group, stop, opened] {
      if (opened->exchange(false)) static_cast<void>(node.group_close(group).result());
      stop->request_stop();
    };
    auto run = [&machine, jobs, stop, opened] {
      try {
        detail::run_machine(machine, jobs.get(), stop->get_token());
      } catch (const Error& error) {
        if (error.code == Code::kShutdown) *opened = false;
        throw;
      }
    };
    Server server(std::move(run), std::move(close));
    Op<>(detail::start(options, [&](detail::Arguments&, const aspen_call_options_t* c, aspen_op_t** op) {
      return open_group(made, c, op);
    })).get();
    *opened = true;
    return server;
  }
};

template <>
struct detail::From<Node> {
  static Node read(aspen_op_t* op) {
    return Node(std::shared_ptr<aspen_node_t>(aspen_op_take_node(op), aspen_node_free));
  }
};

// Opens a node of any mode.
inline Op<Node> open_node(const NodeOptions& options) {
  return detail::start([&](detail::Arguments& in, aspen_op_t** op) {
    aspen_node_options_t c;
    aspen_node_options_init(&c, sizeof c);
    c.mode = static_cast<int32_t>(options.mode);
    c.dir = in.optional_text(options.dir);
    c.listen = in.optional_text(options.listen);
    c.advertise = in.optional_text(options.advertise);
    c.ticket = in.optional_text(options.ticket);
    c.open_timeout_ns = options.open_timeout.count();
    c.heartbeat_ns = options.heartbeat.count();
    c.election_ns = options.election.count();
    c.history_revisions = options.history_revisions;
    c.history_ns = options.history.count();
    c.dead_voter_ns = options.dead_voter.count();
    c.journal_segment_bytes = options.journal_segment_bytes;
    c.clock_drift_ppm_max = options.clock_drift_ppm_max;
    c.lease_reads = options.lease_reads;
    c.member_reads = options.member_reads;
    c.restore_from = in.optional_text(options.restore_from);
    c.cache_bytes = options.cache_bytes;
    c.object_capacity_bytes = options.object_capacity_bytes;
    c.tags = in.text_list(options.tags), c.tags_count = options.tags.size();
    c.key_file = in.optional_text(options.key_file);
    c.capabilities = in.text_list(options.capabilities), c.capabilities_count = options.capabilities.size();
    c.relay = options.relay;
    c.port_mapping = options.port_mapping;
    c.mdns = options.mdns;
    c.relay_bytes_per_second = options.relay_bytes_per_second;
    c.nat = in.optional_text(options.nat);
    c.dht_bootstrap = in.text_list(options.dht_bootstrap),
    c.dht_bootstrap_count = options.dht_bootstrap.size();
    c.listen_tcp = in.optional_text(options.listen_tcp);
    c.advertise_tcp = in.optional_text(options.advertise_tcp);
    c.forward = in.optional_text(options.forward);
    c.silence_timeout_ns = options.silence_timeout.count();
    c.peers_file = in.optional_text(options.peers_file);
    c.data_only = options.data_only;
    c.secret_file = in.optional_text(options.secret_file);
    c.expect = options.expect;
    c.peers = in.text_list(options.peers), c.peers_count = options.peers.size();
    c.move_bytes_per_second = options.move_bytes_per_second;
    c.keep_tickets = options.keep_tickets;
    c.upgrade_hold = options.upgrade_hold;
    c.defaults = in.optional_text(options.defaults);
    return aspen_node_open(&c, nullptr, 0, op);
  });
}

// An embedded node: a durable store in `dir`, and no network.
inline Op<Node> open(std::string_view dir, NodeOptions options = {}) {
  options.mode = Mode::kEmbedded;
  options.dir = dir;
  return open_node(options);
}

// A client, which stores nothing. Without a ticket or options.secret_file it reads ASPEN_TICKET.
inline Op<Node> connect(std::string_view ticket = {}, NodeOptions options = {}) {
  options.mode = Mode::kClient;
  if (!ticket.empty()) options.ticket = ticket;
  if (!options.secret_file.empty()) return open_node(options);
  const char* exported = std::getenv("ASPEN_TICKET");
  if (options.ticket.empty() && exported != nullptr) options.ticket = exported;
  if (options.ticket.empty()) {
    return detail::Pending(
        Error(Code::kInvalidArgument, "no ticket; pass one, or export it as ASPEN_TICKET"));
  }
  return open_node(options);
}

// Checks a ticket without using it. Gives a JSON document.
inline Op<std::string> ticket_inspect(std::string_view ticket) {
  return detail::start(
      [&](detail::Arguments& in, aspen_op_t** op) { return aspen_ticket_inspect(in.text(ticket), op); });
}

// Whether Node::sign on that node made `signature` for this purpose and data.
inline bool verify_signature(std::string_view node_id, std::string_view purpose, std::string_view data,
                             std::string_view signature) {
  detail::Arguments in;
  return aspen_verify_signature(in.text(node_id), in.text(purpose), data.data(), data.size(),
                                signature.data(), signature.size()) != 0;
}

// Checks a data directory that no node is using, or a backup. Gives a JSON document.
inline Op<std::string> verify(std::string_view dir) {
  return detail::start(
      [&](detail::Arguments& in, aspen_op_t** op) { return aspen_verify(in.text(dir), nullptr, 0, op); });
}

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
