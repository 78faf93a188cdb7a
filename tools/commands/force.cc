// aspen force, aspen operator and aspen audit.
#include <fcntl.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <cstring>

#include "tools/support/job_options.h"
#include "tools/support/json_input.h"
#include "tools/support/named_stores.h"
#include "tools/support/node_ids.h"
#include "tools/support/offline_node.h"

namespace aspen::tools {
namespace {

constexpr const char* kForceHelp =
    R"(Forced actions work when a daemon or its host hangs. They need the admin permission, and `aspen audit`
lists them. Without --store, freeze and thaw apply to all stores, and the others to the default store.

Examples:
  aspen force evict visits --dry-run
  aspen force freeze --for 30m

When signatures are required (`aspen operator require`):
  aspen force evict visits --request > evict.request
  aspen operator sign alice.key evict.request > alice.sig      each operator; needs no network
  aspen force submit evict.request alice.sig bob.sig)";

constexpr const char* kAcceptHelp =
    R"(A diverged daemon goes on with the state that the new code makes of its log, which may contradict
replies that callers already have. To keep the old state, deploy the earlier code again instead.
A daemon that waits for a `compatible` version may then be taken by any host of its kind.
For a running daemon whose replay differed, this clears the notice. It is a forced action: see
`aspen help force`.

Examples:
  aspen daemon accept visits
  aspen force accept visits --dry-run)";

constexpr const char* kOperatorHelp = R"(Examples:
  aspen operator keygen alice.key > alice.pub
  aspen operator require 2 @alice.pub @bob.pub @carol.pub
  aspen operator sign alice.key evict.request > alice.sig)";

constexpr const char* kRequireHelp =
    R"(Replaces the operators. If signatures are required already, this change needs them too: use --request.
Nobody can lift the requirement once fewer than COUNT of the secret keys remain.

Examples:
  aspen operator require 2 @alice.pub @bob.pub @carol.pub
  aspen operator require 0 --request > lift.request)";

constexpr size_t kOperatorFileBytesMax = 64u << 10;

struct ForceArguments {
  std::string daemon, to, request_file, key_file;
  std::vector<std::string> words;  // public keys, or signature files
  uint32_t required = 0;
  int64_t duration_ns = 0, lifetime_ns = 0;
  bool dry_run = false, request = false;
};

Result<std::string> read_operator_file(const std::string& path) {
  TOOLS_TRY(const std::string bytes, read_file(path, kOperatorFileBytesMax));
  return decode_text_file(bytes).value_or(bytes);
}

Json request_json(const aspen_forced_action_t& action) {
  return {{"action", action.action},
          {"target", action.target},
          {"arguments", action.arguments},
          {"network", action.network},
          {"expires", utc_time(action.expires_unix_ms)},
          {"request", action.request}};
}

void print_request(std::FILE* file, const aspen_forced_action_t& action) {
  const Json fields = request_json(action);
  for (const auto& [name, value] : fields.items()) {
    if (name != "request" && value != "")
      fmt::print(file, "{:<10} {}\n", name, display(value.get<std::string>(), 0));
  }
}

// The usual hints of these codes are about tickets and the store's limits.
Result<Op> with_force_hint(Result<Op> op) {
  if (!op && (op.error().code == ASPEN_PERMISSION_DENIED || op.error().code == ASPEN_LIMIT_EXCEEDED))
    op.error().hint = "`aspen help force` shows what a forced action needs";
  return op;
}

void print_forced(const Common& common, const Op& op, bool as_request) {
  const aspen_forced_action_t& action = *aspen_op_forced_action(op.get());
  const std::vector<std::string> daemons = texts(action.daemons, action.daemons_count);
  if (common.format == Format::JSON) {
    Json document = request_json(action);
    document.update({{"effect", action.effect},
                     {"daemons", daemons},
                     {"daemons_total", action.daemons_total},
                     {"required", action.required},
                     {"signers", texts(action.signers, action.signers_count)},
                     {"applied", action.applied != 0}});
    return print_json(document);
  }
  std::FILE* file = as_request ? stderr : stdout;
  fmt::print(file, "{} {}\n", action.applied ? "done:" : "would", escape_controls(action.effect));
  if (!action.applied && *action.target == '\0' && action.daemons_total > 0) {
    fmt::print(file, "daemons affected: {}\n", action.daemons_total);
    for (const std::string& name : daemons) fmt::print(file, "  {}\n", display(name, 0));
  }
  if (!action.applied && action.required > 0)
    fmt::print(file, "signatures: {} of {} required\n", action.signers_count, action.required);
  if (as_request) fmt::print("{}\n", action.request);
}

