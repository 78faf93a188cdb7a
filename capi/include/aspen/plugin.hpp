// For the authors of plug-ins. docs/guides/plugins.md is the guide.
//
//   struct Greeter {
//     explicit Greeter(aspen::PluginCall& start) : greeting(start.setting("greeting")) {}
//     aspen::Body greet(aspen::PluginCall& call) { return greeting + ", " + std::string(call.data); }
//     std::string greeting;
//   };
//   ASPEN_PLUGIN(aspen::Plugin<Greeter>("greeter", "1.0.0", "greets people")
//                    .setting("greeting", "hello", "the first word")
//                    .method("greet", &Greeter::greet, "greet a name"))
#pragma once

#include <aspen_plugin.h>
#include <semaphore.h>
#include <signal.h>

#include <atomic>

#include "node.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// A metric of the manifest: `++metric`, `metric += n` or `metric = n`. Valid until the plug-in has stopped.
using PluginMetric = std::atomic_ref<uint64_t>;

// A run of a plug-in's start or of a method. It is cancelled when the caller gives up, its deadline passes or
// the plug-in is to stop. Unloading, and closing the node, wait until it returns.
class PluginCall : public Cancellable {
 public:
  PluginCall(aspen_plugin_request_t& request, const aspen_plugin_manifest_t& manifest,
             std::stop_source stop = {})
      : Cancellable(stop.get_token()),
        node(Node::borrow(request.node)),
        data(static_cast<const char*>(request.data), request.size),
        json(request.json != 0),
        timeout{request.timeout_ns},  // ncurses has a macro timeout()
        request_(request),
        manifest_(manifest),
        stop_(std::move(stop)) {
    request.on_cancel(
        &request, [](void* source) { static_cast<std::stop_source*>(source)->request_stop(); }, &stop_);
  }
  PluginCall(const PluginCall&) = delete;
  ~PluginCall() { request_.on_cancel(&request_, nullptr, nullptr); }

  const Node node;  // a copy may be kept until the plug-in has stopped
  const std::string_view data;
  const bool json;
  const Duration timeout;  // time left at the beginning; 0: no deadline

  // Sends a part of a stream, and waits while the caller is behind. Throws once the call has ended.
  void send(const Body& part) const {
    detail::check(
        request_.send(&request_, part.data.data(), part.data.size(), part.encoding == Encoding::kJson));
  }
  // Like op.get(), but the operation is cancelled with this call.
  template <class T>
  T wait(const Op<T>& op) const {
    return op.get(stop_token());
  }

  std::string setting(std::string_view name) const {
    return request_.settings[find(ASPEN_PLUGIN_SETTING, name)];
  }
  // A path from the request or a setting, made absolute as the caller meant it. An empty one stays empty.
  std::string path(const std::string& given) const {
    return given.empty() || given.starts_with('/') ? given : request_.directory + ("/" + given);
  }
  PluginMetric metric(std::string_view name) const {
    return PluginMetric(request_.metrics[find(ASPEN_PLUGIN_METRIC, name)]);
  }

  // Makes sure that the keys under `prefix` are this plug-in's, in this format, and returns the prefix. The
  // key PREFIX.plugin records that; it is written if the prefix is empty. Errors: kWrongKind, kUnsupported.
  std::string claim_prefix(const std::string& prefix, uint32_t format = 1) const {
    if (!prefix.ends_with('/'))
      throw Error(Code::kInvalidArgument, "the prefix `" + prefix + "` must end in /");
    const std::string key = prefix + ".plugin", owner = manifest_.name + std::string(" format ");
    const std::string mark = owner + std::to_string(format);
    const std::string found = node.transact([&](Transaction& txn) {
      if (const std::optional<Entry> entry = wait(txn.get(key))) return entry->value;
      if (!wait(txn.range({.prefix = prefix, .limit = 1, .keys_only = true})).entries.empty())
        return std::string();
      txn.put(key, mark);
      return std::string(mark);
    });
    if (found == mark) return prefix;
    const std::string holds = "the prefix `" + prefix + "` holds " +
                              (found.empty() ? "other keys" : "the keys of " + found.substr(0, 80));
    if (!found.starts_with(owner)) throw Error(Code::kWrongKind, holds + "; choose another prefix");
    throw Error(Code::kUnsupported,
                holds + ", not " + std::to_string(format) + "; use the version that wrote them");
  }

