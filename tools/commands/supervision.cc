// The commands of `aspen daemon` for supervisors, groups, links and monitors.
#include "tools/support/job_options.h"
#include "tools/support/json_input.h"
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kChildSyntax =
    "in starting order: a daemon is [NAME=]KIND[,transient|,temporary][,shutdown=TIME]; a job is "
    "[NAME=]KIND[,permanent|,temporary][,attempts-max=N][,attempt-timeout=TIME][,shutdown=TIME],job[=JSON]; "
    "a nested supervisor is "
    "NAME=[,strategy=NAME][,restarts-max=N][,period=TIME][,backoff=TIME][,backoff-max=TIME], and "
    "NAME/OTHER=KIND its child";

struct ChildLists {
  std::vector<std::string> names, kinds, restarts, settings;
  std::vector<std::optional<std::string>> payloads;  // of the jobs
};

// Takes ",job" or ",job=JSON" out of `child`, and returns the payload. JSON has commas, so it comes last.
std::optional<std::string> take_job_payload(std::string& child) {
  constexpr std::string_view kBare = ",job,";
  constexpr std::string_view kWithPayload = ",job=";
  if (const size_t at = child.find(kWithPayload); at != std::string::npos) {
    std::string payload = child.substr(at + kWithPayload.size());
    child.resize(at);
    return payload;
  }
  const size_t at = (child + ',').find(kBare);
  if (at == std::string::npos) return std::nullopt;
  child.erase(at, kBare.size() - 1);
  return "null";
}

// Takes the settings off the end of `child`, and returns them as the C API spells them.
Result<std::vector<std::string>> take_child_settings(std::string& child) {
  std::vector<std::string> settings;
  for (size_t comma = child.rfind(','); comma != std::string::npos; comma = child.rfind(',')) {
    const size_t equals = child.find('=', comma);
    if (equals == std::string::npos) break;
    std::string key = child.substr(comma + 1, equals - comma - 1);
    std::string value = child.substr(equals + 1);
    std::ranges::replace(key, '-', '_');
    if (key == "shutdown" || key == "period" || key == "backoff" || key == "backoff_max" ||
        key == "attempt_timeout") {
      TOOLS_TRY(const int64_t time_ns, parse_duration(value, true));
      key += "_ns";
      value = std::to_string(time_ns);
    }
    settings.push_back(fmt::format("{}={}", key, value));
    child.resize(comma);
  }
  return settings;
}

Result<ChildLists> parse_children(const std::vector<std::string>& children) {
  ChildLists lists;
  for (std::string child : children) {
    const std::optional<std::string>& payload = lists.payloads.emplace_back(take_job_payload(child));
    if (payload) TOOLS_CHECK(check_json(*payload));
    TOOLS_TRY(std::vector<std::string> settings, take_child_settings(child));
    if (payload) settings.insert(settings.begin(), "job=json");
    const size_t comma = child.rfind(',');
    lists.restarts.push_back(comma == std::string::npos ? "" : child.substr(comma + 1));
    child = child.substr(0, comma);
    const size_t equals = child.find('=');
    lists.names.push_back(child.substr(0, equals));
    lists.kinds.push_back(equals == std::string::npos ? child : child.substr(equals + 1));
    if (lists.kinds.back().empty()) settings.insert(settings.begin(), "strategy=one_for_one");
    lists.settings.push_back(fmt::format("{}", fmt::join(settings, " ")));
  }
  return lists;
}

class SupervisionCommands : public std::enable_shared_from_this<SupervisionCommands> {
 public:
  explicit SupervisionCommands(Program& program) : program_(program), common_(program.common()) {
    aspen_supervisor_options_init(&supervisor_, sizeof supervisor_);
  }

  void add_exits(CLI::App* daemon);
  void add_supervise(CLI::App* daemon);
  void add_groups(CLI::App* daemon);

 private:
  using Run = std::function<Result<int>(MeshClient&)>;