// A freeze or a thaw without --store is for the whole cluster. `repeat` runs it in named stores.
Result<int> extend_to_named_stores(
    const Common& common, MeshClient& client, const Op& op,
    const std::function<std::vector<Result<Op>>(const std::vector<std::string>&)>& repeat) {
  const aspen_forced_action_t& forced = *aspen_op_forced_action(op.get());
  const std::string_view action = forced.action;
  if (!common.store.empty() || (action != "freeze" && action != "thaw")) return kExitOk;
  std::fflush(stdout);
  client.restart_deadline();
  Result<std::vector<std::string>> stores = named_stores(client);
  if (!stores) stores.error().message = "the named stores are unchanged: " + stores.error().message;
  TOOLS_CHECK(stores);
  if (stores->empty()) return kExitOk;
  if (!forced.applied) {
    fmt::print(stderr, "also in the named stores: {}\n", some_names(*stores));
    return kExitOk;
  }
  client.restart_deadline();
  std::vector<Result<Op>> outcomes = repeat(*stores);
  std::vector<std::string> done, failed;
  std::string why;
  for (size_t i = 0; i < outcomes.size(); ++i) {
    (outcomes[i] ? done : failed).push_back((*stores)[i]);
    if (!outcomes[i] && why.empty()) why = outcomes[i].error().message;
  }
  if (!done.empty()) fmt::print(stderr, "also in the named stores: {}\n", some_names(done));
  if (failed.empty()) return kExitOk;
  return fail_hint(
      ASPEN_UNAVAILABLE,
      fmt::format("the {} did not reach the named stores {}: {}", action, some_names(failed), why),
      "see `aspen health`, then repeat it with --store NAME");
}

Result<int> force_action(const Common& common, const char* action, const ForceArguments& given) {
  std::vector<std::string> keys = given.words;
  for (std::string& key : keys) {
    if (!key.starts_with('@')) continue;
    TOOLS_TRY(key, read_operator_file(key.substr(1)));
  }
  const std::vector<const char*> pointers = c_strings(keys);
  MeshClient client(common);
  TOOLS_TRY(const std::string to, given.to.empty() ? Result<std::string>() : peer_id(client, given.to));
  aspen_force_options_t options = client.options(aspen_force_options_init);
  options.to = to.c_str();
  options.duration_ns = given.duration_ns;
  options.required = given.required;
  options.keys = pointers.data();
  options.keys_count = pointers.size();
  options.lifetime_ns = given.lifetime_ns;
  options.dry_run = given.dry_run || given.request;
  TOOLS_TRY(const Op op,
            with_force_hint(client.run(Kind::WRITE, aspen_force, options, action, given.daemon.c_str())));
  print_forced(common, op, given.request);
  return extend_to_named_stores(common, client, op, [&](const std::vector<std::string>& stores) {
    return client.run_in(stores, Kind::WRITE, aspen_force, options, action, given.daemon.c_str());
  });
}

Result<int> submit_request(const Common& common, const ForceArguments& given) {
  TOOLS_TRY(const std::string request, read_operator_file(given.request_file));
  std::vector<std::string> signatures;
  for (const std::string& path : given.words) {
    TOOLS_TRY(signatures.emplace_back(), read_operator_file(path));
  }
  const std::vector<const char*> pointers = c_strings(signatures);
  MeshClient client(common);
  aspen_force_submit_options_t options = client.options(aspen_force_submit_options_init);
  options.dry_run = given.dry_run;
  TOOLS_TRY(const Op op, with_force_hint(client.run(Kind::WRITE, aspen_force_submit, options, request.c_str(),
                                                    pointers.data(), pointers.size())));
  print_forced(common, op, false);
  return extend_to_named_stores(common, client, op, [&](const std::vector<std::string>& stores) {
    return client.run_in(stores, Kind::WRITE, aspen_force_submit, options, request.c_str(), pointers.data(),
                         pointers.size());
  });
}

