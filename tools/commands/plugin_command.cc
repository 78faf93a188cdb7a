#include "tools/commands/plugin_command.h"

#include <unistd.h>

#include <condition_variable>
#include <filesystem>
#include <ranges>
#include <thread>

#include "capi/include/aspen_plugin.h"
#include "core/base/blocked_signals.h"
#include "tools/support/command_defaults.h"
#include "tools/support/json_input.h"
#include "tools/support/named_stores.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

using Manifest = aspen_plugin_manifest_t;

constexpr int64_t kHealthTimeNs = 3'000'000'000;    // for all plug-ins together
constexpr int64_t kUnloadTimeNs = 2'000'000'000;    // after a call was given up
constexpr int64_t kTicketRetryNs = 30'000'000'000;  // of a new ticket that fails while the old one works

std::span<const aspen_plugin_item_t> items_of(const Manifest& manifest) {
  return {manifest.items, manifest.items_count};
}

Words plugin_names() {
  Words names;
  const Result<Op> op = call(Kind::READ, aspen_plugin_search);
  for (const auto line : std::views::split(std::string_view(op ? aspen_op_text(op->get()) : ""), '\n')) {
    if (!line.empty()) names.emplace_back(line.begin(), line.end());
  }
  return names;
}

Result<const Manifest*> inspect_plugin(const std::string& name) {
  const Manifest* manifest = nullptr;
  TOOLS_CHECK(
      call(Kind::READ, [&](aspen_op_t** op) { return aspen_plugin_inspect(name.c_str(), &manifest, op); }));
  return manifest;
}

std::optional<size_t> command_item(const Manifest& manifest, const std::string& name) {
  for (size_t i = 0; i < manifest.items_count; ++i) {
    if (manifest.items[i].kind == ASPEN_PLUGIN_COMMAND && manifest.items[i].name == name) return i;
  }
  return std::nullopt;
}

// The plug-in of that name, or else the first with such a command. Null if there is none.
Result<const Manifest*> provider_of(const std::string& command) {
  const Words names = plugin_names();
  if (std::ranges::count(names, command) > 0) return inspect_plugin(command);
  for (const std::string& name : names) {
    if (const auto manifest = inspect_plugin(name); manifest && command_item(**manifest, command))
      return manifest;
  }
  return nullptr;
}

struct PluginArguments {
  const Manifest* manifest;
  Words settings = {};  // NAME=VALUE
  Words own = {};       // of a plug-in's own command
  std::string method = {};
  std::string request = {};
  bool raw = false;

  // Splits the settings in place, so call it once.
  std::vector<aspen_header_t> split_settings() {
    std::vector<aspen_header_t> split;
    for (std::string& text : settings) {
      const size_t equals = text.find('=');
      text[equals] = '\0';
      split.push_back({text.c_str(), &text[equals + 1]});
    }
    return split;
  }
};

// Ends a plug-in's command, which may wait for anything, once its node has lost its access: by SIGTERM, and
// after kUnloadTimeNs by ending the process.
class RevocationGuard {
 public:
  RevocationGuard(AccessWatch access, Format format) : access_(std::move(access)) {
    const BlockedSignals blocked;
    thread_ = std::jthread([this, format](const std::stop_token& stop) { guard(stop, format); });
  }
  // Ends the guarding. Errors: as AccessWatch::check.
  Result<> finish() {
    thread_ = {};
    return access_.check();
  }

 private:
  void guard(const std::stop_token& stop, Format format) const {
    constexpr std::chrono::milliseconds kPeriod(100);
    std::mutex mutex;
    std::unique_lock lock(mutex);
    std::condition_variable_any stopped;
    const auto runs_after = [&](std::chrono::nanoseconds time) {
      return !stopped.wait_for(lock, stop, time, [&stop] { return stop.stop_requested(); });
    };
    while (access_.check()) {
      if (!runs_after(kPeriod)) return;
    }
    struct sigaction action = {};
    sigaction(SIGTERM, nullptr, &action);
    if (action.sa_handler == SIG_DFL) std::signal(SIGTERM, [](int) {});  // it would end without a word
    kill(getpid(), SIGTERM);
    if (!runs_after(std::chrono::nanoseconds(kUnloadTimeNs))) return;
    print_failure(access_.check().error(), format);
    std::_Exit(kExitFailed);
  }

