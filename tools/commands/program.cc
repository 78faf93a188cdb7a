#include "tools/support/program.h"

#include <cctype>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <sstream>
#include <string_view>
#include <system_error>

#include "core/base/defaults_gen.h"
#include "tools/commands/help_topics.h"
#include "tools/commands/plugin_command.h"
#include "tools/support/backup_source.h"
#include "tools/support/bytes_text.h"
#include "tools/support/command_line.h"
#include "tools/support/log.h"
#include "tools/support/sim_launcher.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

constexpr const char* kDescription =
    "Channels, RPC, daemons and a replicated key-value store on an encrypted mesh";

constexpr const char* kFooter = R"(First steps:
  aspen up --nodes 3                 start three nodes; prints a ticket and runs until Ctrl-C
  export ASPEN_TICKET=aspen1...      in another terminal
  aspen kv put greeting hello
  aspen kv get greeting
  aspen status

--ticket, --store, --timeout and -o may come before the command. `aspen help COMMAND` shows examples.
Commands with --ticket also take --defaults, --mdns, --dht-bootstrap, --peers-file, --port-mapping
and --nat, which `aspen help node` describes.
Results go to stdout, everything else to stderr. Exit codes:
  0  success
  1  failed; stderr says why, whether a write may have happened, and what to do
  2  invalid command line
  3  the key was not found, or a condition was false)";

constexpr std::string_view kCommandsInStore[] = {
    "kv",    "watch",  "lease",  "index",    "dir",    "quota", "collection", "registry",
    "queue", "job",    "worker", "schedule", "hook",   "lock",  "elect",      "locks",
    "actor", "daemon", "scope",  "hosts",    "object", "force", "audit",      "top"};

bool works_in_store(const CLI::App* command) {
  while (command->get_parent()->get_parent() != nullptr) command = command->get_parent();
  return std::ranges::count(kCommandsInStore, command->get_name()) > 0;
}

// Until parsing has set the format, the arguments tell how a person or program wants to read its failure.
Format format_of(int argc, char** argv) {
  for (int i = 1; i < argc; ++i) {
    const std::string_view argument = argv[i];
    if (argument == "-ojson" || argument == "--output=json") return Format::JSON;
    if ((argument == "-o" || argument == "--output") && i + 1 < argc &&
        std::string_view(argv[i + 1]) == "json") {
      return Format::JSON;
    }
  }
  return Format::TABLE;
}

void log_to_stderr(int32_t level, const char* line, size_t size, void*) {
  log_event(level, {line, size});
}

// Help as CLI11 makes it, but with a title set apart from the usage, and one empty line between parts.
class HelpFormatter : public CLI::Formatter {
 public:
  std::string make_help(const CLI::App* app, std::string name, CLI::AppFormatMode mode) const override {
    return CLI::detail::find_and_replace(CLI::Formatter::make_help(app, name, mode), "\n\n\n", "\n\n");
  }
  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode mode) const override {
    return app->get_parent() == nullptr ? commands_by_topic(*app)
                                        : CLI::Formatter::make_subcommands(app, mode);
  }
  std::string make_description(const CLI::App* app) const override {
    std::string text = app->get_description();
    if (text.empty()) return text;
    text[0] = static_cast<char>(std::toupper(static_cast<unsigned char>(text[0])));
    return text + ".\n\n";
  }
};

CLI::Validator number_rewriter(Result<uint64_t> (*parse)(std::string_view)) {
  const auto rewrite = [parse](std::string& text) -> std::string {
    const Result<uint64_t> number = parse(text);
    if (!number) return number.error().message;
    text = std::to_string(*number);
    return {};
  };
  return CLI::Validator(rewrite, "");
}

}  // namespace