  static std::vector<const char*> pointers(const std::vector<std::string>& texts) {
    std::vector<const char*> all;
    for (const std::string& text : texts) all.push_back(text.c_str());
    return all;
  }
  static Json group_json(const aspen_daemon_group_t& group) {
    return {{"name", group.name}, {"kind", group.kind}, {"size", group.size}, {"failure", group.failure}};
  }
  static CLI::App* required(CLI::App* command, const char* name, std::string& value,
                            const char* description) {
    command->add_option(name, value, description)->option_text(" ")->required();
    return command;
  }

  CLI::App* add(CLI::App* parent, const char* name, const char* description, const char* example, Run run);
  CLI::App* named(CLI::App* command) { return required(command, "NAME", name_, "its name"); }
  CLI::App* sized(CLI::App* command);
  CLI::App* placed(CLI::App* command);

  // Calls `function` with the name and `texts`, and prints "NAME OUTCOME".
  template <typename Function, typename... Texts>
  Run simple(Function function, const char* outcome, const Texts*... texts) {
    return [=, this](MeshClient& client) {
      return done(client.run(Kind::WRITE, function, client.options(aspen_fleet_options_init), name_.c_str(),
                             texts->c_str()...),
                  outcome);
    };
  }
  Result<int> done(const Result<Op>& op, const char* outcome) const;
  Result<int> link(MeshClient& client) const;
  Result<int> exits(MeshClient& client) const;
  // Creates a supervisor or adds to one.
  template <typename Function, typename Options>
  Result<int> start_children(MeshClient& client, Function function, Options options) const;
  Result<int> supervise(MeshClient& client) const;
  Result<int> create(decltype(&aspen_daemon_replica_group) function, MeshClient& client) const;
  Result<int> list(MeshClient& client) const;
  Result<int> members(MeshClient& client) const;
  Result<int> deliver(bool wants_reply, MeshClient& client) const;

  Program& program_;
  const Common& common_;
  std::string name_;
  std::string text_;  // the other argument: a daemon, a kind, a message, an event or a strategy
  std::string key_;
  std::string spread_;
  std::string where_;
  std::vector<std::string> tags_;
  std::vector<std::string> children_;
  StatedRights rights_;  // of all children that are jobs
  aspen_supervisor_options_t supervisor_{};
  uint32_t size_ = 0;
  uint64_t count_ = 0;
  bool trap_ = false;
  bool volatile_ = false;
};

Result<int> SupervisionCommands::done(const Result<Op>& op, const char* outcome) const {
  if (!op) return std::unexpected(op.error());
  const aspen_daemon_group_t* group = aspen_op_daemon_group(op->get());
  common_.format == Format::JSON ? print_json(group != nullptr ? group_json(*group) : Json{{"name", name_}})
                                 : print_reply(name_ + " " + outcome, true);
  return kExitOk;
}

Result<int> SupervisionCommands::link(MeshClient& client) const {
  aspen_daemon_link_options_t options = client.options(aspen_daemon_link_options_init);
  options.trap = trap_;
  return done(client.run(Kind::WRITE, aspen_daemon_link, options, name_.c_str(), text_.c_str()), "is linked");
}

Result<int> SupervisionCommands::exits(MeshClient& client) const {
  TOOLS_TRY(const Op opened, client.run(Kind::READ, aspen_daemon_exits_open,
                                        client.options(aspen_fleet_options_init), name_.c_str()));
  const auto monitor = owned(aspen_op_take_daemon_exits(opened.get()), aspen_daemon_exits_free);
  fmt::print(stderr, "monitoring {}; Ctrl-C ends it\n", display(name_, 0));
  for (uint64_t count = 0; std::fflush(stdout) == 0 && !client.interrupted();) {
    const Result<Op> batch = client.next(aspen_daemon_exits_next, monitor.get());
    if (!batch) return client.interrupted() ? Result<int>(kExitOk) : std::unexpected(batch.error());
    if (records(aspen_op_daemon_exit_list, *batch).empty()) break;
    for (const aspen_daemon_exit_t* one : records(aspen_op_daemon_exit_list, *batch)) {
      const Json row = {
          {"name", one->name}, {"reason", one->reason}, {"message", one->message}, {"count", one->count}};
      const std::string line = one->reason + (*one->message != '\0' ? ": " + display(one->message, 0) : "");
      std::puts((common_.format == Format::JSON ? row.dump(-1, ' ', true) : line).c_str());
      if (++count == count_) return kExitOk;
    }
  }
  return kExitOk;
}