  AccessWatch access_;
  std::jthread thread_;
};

// Empty unless the ticket is in a regular file. Reading a pipe again could block.
std::string ticket_in_file(const Common& common) {
  const char* variable = std::getenv("ASPEN_TICKET");
  const std::string given = common.ticket.empty() && variable != nullptr ? variable : common.ticket;
  std::error_code ignored;
  if (!given.starts_with('@') || !std::filesystem::is_regular_file(given.substr(1), ignored)) return "";
  return read_ticket(given).value_or("");
}

// The program's side of an aspen_plugin_command_t.
struct OwnCommand : aspen_plugin_command_t {
  static aspen_node_t* open(aspen_plugin_command_t* command) {
    auto& self = *static_cast<OwnCommand*>(command);
    if (self.outlives_ticket) return self.reopen();
    if (!self.node || !*self.node) self.node = open_client(self.common, Deadline(self.common.timeout_ns));
    if (!*self.node) return nullptr;
    if (!self.guard) {
      if (Result<AccessWatch> access = AccessWatch::start((*self.node)->get()))
        self.guard = std::make_unique<RevocationGuard>(*std::move(access), self.common.format);
    }
    return (*self.node)->get();
  }
  // Replaces a node that has lost its access, or whose ticket's file has changed. The command goes on after a
  // failure, so that is printed here.
  aspen_node_t* reopen() {
    const std::string ticket = ticket_in_file(common);
    const bool works = access && access->check(), failed_before = ticket == failed_ticket;
    if (works &&
        (ticket.empty() || ticket == node_ticket || (failed_before && !retry_failed_ticket.passed())))
      return (*node)->get();
    Result<Node> opened = open_client(common, Deadline(common.timeout_ns));
    if (!opened && works) {
      if (!failed_before) print_failure(opened.error(), common.format);
      failed_ticket = ticket;
      retry_failed_ticket = Deadline(kTicketRetryNs);
      return (*node)->get();
    }
    const int32_t code_before = node && !*node ? node->error().code : ASPEN_OK;
    access.reset();
    node = std::move(opened);
    node_ticket = ticket;
    if (!*node) {
      if (node->error().code != code_before) print_failure(node->error(), common.format);
      return nullptr;
    }
    if (Result<AccessWatch> started = AccessWatch::start((*node)->get())) access = *std::move(started);
    return (*node)->get();
  }
  static void set_failure(aspen_plugin_command_t* command, int32_t code, int32_t applied,
                          const char* message) {
    auto& self = *static_cast<OwnCommand*>(command);
    self.failure = Failure{code == ASPEN_OK ? kUsage : code, message != nullptr ? message : "", {}, {}};
    if (applied == ASPEN_APPLIED_MAYBE) self.failure->maybe_applied = true;
  }

  const Common& common;
  bool outlives_ticket = false;  // it gets no RevocationGuard
  std::optional<Result<Node>> node = {};
  std::optional<AccessWatch> access = {};
  std::string node_ticket = {}, failed_ticket = {};  // as ticket_in_file gave them
  Deadline retry_failed_ticket{0};
  std::optional<Failure> failure = {};
  std::unique_ptr<RevocationGuard> guard = {};
};

// A launcher is the parent of a user's server, which must not end because a ticket has expired.
bool is_launcher(const Words& words) {
  return words.front() == "deploy" && std::ranges::count(words, "launch") > 0;
}