Result<int> make_operator_key(const Common& common, const std::string& path) {
  TOOLS_TRY(const OfflineNode node, OfflineNode::open());
  TOOLS_TRY(const Op op, node.run(aspen_operator_keygen));
  const aspen_operator_key_t& key = *aspen_op_operator_key(op.get());
  const std::string line = fmt::format("{}\n", key.secret);
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
  if (fd < 0 && errno == EEXIST)
    return fail_hint(ASPEN_ALREADY_EXISTS, path + " exists", "name a new file; a key is never overwritten");
  const bool written =
      fd >= 0 && ::write(fd, line.data(), line.size()) == std::ssize(line) && ::fsync(fd) == 0;
  const int error = errno;
  if (fd >= 0) ::close(fd);
  if (!written) return fail(ASPEN_IO, "cannot write {}: {}", path, std::strerror(error));
  common.format == Format::JSON ? print_json({{"key", key.key}}) : print_reply(key.key, true);
  return kExitOk;
}

Result<int> review_request(const Common& common, const ForceArguments& given, bool signs) {
  TOOLS_TRY(const std::string request, read_operator_file(given.request_file));
  TOOLS_TRY(const OfflineNode node, OfflineNode::open());
  TOOLS_TRY(const Op inspected, node.run(aspen_force_inspect, request.c_str()));
  const aspen_forced_action_t& action = *aspen_op_forced_action(inspected.get());
  Json document = request_json(action);
  if (signs) {
    TOOLS_TRY(const std::string secret, read_operator_file(given.key_file));
    TOOLS_TRY(const Op op, node.run(aspen_force_sign, request.c_str(), secret.c_str()));
    const aspen_operator_signature_t& signature = *aspen_op_operator_signature(op.get());
    document.update({{"key", signature.key}, {"signature", signature.signature}});
    if (common.format != Format::JSON) {
      print_request(stderr, action);
      fmt::print(stderr, "signed by  {}\n", signature.key);
      print_reply(signature.signature, true);
      return kExitOk;
    }
  }
  common.format == Format::JSON ? print_json(document) : print_request(stdout, action);
  return kExitOk;
}

Result<int> list_operators(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, aspen_operator_list, client.options(aspen_admin_options_init)));
  const aspen_operators_t& operators = *aspen_op_operators(op.get());
  const std::vector<std::string> keys = texts(operators.keys, operators.keys_count);
  if (common.format == Format::JSON) {
    print_json({{"required", operators.required}, {"keys", keys}});
  } else if (keys.empty()) {
    fmt::print("forced actions need no signatures\n");
  } else {
    fmt::print("forced actions need the signatures of {} of:\n{}\n", operators.required,
               fmt::join(keys, "\n"));
  }
  return kExitOk;
}

Result<int> list_audit(const Common& common) {
  constexpr size_t kShortKey = 17;  // "operator-" or "ticket-", and enough to tell keys apart
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_audit_list, client.options(aspen_admin_options_init)));
  Json rows = Json::array();
  for (const aspen_audit_entry_t* entry : records(aspen_op_audit_entry_list, op)) {
    std::vector<std::string> signers = texts(entry->signers, entry->signers_count);
    std::string by = entry->by;
    std::string ticket = entry->ticket;
    if (common.format != Format::JSON) {
      by = by.substr(0, 8);
      ticket = ticket.substr(0, kShortKey);
      for (std::string& signer : signers) signer = signer.substr(0, kShortKey);
    }
    rows.push_back({{"revision", entry->revision},
                    {"time", utc_time(entry->time_unix_ms)},
                    {"by", by},
                    {"ticket", ticket},
                    {"action", entry->action},
                    {"target", entry->target},
                    {"signers", signers},
                    {"detail", entry->detail}});
  }
  print_rows(common.format, "entries", rows,
             {"time", "by", "ticket", "action", "target", "signers", "detail"});
  mention_named_stores(common, client);
  return kExitOk;
}

CLI::App* add_forced(Program& program, CLI::App* parent, const std::shared_ptr<ForceArguments>& given,
                     const char* name, const char* action, const char* description, const std::string& help) {
  CLI::App* command = program.command(parent, name, description, help, [&program, action, given] {
    return force_action(program.common(), action, *given);
  });
  command->add_flag("--dry-run", given->dry_run, "only show what it would affect");
  CLI::Option* request =
      command->add_flag("--request", given->request, "only print a request for operators to sign");
  Program::add_time(command, "--expires", given->lifetime_ns, "how long the request lasts: 1h; at most 7d");
  command->get_option("--expires")->needs(request);
  program.add_network(command);
  return command;
}