template <typename Function, typename Options>
Result<int> SupervisionCommands::start_children(MeshClient& client, Function function,
                                                Options options) const {
  TOOLS_TRY(const ChildLists lists, parse_children(children_));
  const size_t count = lists.names.size();
  const std::string joined = fmt::format("{}", fmt::join(tags_, " "));
  const std::string stated = rights_.json();
  if (!stated.empty() && std::ranges::none_of(lists.payloads, &std::optional<std::string>::has_value))
    return fail(kUsage, "only a job has rights, and no child is a job; add ,job to one");
  std::vector<const char*> tags, where, rights;
  std::vector<aspen_bytes_t> payloads;
  for (size_t i = 0; i < count; ++i) {
    const std::optional<std::string>& payload = lists.payloads[i];
    tags.push_back(lists.kinds[i].empty() ? "" : joined.c_str());
    where.push_back(lists.kinds[i].empty() || payload ? "" : where_.c_str());
    rights.push_back(payload ? stated.c_str() : "");
    payloads.push_back(payload ? aspen_bytes_t{payload->data(), payload->size()} : aspen_bytes_t{});
  }
  options.payloads = payloads.data();
  options.rights = rights.data();
  options.payloads_count = options.rights_count = count;
  const std::vector<const char*> policies = pointers(lists.restarts);
  const std::vector<const char*> settings = pointers(lists.settings);
  options.restarts = policies.data();
  options.tags = tags.data();
  options.where = where.data();
  options.settings = settings.data();
  options.restarts_count = options.tags_count = options.where_count = options.settings_count = count;
  return done(client.run(Kind::WRITE, function, options, name_.c_str(), pointers(lists.names).data(), count,
                         pointers(lists.kinds).data(), count),
              "is running");
}

Result<int> SupervisionCommands::supervise(MeshClient& client) const {
  aspen_supervisor_options_t options = supervisor_;
  options.strategy = text_.c_str();
  options.spread = spread_.c_str();
  options.is_volatile = volatile_;
  return start_children(client, aspen_daemon_supervise, options);
}

Result<int> SupervisionCommands::create(decltype(&aspen_daemon_replica_group) function,
                                        MeshClient& client) const {
  const std::vector<const char*> tags = pointers(tags_);
  aspen_daemon_group_options_t options = client.options(aspen_daemon_group_options_init);
  options.tags = tags.data();
  options.tags_count = tags.size();
  options.where = where_.c_str();
  options.spread = spread_.c_str();
  options.is_volatile = volatile_;
  return done(client.run(Kind::WRITE, function, options, text_.c_str(), name_.c_str(), size_), "is running");
}

Result<int> SupervisionCommands::list(MeshClient& client) const {
  Json rows = Json::array();
  for (std::string after;;) {
    TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_group_list,
                                      client.options(aspen_fleet_options_init), after.c_str()));
    const auto page = records(aspen_op_daemon_group_list, op);
    if (page.empty()) break;
    for (const aspen_daemon_group_t* group : page) rows.push_back(group_json(*group));
    after = page.back()->name;
  }
  print_rows(common_.format, "groups", rows, {"name", "kind", "size", "failure"});
  return kExitOk;
}

Result<int> SupervisionCommands::members(MeshClient& client) const {
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_daemon_group_members,
                                    client.options(aspen_fleet_options_init), name_.c_str()));
  Json rows = Json::array();
  bool has_jobs = false;
  for (const aspen_daemon_member_t* one : records(aspen_op_daemon_member_list, op)) {
    has_jobs = has_jobs || *one->job != '\0';
    rows.push_back({{"name", one->name},
                    {"phase", one->phase},
                    {"host", *one->host != '\0' ? Json(one->host) : Json()},
                    {"position", one->position},
                    {"exits", one->exits},
                    {"last_exit", one->last_exit},
                    {"job", *one->job != '\0' ? Json(one->job) : Json()}});
  }
  has_jobs
      ? print_rows(common_.format, "members", rows, {"name", "phase", "host", "job", "exits", "last_exit"})
      : print_rows(common_.format, "members", rows, {"name", "phase", "host", "exits", "last_exit"});
  return kExitOk;
}