Result<int> run_own_command(const Common& common, PluginArguments& arguments, size_t item, bool timed) {
  std::vector<const char*> argv;
  for (const std::string& word : arguments.own) argv.push_back(word.c_str());
  argv.push_back(nullptr);
  const std::vector<aspen_header_t> settings = arguments.split_settings();
  OwnCommand command{
      {item, static_cast<int>(arguments.own.size()), argv.data(), settings.data(), settings.size(),
       timed ? common.timeout_ns : 0, OwnCommand::open, OwnCommand::set_failure},
      common,
      is_launcher(arguments.own) && has_default("expired_launcher", "wait")};
  const int status = with_plain_streams([&] { return arguments.manifest->run(&command); });
  if (command.guard) TOOLS_CHECK(command.guard->finish());
  if (command.node && !*command.node && status != kExitOk) return std::unexpected(command.node->error());
  if (command.failure) {
    const std::string name = fmt::format("plug-in {}", arguments.manifest->name);
    if (command.failure->code != kUsage && !command.failure->message.contains(name))
      command.failure->message.insert(0, name + ": ");
    return std::unexpected(*command.failure);
  }
  if (command.node && *command.node) {
    TOOLS_TRY(const Node node, store_of((*command.node)->get(), ""));
    TOOLS_CHECK(
        call(Kind::READ, [&](aspen_op_t** op) { return aspen_node_close(node.get(), nullptr, 0, op); }));
  }
  return status;
}

Result<std::string> plugin_request(const PluginArguments& arguments) {
  if (arguments.request.empty()) return arguments.raw ? "" : "null";
  TOOLS_TRY(std::string request,
            read_value(arguments.request, aspen_limit_get(ASPEN_LIMIT_PLUGIN_BODY_BYTES)));
  if (arguments.raw) return request;
  TOOLS_TRY(request, decode_text_file(request));
  const Result<> valid = check_json(request);
  if (valid) return request;
  return fail_hint(kUsage, "the request is not valid JSON: " + valid.error().message,
                   "correct it, or send it as bytes with --raw");
}

Result<> call_and_print(MeshClient& client, const PluginArguments& arguments, const std::string& request,
                        Format format, int64_t duration_ns) {
  const std::string target = fmt::format("{}.{}", arguments.manifest->name, arguments.method);
  auto options = client.options(aspen_plugin_call_options_init);
  options.duration_max_ns = duration_ns;
  TOOLS_TRY(const Op opened, client.run(Kind::READ, aspen_plugin_call_stream, options, target.c_str(),
                                        request.data(), request.size(), !arguments.raw));
  const auto stream = owned(aspen_op_take_plugin_stream(opened.get()), aspen_plugin_stream_free);
  while (std::ferror(stdout) == 0) {
    if (client.interrupted()) return fail(ASPEN_CANCELLED, "the call of {} was ended by a signal", target);
    TOOLS_TRY(const Op op, client.next(aspen_plugin_stream_next, stream.get()));
    const auto parts = records(aspen_op_plugin_body_list, op);
    if (parts.empty()) break;
    for (const aspen_plugin_body_t* part : parts) print_body(data_of(*part), part->json != 0, format);
  }
  return {};
}

Result<int> run_method(const Common& common, PluginArguments& arguments, bool timed) {
  TOOLS_TRY(const std::string request, plugin_request(arguments));
  const std::vector<aspen_header_t> settings = arguments.split_settings();
  const Manifest& manifest = *arguments.manifest;
  MeshClient client(common);
  auto options = client.options(aspen_plugin_load_options_init);
  options.settings = settings.data();
  options.settings_count = settings.size();
  TOOLS_CHECK(client.run(Kind::READ, aspen_plugin_load, options, manifest.name));
  const bool streams = std::ranges::any_of(items_of(manifest), [&](const aspen_plugin_item_t& item) {
    return item.kind == ASPEN_PLUGIN_STREAM && item.name == arguments.method;
  });
  Result<> called =
      call_and_print(client, arguments, request, common.format, timed || !streams ? common.timeout_ns : 0);
  if (!called) {
    called.error().needed = false;  // NOT_FOUND is the method's answer
    if (called.error().is_only(ASPEN_DEADLINE_EXCEEDED)) called.error().hint = "--timeout allows more time";
    if (called.error().code != ASPEN_DEADLINE_EXCEEDED && !client.interrupted())
      return std::unexpected(called.error());
    client.restart_deadline(kUnloadTimeNs);
    const Result<Op> unloaded =
        client.run(Kind::READ, aspen_plugin_unload, client.options(aspen_plugin_options_init), manifest.name);
    if (unloaded || unloaded.error().code != ASPEN_DEADLINE_EXCEEDED) return std::unexpected(called.error());
    // The method ignores its cancellation, and closing the node would wait for it.
    std::fflush(stdout);
    print_failure(called.error(), common.format);
    std::_Exit(called.error().exit_code());
  }
  client.restart_deadline();
  TOOLS_CHECK(
      client.run(Kind::READ, aspen_plugin_unload, client.options(aspen_plugin_options_init), manifest.name));
  return kExitOk;
}