void add_request_file(CLI::App* command, ForceArguments& given) {
  command->add_option("REQUEST", given.request_file, "the file that --request made")
      ->option_text(" ")
      ->required();
}

void add_force_group(Program& program, const std::shared_ptr<ForceArguments>& given) {
  CLI::App* group = program.group("force", "force an action on daemons or placement", kForceHelp);
  const auto add = [&](const char* name, const char* description, bool of_daemon) {
    CLI::App* command =
        add_forced(program, group, given, name, name, description,
                   fmt::format("Examples:\n  aspen force {}{} --dry-run", name, of_daemon ? " visits" : ""));
    if (of_daemon)
      command->add_option("DAEMON", given->daemon, "the daemon's name")->option_text(" ")->required();
    return command;
  };
  add("evict", "restart a daemon on another host", true)
      ->add_option("--to", given->to, "the new host's id or a unique prefix; default: the best host")
      ->option_text("NODE");
  add("restart", "restart a daemon from its checkpoint and log", true);
  add("quarantine", "restart a stuck daemon without the event that hangs", true);
  add("cutover", "make the target of a migration take over now", true);
  add("abort", "abort a daemon's migration", true);
  for (CLI::App* parent : {group, program.root()->get_subcommand("daemon")}) {
    add_forced(program, parent, given, "accept", "accept",
               "let a diverged daemon go on with the new code's state", kAcceptHelp)
        ->add_option("DAEMON", given->daemon, "the daemon's name")
        ->option_text(" ")
        ->required();
  }
  Program::add_time(add("freeze", "keep all daemons on their hosts, and spawn none", false), "--for",
                    given->duration_ns, "how long: 10m; at most 1d");
  add("thaw", "end a freeze", false);

  CLI::App* submit = program.command(group, "submit", "carry out a signed request",
                                     "Examples:\n  aspen force submit evict.request alice.sig bob.sig",
                                     [&program, given] { return submit_request(program.common(), *given); });
  add_request_file(submit, *given);
  submit->add_option("SIGNATURE", given->words, "files that `aspen operator sign` made")->option_text("...");
  submit->add_flag("--dry-run", given->dry_run, "only check the signatures and show what it would affect");
  program.add_network(submit);
}

void add_operator_group(Program& program, const std::shared_ptr<ForceArguments>& given) {
  const Common& common = program.common();
  CLI::App* group = program.group("operator", "manage the keys that sign forced actions", kOperatorHelp);
  CLI::App* keygen = program.command(group, "keygen", "make a secret key file and print the public key",
                                     "Examples:\n  aspen operator keygen alice.key > alice.pub",
                                     [&common, given] { return make_operator_key(common, given->key_file); });
  CLI::App* inspect = program.command(group, "inspect", "show what a request would allow",
                                      "Examples:\n  aspen operator inspect evict.request",
                                      [&common, given] { return review_request(common, *given, false); });
  CLI::App* sign = program.command(group, "sign", "sign a request",
                                   "Examples:\n  aspen operator sign alice.key evict.request > alice.sig",
                                   [&common, given] { return review_request(common, *given, true); });
  for (CLI::App* command : {keygen, sign})
    command->add_option("KEY_FILE", given->key_file, "the secret key's file")->option_text(" ")->required();
  for (CLI::App* command : {inspect, sign}) add_request_file(command, *given);
  for (CLI::App* command : {keygen, inspect, sign}) program.add_output(command);

  CLI::App* require = add_forced(program, group, given, "require", "operators",
                                 "require signatures for forced actions", kRequireHelp);
  require->add_option("COUNT", given->required, "how many must sign; 0: none")
      ->transform(Program::whole_number())
      ->option_text(" ")
      ->required();
  require->add_option("KEY", given->words, "a public key or @FILE; at most 16")->option_text("...");
  program.add_network(program.command(group, "list", "list the operators' public keys",
                                      "Examples:\n  aspen operator list -o json",
                                      [&common] { return list_operators(common); }));
}

}  // namespace

void add_force(Program& program) {
  const auto given = std::make_shared<ForceArguments>();
  add_force_group(program, given);
  add_operator_group(program, given);
  program.add_network(program.command(program.root(), "audit",
                                      "list the administrative actions, oldest first",
                                      "Examples:\n  aspen audit | tail\n  aspen audit -o json | jq "
                                      "'.entries[] | select(.action == \"evict\")'",
                                      [&program] { return list_audit(program.common()); }));
}

}  // namespace aspen::tools