Program::Program(void (*add_sim_command)(Program&))
    : app_(kDescription, "aspen"), launches_sim_(add_sim_command == add_sim_launcher) {
  app_.formatter(std::make_shared<HelpFormatter>());
  app_.require_subcommand(1);
  app_.get_formatter()->column_width(26);
  app_.get_formatter()->label("REQUIRED", "");
  app_.get_formatter()->label("Positionals", "Arguments");
  app_.get_formatter()->label("SUBCOMMAND", "COMMAND");
  app_.set_help_flag("-h,--help", "show this help");
  app_.set_version_flag("--version", std::string("aspen ") + aspen_version(), "print the version");
  add_up(*this);
  add_node(*this);
  add_status(*this);
  add_health(*this);
  add_top(*this);
  add_member(*this);
  add_group(*this);
  add_stores(*this);
  add_peers(*this);
  add_find(*this);
  add_subnet(*this);
  add_ping(*this);
  add_channel(*this);
  add_bus(*this);
  add_rpc(*this);
  add_queue(*this);
  add_event_log(*this);
  add_jobs(*this);
  add_actor(*this);
  add_daemon(*this);
  add_supervision(*this);
  add_scope(*this);
  add_hosts(*this);
  add_force(*this);
  add_object(*this);
  add_kv(*this);
  add_index(*this);
  add_blob(*this);
  add_wasm(*this);
  add_dir(*this);
  add_collection(*this);
  add_registry(*this);
  add_quota(*this);
  add_watch(*this);
  add_lease(*this);
  add_lock(*this);
  add_locks(*this);
  add_inspect(*this);
  add_bench(*this);
  add_backup(*this);
  add_verify(*this);
  add_salvage(*this);
  add_restore(*this);
  add_upgrade(*this);
  add_clock(*this);
  add_sim_command(*this);
  add_ticket(*this);
  add_version(*this);
  add_help_and_completion(*this);
  app_.footer(kFooter);  // last, because commands would inherit it
}

CLI::App* Program::group(const std::string& name, const std::string& description, const std::string& footer) {
  CLI::App* group = app_.add_subcommand(name, description)->require_subcommand(1)->group("Commands");
  group->footer(footer);
  return group;
}

CLI::App* Program::command(CLI::App* parent, const std::string& name, const std::string& description,
                           const std::string& examples, std::function<Result<int>()> run) {
  CLI::App* command = parent->add_subcommand(name, description)->group("Commands");
  command->footer(examples);
  constexpr std::array kAdministration{"audit",   "doctor", "health", "inspect", "member",
                                       "metrics", "peers",  "status", "ticket",  "top"};
  const std::string& family = parent == root() ? name : parent->get_name();
  const bool administers = std::ranges::count(kAdministration, family) > 0;
  command->callback([this, administers, run = std::move(run)] {
    chosen_ = run;
    common_.administers = administers;
  });
  return command;
}

void Program::add_output(CLI::App* command) {
  command
      ->add_option_function<std::string>(
          "-o,--output",
          [this](const std::string& format) {
            common_.format = format == "json" ? Format::JSON : Format::TABLE;
          },
          "output format (default: table)")
      ->check(CLI::IsMember({"table", "json"}))
      ->option_text("table|json");
}

void Program::add_timeout(CLI::App* command, int64_t& timeout_ns, const std::string& description) {
  add_time(command, "--timeout", timeout_ns, description);
}

void Program::add_time(CLI::App* command, const std::string& name, int64_t& time_ns,
                       const std::string& description) {
  command
      ->add_option_function<std::string>(
          name,
          [name, &time_ns](const std::string& text) {
            const Result<int64_t> time = parse_duration(text);
            if (!time) throw CLI::ValidationError(name, time.error().message);
            time_ns = *time;
          },
          description)
      ->option_text("TIME");
}

void Program::add_network(CLI::App* command, const std::string& timeout) {
  command->add_option("--ticket", common_.ticket, "the network's ticket, or @FILE (default: $ASPEN_TICKET)")
      ->option_text("TICKET");
  if (works_in_store(command)) add_store(command);
  // The main help describes these once, so they are hidden here.
  command->add_flag("--mdns", common_.mdns)->envname("ASPEN_MDNS")->group("");
  command->add_option("--dht-bootstrap", common_.dht_bootstrap)
      ->envname("ASPEN_DHT_BOOTSTRAP")
      ->delimiter(',')
      ->allow_extra_args(false)
      ->group("");
  command->add_option("--peers-file", common_.peers_file)->group("");
  command->add_flag("--port-mapping", common_.port_mapping)->group("");
  command->add_option("--nat", common_.nat)->group("");
  add_defaults(command)->group("");
  add_timeout(command, common_.timeout_ns, "time limit " + timeout + " (default: 10s)");
  command->get_option("--timeout")->each([this](const std::string&) { common_.timeout_given = true; });
  add_output(command);
}