 private:
  size_t find(int32_t kind, std::string_view name) const {
    for (size_t i = 0; i < manifest_.items_count; ++i) {
      if (manifest_.items[i].kind == kind && manifest_.items[i].name == name) return i;
    }
    throw std::logic_error("its manifest does not declare `" + std::string(name) + "`");
  }

  aspen_plugin_request_t& request_;
  const aspen_plugin_manifest_t& manifest_;
  std::stop_source stop_;
};

// Thrown by a command whose arguments are wrong; `aspen` exits with status 2.
struct UsageError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

// A run of a plug-in's command. It owns the standard streams and the signals, as main does.
class PluginCommand {
 public:
  PluginCommand(aspen_plugin_command_t& command, const char* plugin)
      : argc(command.argc),
        argv(command.argv),
        arguments(argv + 1, argv + argc),
        settings(detail::to_header_list(command.settings, command.settings_count)),
        timeout{command.timeout_ns},  // ncurses has a macro timeout()
        command_(command),
        plugin_(plugin) {}

  const int argc;
  const char* const* const argv;
  const Strings arguments;  // after the command's name, with --help and -o but no connection options
  Headers settings;         // of --setting; a command may add to them before load()
  const Duration timeout;   // of --timeout; 0: not given

  // Connects, the first time. `aspen` closes the node after the command.
  Node connect() const {
    if (aspen_node_t* node = command_.connect(&command_)) return Node::borrow(node);
    throw Error(Code::kUnavailable, "cannot connect");
  }
  // Also starts this plug-in in that node.
  Node load() const {
    const Node node = connect();
    node.plugin_load(plugin_, {.timeout = timeout, .settings = settings}).get();
    return node;
  }

 private:
  aspen_plugin_command_t& command_;
  const char* plugin_;
};

// For commands: while it exists, SIGINT and SIGTERM cancel it instead of ending the process. A second Ctrl-C
// still ends the process. Requires: one at a time.
class Interrupt : public Cancellable {
 public:
  explicit Interrupt(std::stop_source stop = {}) : Cancellable(stop.get_token()) {
    sem_init(&signalled_, 0, 0);
    thread_ = detail::start_thread([stop]() mutable {
      while (sem_wait(&signalled_) != 0) continue;
      stop.request_stop();
    });
    struct sigaction action = {};
    action.sa_handler = [](int) { sem_post(&signalled_); };
    action.sa_flags = SA_RESTART;
    sigaction(SIGTERM, &action, &before_term_);
    action.sa_flags |= SA_RESETHAND;
    sigaction(SIGINT, &action, &before_int_);
  }
  ~Interrupt() {
    sigaction(SIGINT, &before_int_, nullptr);
    sigaction(SIGTERM, &before_term_, nullptr);
    sem_post(&signalled_);
    thread_.join();
  }

 private:
  static inline sem_t signalled_;
  struct sigaction before_int_, before_term_;
  std::thread thread_;
};

// Describes a plug-in; its texts must be literals. A State is made for each load, from a PluginCall&: that is
// the start. The stop calls its stop(), if it has one, and destroys it. Methods run concurrently, and may
// block.
//
// An Error that any of them throws keeps its code. BadRequest and StatusError work as in a service, and any
// other exception becomes kRemoteError.
template <class State>
class Plugin {
 public:
  Plugin(const char* name, const char* version, const char* summary) {
    manifest_.name = name, manifest_.version = version, manifest_.summary = summary;
  }

  // `function` is a member of State that takes a PluginCall&, or takes (State&, PluginCall&). It returns the
  // reply, or nothing.
  template <class Function>
  Plugin& method(const char* name, Function function, const char* summary) {
    methods_[items_.size()] = [function](State& state, PluginCall& call) {
      if (auto reply = detail::returned_body([&] { return std::invoke(function, state, call); }))
        call.send(*reply);
    };
    return add(ASPEN_PLUGIN_METHOD, name, summary);
  }
  // A method that replies with call.send().
  template <class Function>
  Plugin& stream(const char* name, Function function, const char* summary) {
    method(name, function, summary).items_.back().kind = ASPEN_PLUGIN_STREAM;
    return *this;
  }
  // Exported as aspen_plugins_PLUGIN_NAME. The name of a counter ends in _total.
  Plugin& metric(const char* name, const char* summary) { return add(ASPEN_PLUGIN_METRIC, name, summary); }
  Plugin& setting(const char* name, const char* by_default, const char* summary) {
    return add(ASPEN_PLUGIN_SETTING, name, summary, by_default);
  }
  // `aspen NAME ...` calls `function`, which returns the exit status.
  Plugin& command(const char* name, std::function<int(PluginCommand&)> function, const char* summary) {
    commands_[items_.size()] = std::move(function);
    return add(ASPEN_PLUGIN_COMMAND, name, summary);
  }