Result<int> SupervisionCommands::deliver(bool wants_reply, MeshClient& client) const {
  TOOLS_TRY(const std::string event, read_value(text_));
  client.restart_deadline();
  aspen_daemon_group_event_options_t options = client.options(aspen_daemon_group_event_options_init);
  options.key = key_.data();
  options.key_size = key_.size();
  const Result<Op> op =
      client.run(Kind::WRITE, wants_reply ? aspen_daemon_group_call : aspen_daemon_group_send, options,
                 name_.c_str(), event.data(), event.size());
  if (!op || !wants_reply) return done(op, "has taken the event");
  size_t size = 0;
  const uint8_t* reply = aspen_op_reply(op->get(), &size);
  Json document = {{"name", name_}};
  add_bytes(document, "reply", bytes_of(reply, size));
  common_.format == Format::JSON ? print_json(document) : print_reply(bytes_of(reply, size), false);
  return kExitOk;
}

CLI::App* SupervisionCommands::add(CLI::App* parent, const char* name, const char* description,
                                   const char* example, Run run) {
  const std::string help = fmt::format("Examples:\n  aspen daemon {}{} {}",
                                       parent->get_name() == "group" ? "group " : "", name, example);
  CLI::App* command =
      program_.command(parent, name, description, help, [self = shared_from_this(), run = std::move(run)] {
        MeshClient client(self->common_);
        return run(client);
      });
  program_.add_network(command);
  return command;
}

CLI::App* SupervisionCommands::sized(CLI::App* command) {
  named(command)
      ->add_option("SIZE", size_, "the number of copies")
      ->transform(Program::whole_number())
      ->option_text(" ")
      ->required();
  return command;
}

CLI::App* SupervisionCommands::placed(CLI::App* command) {
  command->add_option("--tag", tags_, "a tag that the hosts or workers need; may be repeated")
      ->option_text("TAG")
      ->allow_extra_args(false);
  command->add_option("--where", where_, "the hosts must match; see `aspen find`")->option_text("PREDICATE");
  if (command->get_name() == "add") return command;
  command->add_option("--spread", spread_, "spread over the values of the hosts' tags KEY=VALUE")
      ->option_text("KEY");
  if (command->get_name() != "standby") command->add_flag("--volatile", volatile_, "do not log events");
  return command;
}

void SupervisionCommands::add_exits(CLI::App* daemon) {
  const auto pair = [&](const char* name, const char* description, Run run) {
    CLI::App* command = add(daemon, name, description, "report visits", std::move(run));
    required(command, "NAME", name_, "a daemon, or a job as JOB_ID.job");
    return required(command, "OTHER", text_, "the other daemon or job");
  };
  pair("link", "make two daemons or jobs exit together", std::bind_front(&SupervisionCommands::link, this))
      ->add_flag("--trap", trap_, "NAME gets an event instead of exiting");
  pair("unlink", "remove a link", simple(aspen_daemon_unlink, "is unlinked", &text_));
  pair("monitor", "tell a daemon or a workflow when another exits",
       simple(aspen_daemon_monitor, "has the monitor", &text_));
  pair("demonitor", "remove a monitor", simple(aspen_daemon_demonitor, "no longer has the monitor", &text_));
  named(add(daemon, "exits", "print a daemon's exits as they happen", "visits",
            std::bind_front(&SupervisionCommands::exits, this)))
      ->add_option("--count", count_, "end after N exits")
      ->transform(Program::whole_number())
      ->option_text("N");
  named(add(daemon, "kill", "make a daemon exit, keeping its state", "visits 'bad input'",
            simple(aspen_daemon_kill, "has exited", &text_)))
      ->add_option("MESSAGE", text_, "for its monitors")
      ->option_text(" ");
  named(add(daemon, "resume", "start a daemon that has exited", "visits",
            simple(aspen_daemon_resume, "is resumed")));
}