std::string describe_items(const Manifest& manifest) {
  std::string text =
      fmt::format("Version {}. Prints a JSON reply as a line and a raw reply as it is.", manifest.version);
  for (const auto& [title, first, last] : {std::tuple("Methods", ASPEN_PLUGIN_METHOD, ASPEN_PLUGIN_STREAM),
                                           std::tuple("Settings", ASPEN_PLUGIN_SETTING, ASPEN_PLUGIN_SETTING),
                                           std::tuple("Metrics", ASPEN_PLUGIN_METRIC, ASPEN_PLUGIN_METRIC)}) {
    std::string rows;
    for (const aspen_plugin_item_t& item : items_of(manifest)) {
      if (item.kind < first || item.kind > last) continue;
      rows += fmt::format("\n  {:<23} {}", item.name, item.summary);
      if (item.value != nullptr && *item.value != '\0') rows += fmt::format(" (default: {})", item.value);
    }
    if (!rows.empty()) text += fmt::format("\n\n{}:{}", title, rows);
  }
  return text;
}

// Moves the options that `command` knows, up to a `--`, out of `words`. The plug-in gets -o and --help.
Words take_known_options(const CLI::App& command, Words& words) {
  Words known;
  for (auto word = words.begin(); word != words.end() && *word != "--";) {
    const std::string name = word->substr(0, word->find('='));
    const bool shared = name.starts_with("--") && name != "--output" && name != "--help";
    const CLI::Option* option = shared ? command.get_option_no_throw(name) : nullptr;
    if (option == nullptr) {
      ++word;
      continue;
    }
    const auto end =
        word + (option->get_items_expected_min() > 0 && *word == name && word + 1 != words.end() ? 2 : 1);
    known.insert(known.end(), word, end);
    word = words.erase(word, end);
  }
  return known;
}

bool has_health_method(const std::string& plugin) {
  const auto is_health = [](const aspen_plugin_item_t& item) {
    return item.kind == ASPEN_PLUGIN_METHOD && std::string_view(item.name) == "health";
  };
  const Result<const Manifest*> manifest = inspect_plugin(plugin);
  return manifest && std::ranges::any_of(items_of(**manifest), is_health);
}

// Those of `stores` in which the plug-in has claimed its prefix. One that does not answer is taken out of
// `stores`, and the time that it has cost is given back.
std::vector<std::string> stores_using(MeshClient& client, const std::string& plugin,
                                      std::vector<std::string>& stores) {
  const std::string key = plugin + "/.plugin";
  const std::vector<std::string> asked = stores;
  const std::vector<Result<Op>> claims = client.run_in(
      asked, Kind::READ, aspen_kv_get, client.options(aspen_call_options_init), key.data(), key.size());
  std::vector<std::string> users;
  aspen_entry_t entry;
  for (size_t i = 0; i < asked.size(); ++i) {
    if (claims[i] && aspen_op_entry(claims[i]->get(), 0, &entry) == ASPEN_OK) users.push_back(asked[i]);
    if (!claims[i] && claims[i].error().code == ASPEN_DEADLINE_EXCEEDED) std::erase(stores, asked[i]);
  }
  if (stores.size() < asked.size()) client.restart_deadline(kHealthTimeNs);
  return users;
}

}  // namespace