void Program::add_store(CLI::App* command) {
  // The program that `aspen lock` or a worker runs inherits it.
  const auto take = [](const std::string& name) { setenv("ASPEN_STORE", name.c_str(), 1); };
  command
      ->add_option_function<std::string>("--store", take,
                                         "a named store (default: $ASPEN_STORE, or the default one)")
      ->option_text("NAME");
}

CLI::Option* Program::add_defaults(CLI::App* command) {
  // Each node of this process reads the variable, and the programs that it runs inherit it.
  const auto take = [](const std::string& release) { setenv("ASPEN_DEFAULTS", release.c_str(), 1); };
  const std::string help = "the release whose defaults apply (default: $ASPEN_DEFAULTS, or none)";
  return command->add_option_function<std::string>("--defaults", take, help)
      ->check(CLI::IsMember(Words(std::begin(defaults::kReleases), std::end(defaults::kReleases))))
      ->option_text("RELEASE");
}

void Program::add_fence(CLI::App* command) {
  const auto parse = [this](const std::string& text) {
    const size_t colon = text.rfind(':');
    const Result<uint64_t> token = parse_count(colon == std::string::npos ? "" : text.substr(colon + 1));
    if (!token)
      throw CLI::ValidationError("--fence", "expected NAME:TOKEN, as in $ASPEN_FENCE of `aspen lock`");
    common_.fence_name = text.substr(0, colon);
    common_.fence_token = *token;
  };
  command
      ->add_option_function<std::string>("--fence", parse,
                                         "only while this token holds the lock (see `aspen lock`)")
      ->option_text("NAME:TOKEN");
}

void Program::add_trailing_command(CLI::App* command, std::vector<std::string>& words) {
  command->add_option("COMMAND", words, "after --: a program and its arguments")->option_text(" ");
  trailing_[command->get_name()] = &words;
}

void Program::add_log(CLI::App* command) {
  command->preparse_callback([](size_t) { aspen_log_set(log_to_stderr, nullptr, ASPEN_LOG_WARN); });
  command
      ->add_option_function<std::string>(
          "--log",
          [](const std::string& level) {
            for (int32_t i = 0; i < 5; ++i) {
              if (level == kLogLevels[i]) aspen_log_set(log_to_stderr, nullptr, i);
            }
          },
          "log level: debug, info, warn (the default), error, off")
      ->transform(CLI::IsMember({"debug", "info", "warn", "error", "off"}, CLI::ignore_case))
      ->option_text("LEVEL");
  command
      ->add_option_function<std::string>(
          "--log-format", [](const std::string& format) { set_json_log(format == "json"); },
          "log format (default: text)")
      ->transform(CLI::IsMember({"text", "json"}, CLI::ignore_case))
      ->option_text("text|json");
}

CLI::Validator Program::whole_number() {
  return number_rewriter(parse_count);
}

CLI::Validator Program::byte_size() {
  return number_rewriter(parse_size);
}

CLI::Validator Program::time_in(double unit_seconds) {
  const auto rewrite = [unit_seconds](std::string& text) -> std::string {
    text = std::string(trimmed(text));
    char* end = nullptr;
    (void)std::strtod(text.c_str(), &end);
    if (*end == '\0') return {};  // a plain number is in the option's own unit
    const Result<int64_t> time = parse_duration(text, true);
    if (!time) return time.error().message;
    text = fmt::format("{}", static_cast<double>(*time) / 1e9 / unit_seconds);
    return {};
  };
  return CLI::Validator(rewrite, "");
}

const CLI::App* Program::innermost() const {
  const CLI::App* app = &app_;
  while (!app->get_subcommands().empty()) app = app->get_subcommands().front();
  return app;
}

std::string Program::usage_hint() const {
  std::string path;
  for (const CLI::App* app = innermost(); app; app = app->get_parent()) path = app->get_name() + " " + path;
  return fmt::format("see `{}--help` for options and examples", path);
}