void SupervisionCommands::add_supervise(CLI::App* daemon) {
  CLI::App* command =
      named(add(daemon, "supervise", "start daemons and jobs, and restart them when they exit",
                "shop orders=counter report=counter,transient --strategy rest_for_one",
                std::bind_front(&SupervisionCommands::supervise, this)));
  command->add_option("CHILD", children_, kChildSyntax)->option_text("...")->required();
  rights_.add_to(command);
  placed(command)
      ->add_option("--strategy", text_, "one_for_one (the default), one_for_all or rest_for_one")
      ->option_text("NAME");
  command
      ->add_option("--restarts-max", supervisor_.restarts_max,
                   "give up after more within the period; default: 5")
      ->transform(Program::whole_number())
      ->check(CLI::Range(1, 10'000))
      ->option_text("N");
  Program::add_time(command, "--period", supervisor_.period_ns, "default: 60s");
  Program::add_time(command, "--backoff", supervisor_.backoff_ns,
                    "before the first restart, then doubled; default: 100ms");
  Program::add_time(command, "--backoff-max", supervisor_.backoff_max_ns, "default: 10s");
}

void SupervisionCommands::add_groups(CLI::App* daemon) {
  using Self = SupervisionCommands;
  CLI::App* group = daemon->add_subcommand("group", "manage supervisors and replica, fork and standby groups")
                        ->require_subcommand(1)
                        ->group("Commands");
  group->footer("See docs/guides/supervision.md.");
  const auto creates = [&](const char* name, const char* description, const char* example, auto function) {
    const bool forks = function == aspen_daemon_fork_group;
    CLI::App* command =
        add(group, name, description, example, std::bind_front(&Self::create, this, function));
    placed(sized(required(command, forks ? "PARENT" : "KIND", text_,
                          forks ? "the daemon to copy" : "a registered kind")));
  };
  creates("replica", "keep several daemons of a kind running", "counter workers 3",
          aspen_daemon_replica_group);
  creates("fork", "start copies of a daemon", "visits trials 3", aspen_daemon_fork_group);
  creates("standby", "start a daemon with warm copies", "counter ledger 2", aspen_daemon_standby_group);
  add(group, "list", "list supervisors and groups", "-o json", std::bind_front(&Self::list, this));
  named(add(group, "members", "list the members and their hosts or jobs", "workers",
            std::bind_front(&Self::members, this)));
  for (CLI::App* command : {add(group, "call", "send an event to one member and print the reply", "workers 1",
                                std::bind_front(&Self::deliver, this, true)),
                            add(group, "send", "send an event to one member", "workers 1",
                                std::bind_front(&Self::deliver, this, false))}) {
    named(command)
        ->add_option("DATA", text_, "the event: text, @FILE, or - for standard input")
        ->option_text(" ");
    command->add_option("--key", key_, "equal keys reach the same member")->option_text("KEY");
  }
  sized(add(group, "resize", "resize a replica or standby group", "workers 5", [this](MeshClient& client) {
    return done(client.run(Kind::WRITE, aspen_daemon_group_resize, client.options(aspen_fleet_options_init),
                           name_.c_str(), size_),
                "is resized");
  }));
  CLI::App* extend = add(group, "add", "give a running supervisor further children",
                         "shop mail=sender,shutdown=5s", [this](MeshClient& client) {
                           return start_children(client, aspen_daemon_supervisor_add,
                                                 client.options(aspen_supervisor_add_options_init));
                         });
  placed(named(extend))->add_option("CHILD", children_, kChildSyntax)->option_text("...")->required();
  rights_.add_to(extend);
  required(named(add(group, "remove", "shut down a supervisor's child, and delete it with its state",
                     "shop mail", simple(aspen_daemon_supervisor_remove, "no longer has the child", &text_))),
           "CHILD", text_, "its name within the supervisor");
  named(add(group, "resume", "restart a supervisor that gave up", "shop",
            simple(aspen_daemon_group_resume, "is resumed")));
  named(add(group, "stop", "delete it, with its members and their state", "workers",
            simple(aspen_daemon_group_stop, "is stopped")));
}

}  // namespace

void add_supervision(Program& program) {
  CLI::App* daemon = program.root()->get_subcommand("daemon");
  const auto commands = std::make_shared<SupervisionCommands>(program);
  commands->add_exits(daemon);
  commands->add_supervise(daemon);
  commands->add_groups(daemon);
}

}  // namespace aspen::tools