Result<Words> add_plugin_command(Program& program, Words words) {
  Words own = unknown_command(*program.root(), words);
  if (own.empty()) return words;
  const std::string name = own.front();
  TOOLS_TRY(const Manifest* manifest, provider_of(name));
  if (manifest == nullptr) return words;
  const std::optional<size_t> item = command_item(*manifest, name);
  const auto arguments = std::make_shared<PluginArguments>(manifest);
  const auto run = [&program, arguments, item, name] {
    const bool timed = program.root()->get_subcommand(name)->count("--timeout") > 0;
    return item ? run_own_command(program.common(), *arguments, *item, timed)
                : run_method(program.common(), *arguments, timed);
  };
  CLI::App* command =
      program.command(program.root(), name, manifest->summary, describe_items(*manifest), run);
  command->add_option("--setting", arguments->settings, "a setting of the plug-in; repeatable")
      ->option_text("NAME=VALUE")
      ->allow_extra_args(false)
      ->check([](const std::string& text) { return text.contains('=') ? "" : "expected NAME=VALUE"; });
  program.add_network(command, "for each step; a stream has none unless it is given");
  program.add_store(command);
  program.add_log(command);
  if (item) {
    Words known = take_known_options(*command, own);
    known.insert(known.begin(), name);
    arguments->own = std::move(own);
    return known;
  }
  command->add_option("METHOD", arguments->method, "see below")->option_text(" ")->required();
  command
      ->add_option("JSON", arguments->request,
                   "the request: text, @FILE, or - for standard input; default: null")
      ->option_text(" ");
  command->add_flag("--raw", arguments->raw, "send the request as bytes, not as JSON");
  return words;
}

std::map<std::string, std::string> plugin_commands() {
  std::map<std::string, std::string> commands;
  for (const std::string& name : plugin_names()) {
    const Result<const Manifest*> manifest = inspect_plugin(name);
    if (!manifest) {
      commands[name] = fmt::format("cannot be used; `aspen {}` says why", name);
      continue;
    }
    bool listed = false;
    for (const aspen_plugin_item_t& item : items_of(**manifest)) {
      if (item.kind != ASPEN_PLUGIN_COMMAND || *item.summary == '\0') continue;
      listed = true;
      if (item.name == name || !commands.contains(item.name)) commands[item.name] = item.summary;
    }
    if (!listed) commands[name] = (*manifest)->summary;
  }
  return commands;
}

std::vector<std::pair<std::string, std::string>> plugin_problems(MeshClient& client,
                                                                 const std::vector<std::string>& known) {
  std::vector<std::pair<std::string, std::string>> problems;
  client.restart_deadline(kHealthTimeNs);
  std::vector<std::string> stores = named_stores(client).value_or(std::vector<std::string>());
  std::erase_if(stores, [&](const std::string& store) {
    return std::ranges::any_of(known, [&](const std::string& problem) {
      return problem.starts_with("store " + store + " has ") && problem.ends_with("no quorum");
    });
  });
  stores.insert(stores.begin(), "");
  for (const std::string& name : plugin_names()) {
    const std::vector<std::string> users = stores_using(client, name, stores);
    if (users.empty() || !has_health_method(name)) continue;
    const std::string target = name + ".health";
    auto options = client.options(aspen_plugin_call_options_init);
    options.load = 1;
    const std::vector<Result<Op>> ops = client.run_in(users, Kind::READ, aspen_plugin_call, options,
                                                      target.c_str(), "{}", size_t{2}, uint8_t{1});
    for (size_t i = 0; i < ops.size(); ++i) {
      if (!ops[i]) continue;
      const Json reply = Json::parse(data_of(*aspen_op_plugin_body(ops[i]->get())), nullptr, false);
      if (!reply.is_object()) continue;
      const std::string place = users[i].empty() ? "" : fmt::format("in store \"{}\", ", users[i]);
      for (const Json& each : reply.value("problems", Json::array())) {
        if (each.is_string()) problems.emplace_back(name, safe_message(place + each.get<std::string>()));
      }
    }
  }
  return problems;
}

std::string missing_plugin(const std::string& name) {
  const Result<const Manifest*> manifest = inspect_plugin(name);
  if (manifest || manifest.error().code != ASPEN_UNSUPPORTED) return {};
  return manifest.error().message.substr(manifest.error().message.find(": ") + 2);
}

}  // namespace aspen::tools
