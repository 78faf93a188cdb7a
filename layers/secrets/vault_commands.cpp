// The subcommands that make, serve and administer a vault.
#include <sys/prctl.h>
#include <unistd.h>

#include <iostream>

#include "layers/secrets/command.hpp"
#include "layers/secrets/operation.hpp"

namespace secrets {
namespace {

struct TicketOption {
  const char* name;
  std::vector<Right> rights;
  const char* help;
};

std::vector<TicketOption> ticket_options() {
  return {{"read", {kReadSecret}, "read and list these secrets"},
          {"write", {kWriteSecret}, "put, delete and destroy these secrets"},
          {"encrypt", {kEncrypt}, "encrypt, rewrap and make data keys with these keys"},
          {"decrypt", {kDecrypt}, "decrypt with these keys"},
          {"sign", {kSign}, "sign and compute HMACs with these keys"},
          {"verify", {kVerify}, "verify with these keys"},
          {"manage-keys", {kReadKey, kManageKey}, "create, rotate and remove these keys"},
          {"issue", {kIssue}, "get certificates under these roles"},
          {"read-ca", {kReadCa}, "read the certificates and CRLs of these CAs"},
          {"manage-ca", {kReadCa, kManageCa}, "create and remove these CAs, and revoke their certificates"},
          {"manage-roles", {kReadRole, kManageRole}, "put and remove these roles"}};
}

void make_ticket(Shell& shell) {
  const Place place(layers::store_of_command(), shell.prefix(), shell.vault());
  aspen::Strings allow;
  for (const TicketOption& option : ticket_options()) {
    for (const string& names : shell.take<aspen::Strings>(option.name)) {
      for (const Right right : option.rights) allow.push_back(right.text(place, names));
    }
  }
  if (!allow.empty())
    allow.insert(allow.end(), {"call:" + place.service(), place.in_store("kv-read:" + place.vault_key())});
  if (shell.take<bool>("keeper")) {
    allow.insert(allow.end(), {"serve:" + place.service(), place.in_store("kv-read:" + place.root),
                               place.in_store("kv-write:" + place.root), "log-write:" + place.log()});
  }
  if (allow.empty()) throw aspen::UsageError("give the ticket a right, such as --read db/");
  allow.push_back(place.in_store("kv-read:" + shell.prefix() + ".plugin"));
  for (const string& other : shell.take<aspen::Strings>("allow")) allow.push_back(other);
  const aspen::TicketOptions options{
      .timeout = shell.command.timeout, .valid = shell.take<int64_t>("valid") * 1s, .allow = allow};
  if (shell.seconds("valid") > 0s && shell.seconds("valid") < 1s)
    throw aspen::UsageError("--valid: at least 1s");
  const string ticket = shell.command.connect().ticket_new(options).get();
  shell.print({{"ticket", ticket}, {"allow", allow}}, ticket);
}

Json with_key(Shell& shell) {
  const auto path = shell.take<string>("key_file");
  // The usual error would quote it.
  if (path.starts_with("ASPEN-SECRET-KEY-"))
    throw aspen::UsageError("--key-file takes a file, or - for standard input");
  Json request{{"vault", shell.vault()}, {"key", HolderKey::parse(read_text(path)).text()}};
  request.update(shell.options);
  return request;
}

string key_file_text(const Shell& shell, const string& holder, const Json& key) {
  return "# The key of the holder `" + holder + "` of the aspen vault `" + shell.vault() + "`\n" +
         key.get<string>() + '\n';
}

void create_vault(Shell& shell) {
  const auto path = shell.take<string>("key_file");
  PrivateFile file(path);
  Json reply = shell.call("init", {{"vault", shell.vault()}});
  try {
    file.write(key_file_text(shell, "keeper", reply["key"]));
    reply.erase("key");
    if (isatty(STDOUT_FILENO) != 0) std::cerr << "This recovery key is shown only once. Keep it offline.\n";
    shell.print(reply, reply["recovery_key"]);
  } catch (const aspen::Error& error) {
    const string cause = error.what();
    try {
      shell.call("drop", {{"vault", shell.vault()}});
    } catch (const aspen::Error&) {
      fail(Code::kIo, cause + "; nobody has the new vault's recovery key, so run `aspen secret drop`");
    }
    unlink(path.c_str());
    fail(Code::kIo, cause + "; the new vault was dropped, because nobody has its recovery key");
  }
}

void serve_vault(Shell& shell) {
  prctl(PR_SET_DUMPABLE, 0);  // no core file and no debugger of the same user gets the keys
  const Json request = with_key(shell);
  const aspen::Interrupt interrupt;
  shell.call("serve", request);
  const aspen::Node node = shell.command.connect();
  shell.print({{"vault", shell.vault()}, {"node_id", node.id()}}, "serving the vault " + shell.vault());
  while (!interrupt.cancelled()) {
    const auto failure =
        node.plugin_call("secrets.wait", Json{{"vault", shell.vault()}}.dump(), true, {.timeout = 1h});
    const std::stop_callback cancel(interrupt.stop_token(), [&] { failure.cancel(); });
    const auto result = failure.result();
    if (!result && !interrupt.cancelled() && result.error().code != Code::kDeadlineExceeded)
      throw result.error();
  }
}

void create_holder(Shell& shell) {
  PrivateFile file(shell.take<string>("new_key_file"));
  Json reply = shell.call("holder_add", with_key(shell));
  file.write(key_file_text(shell, shell.text("name"), reply["key"]));
  reply.erase("key");
  shell.print(reply);
}

}  // namespace

void add_vault_commands(Shell& shell) {
  const Shell::Command root = shell.cli.root();
  const auto add_with_key = [&](const Shell::Command& parent, const string& name, const string& summary,
                                std::function<void()> action) {
    return shell.add(parent, name, summary, "VAULT", std::move(action))
        .option("--key-file", "FILE", shell.text("key_file"), "the key of a holder; - is standard input")
        .required();
  };
  shell.add(root, "init", "create a vault, and print its recovery key", "VAULT", [&] { create_vault(shell); })
      .option("--key-file", "FILE", shell.text("key_file"), "a new file, for the keepers' key")
      .required();
  add_with_key(root, "serve", "run a keeper", [&] { serve_vault(shell); });
  shell.add(root, "info", "show a vault's fingerprint and holders", "VAULT",
            [&] { shell.print_members(shell.call("info", {{"vault", shell.vault()}})); });
  shell.cli.command("vaults", "list the vaults", [&] {
    const Json reply = shell.call("vaults", Json::object());
    string lines;
    for (const Json& name : reply["vaults"]) lines += name.get<string>() + '\n';
    shell.print(reply, lines);
    return 0;
  });

  const Shell::Command holder = shell.cli.command("holder", "add and remove the keys that open a vault");
  add_with_key(holder, "add", "make another key", [&] { create_holder(shell); })
      .argument("HOLDER", shell.text("name"), "a name for the key")
      .option("--new-key-file", "FILE", shell.text("new_key_file"), "a new file, for that key")
      .required();
  add_with_key(holder, "remove", "remove a key and rotate, so that it opens nothing written afterwards", [&] {
    shell.print_members(shell.call("holder_remove", with_key(shell)));
  }).argument("HOLDER", shell.text("name"), "the key's name");
  add_with_key(root, "rotate", "encrypt what is written from now on with a new root key",
               [&] { shell.print_members(shell.call("rotate", with_key(shell))); });
  shell
      .add(root, "drop", "delete a vault with everything in it, except its access log", "VAULT",
           [&] { shell.print(shell.call("drop", {{"vault", shell.vault()}})); })
      .flag("--yes", shell.flag("yes"), "confirm it")
      .required();

  Shell::Command ticket =
      shell.add(root, "ticket", "make a ticket with rights on names", "VAULT", [&] { make_ticket(shell); });
  for (const TicketOption& option : ticket_options())
    ticket.option(string("--") + option.name, "PREFIX", shell.list(option.name), option.help);
  ticket.flag("--keeper", shell.flag("keeper"), "run a keeper")
      .option("--allow", "PERMISSION", shell.list("allow"),
              "a further permission, as for `aspen ticket create`")
      .duration("--valid", shell.seconds("valid"), "how long it lasts");
}

}  // namespace secrets