  // For ASPEN_PLUGIN. The description is never destroyed, because methods may run while the process exits.
  template <class Describe>
  static const aspen_plugin_manifest_t* publish(Describe describe) {
    static Plugin* const self = [&] {
      auto* made = new Plugin(describe());
      aspen_plugin_manifest_t& c = made->manifest_;
      c.interface_version = ASPEN_PLUGIN_INTERFACE_VERSION, c.abi_version = ASPEN_ABI_VERSION;
      c.items = made->items_.data(), c.items_count = made->items_.size();
      c.start = [](aspen_plugin_request_t* request) { guarded(*request, [&] { self->start(*request); }); };
      c.call = [](aspen_plugin_request_t* request) { guarded(*request, [&] { self->call(*request); }); };
      c.stop = [](aspen_plugin_request_t* request) { guarded(*request, [&] { stop(*request); }); };
      c.run = [](aspen_plugin_command_t* command) { return self->run(*command); };
      return made;
    }();
    return &self->manifest_;
  }

 private:
  Plugin& add(int32_t kind, const char* name, const char* summary, const char* value = nullptr) {
    items_.push_back({kind, name, summary, value});
    return *this;
  }

  // A method may have done something before the operation that failed, so errors say "maybe applied".
  template <class Function>
  static void guarded(aspen_plugin_request_t& request, Function function) {
    const auto fail = [&](Code code, const std::string& message, uint64_t detail,
                          Applied applied = Applied::kMaybe) {
      request.fail(&request, static_cast<int32_t>(code), static_cast<int32_t>(applied), detail,
                   message.c_str());
    };
    try {
      function();
    } catch (const Error& error) {
      fail(error.code, error.what(), error.status + error.oldest_revision);
    } catch (const BadRequestError& error) {
      fail(Code::kBadRequest, error.what(), 0, error.applied);
    } catch (const StatusError& error) {
      fail(Code::kRemoteError, error.what(), error.status);
    } catch (...) {
      fail(Code::kRemoteError, detail::exception_text(), 0);
    }
  }

  void start(aspen_plugin_request_t& request) const {
    PluginCall call(request, manifest_);
    if constexpr (std::is_constructible_v<State, PluginCall&>) {
      request.state = new State(call);
    } else {
      request.state = new State();
    }
  }
  void call(aspen_plugin_request_t& request) const {
    PluginCall call(request, manifest_);
    methods_.at(request.item)(*static_cast<State*>(request.state), call);
  }
  static void stop(aspen_plugin_request_t& request) {
    const std::unique_ptr<State> state(static_cast<State*>(request.state));
    if constexpr (requires { state->stop(); }) state->stop();
  }
  int run(aspen_plugin_command_t& c) const {
    try {
      PluginCommand command(c, manifest_.name);
      return commands_.at(c.item)(command);
    } catch (const UsageError& error) {
      c.fail(&c, ASPEN_OK, ASPEN_APPLIED_NO, error.what());
    } catch (const Error& error) {
      c.fail(&c, static_cast<int32_t>(error.code), static_cast<int32_t>(error.applied), error.what());
    } catch (...) {
      c.fail(&c, ASPEN_REMOTE_ERROR, ASPEN_APPLIED_MAYBE, detail::exception_text().c_str());
    }
    return 1;
  }

  aspen_plugin_manifest_t manifest_{};
  std::vector<aspen_plugin_item_t> items_;
  std::map<size_t, std::function<void(State&, PluginCall&)>> methods_;  // by item, as are the commands
  std::map<size_t, std::function<int(PluginCommand&)>> commands_;
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE

// Defines the library's entry point, from an aspen::Plugin. Use it once, outside any namespace.
#define ASPEN_PLUGIN(...)                                   \
  const aspen_plugin_manifest_t* aspen_plugin_entry(void) { \
    const auto describe = [] { return __VA_ARGS__; };       \
    return decltype(describe())::publish(describe);         \
  }