Result<int> Program::usage_failure(const CLI::ParseError& error) const {
  const bool none_chosen = innermost()->get_require_subcommand_min() > 0;
  Words rest = app_.remaining(true);
  std::erase(rest, "--");
  if (rest.empty()) return fail(kUsage, "{}", none_chosen ? "a command is needed" : error.what());
  // Only the first is quoted: the others may be a mistyped option's secret value.
  const std::string& first = rest.front();
  if (first.size() > 1 && first.starts_with('-')) {
    const std::string name = first.substr(0, first.find('='));
    if (innermost()->get_option_no_throw(name) != nullptr)
      return fail(kUsage, "`{}` must follow the command's name", name);
    if (name == "--store" && !none_chosen)
      return fail(kUsage, "this command does not work in a named store; leave out `--store`");
    return fail(kUsage, "there is no option `{}`{}", display(name, 80), did_you_mean(*innermost(), name));
  }
  if (!none_chosen) return fail(kUsage, "unexpected argument `{}`", display(first, 80));
  const std::string suggestion = did_you_mean(*innermost(), first);
  const std::string searched = innermost() == &app_ && suggestion.empty() ? missing_plugin(first) : "";
  return fail_hint(kUsage, fmt::format("there is no command `{}`{}", display(first, 80), suggestion),
                   searched.empty() ? "" : fmt::format("{}. If it is a plug-in: {}", usage_hint(), searched));
}

Result<int> Program::dispatch(const Words& arguments) {
  if (!arguments.empty() && arguments.front() == "__complete") {
    for (const std::string& word : completions(app_, Words(arguments.begin() + 1, arguments.end())))
      fmt::print("{}\n", word);
    return kExitOk;
  }
  TOOLS_TRY(Words words, add_plugin_command(*this, with_offsite(app_, arguments)));
  words = canonical_arguments(app_, words);
  if (const auto dashes = std::ranges::find(words, "--");
      dashes != words.end() && trailing_.contains(words.front())) {
    trailing_.at(words.front())->assign(dashes + 1, words.end());
    app_.get_subcommand(words.front())->get_option("COMMAND")->check([](const std::string&) {
      return "must follow --";
    });
    words.erase(dashes, words.end());
  }
  words.insert(words.begin(), "aspen");
  std::vector<char*> pointers;
  for (std::string& word : words) pointers.push_back(word.data());
  pointers.push_back(nullptr);
  const int count = static_cast<int>(words.size());
  if (launches_sim_) exec_if_sim(count, pointers.data());
  app_.parse(count, pointers.data());
  // Not with envname(), by which the options of all other commands would override this one's.
  if (const char* store = std::getenv("ASPEN_STORE"); store && innermost()->get_option_no_throw("--store"))
    common_.store = store;
  return chosen_();
}

int Program::run(int argc, char** argv) {
  guard_streams();
  common_.format = format_of(argc, argv);
  aspen_log_set(log_to_stderr, nullptr, ASPEN_LOG_ERROR);
  Result<int> result = kExitOk;
  try {
    result = dispatch(Words(argv + std::min(argc, 1), argv + argc));
  } catch (const CLI::Success& asked) {  // for help, or the version
    std::ostringstream text;
    result = app_.exit(asked, text);
    std::fputs(text.str().c_str(), stdout);
  } catch (const CLI::ParseError& error) {
    result = usage_failure(error);
  } catch (const std::bad_alloc&) {
    result = fail(ASPEN_LIMIT_EXCEEDED, "the command ran out of memory; give it less input, or more memory");
  } catch (const std::system_error& error) {  // a failure of stdout is reported below
    if (std::ferror(stdout) == 0) result = fail(ASPEN_IO, "{}", error.what());
  }
  aspen_log_set(nullptr, nullptr, ASPEN_LOG_OFF);
  if (Result<> flushed = flush_answer(); result && !flushed) result = std::unexpected(flushed.error());
  if (result) return *result;
  if (result.error().code == kUsage && result.error().hint.empty()) result.error().hint = usage_hint();
  if (const Failure& failure = result.error(); is_json_log() && common_.format != Format::JSON) {
    log_event(ASPEN_LOG_ERROR, failure.message + (failure.hint.empty() ? "" : "; ") + failure.hint);
  } else {
    print_failure(failure, common_.format);
  }
  return result.error().exit_code();
}

}  // namespace aspen::tools
