// The subcommands for versioned secrets, and `exec`.
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <iostream>

#include "layers/secrets/bech32.hpp"
#include "layers/secrets/command.hpp"
#include "layers/secrets/crypto.hpp"

namespace secrets {
namespace {

// Linux refuses a longer NAME=VALUE.
constexpr size_t kVariableBytesMax = (size_t{128} << 10U) - 1;

using Variables = std::map<string, string>;

void add_variable(Shell& shell, Variables& variables, const string& variable, const string& path) {
  const string value = stored_bytes(shell.call_on("get", Json::object(), &path).at("value"));
  if (value.find('\0') != string::npos || variable.size() + 1 + value.size() > kVariableBytesMax)
    fail(Code::kInvalidArgument,
         path + " does not fit a variable: it has a NUL byte, or is 128 KiB or longer");
  if (!variables.emplace(variable, value).second)
    throw aspen::UsageError("two secrets would both set " + variable);
}

void add_folder(Shell& shell, Variables& variables, const string& given) {
  const string folder = given.ends_with('/') ? given : given + '/';
  const auto [vault, prefix] = split_path(folder);
  const size_t before = variables.size();
  for (const string& name : shell.names("list", folder)) {
    string variable = upper_case(name.substr(prefix.size()));
    std::ranges::replace_if(
        variable, [](char c) { return (c < 'A' || c > 'Z') && (c < '0' || c > '9'); }, '_');
    // Whoever may write the secrets must not choose the program's libraries or search path.
    if (std::getenv(variable.c_str()) != nullptr || variable.starts_with("LD_"))
      throw aspen::UsageError("--from does not set " + variable +
                              ", which is set or belongs to the loader; use --env");
    try {
      add_variable(shell, variables, variable, vault + '/' + name);
    } catch (const aspen::Error& error) {
      if (error.code != Code::kNotFound) throw;  // a deleted secret is still listed
    }
  }
  if (variables.size() == before) fail(Code::kNotFound, "there is no secret under " + folder);
}

void run_program(Shell& shell) {
  const auto single = shell.take<aspen::Strings>("env"), folders = shell.take<aspen::Strings>("from");
  auto arguments = shell.take<aspen::Strings>("command");
  if (arguments.empty()) throw aspen::UsageError("name a command after --");
  if (single.empty() && folders.empty()) throw aspen::UsageError("choose secrets with --env or --from");
  Variables variables;
  for (const string& each : single) {
    const size_t equals = each.find('=');
    if (equals == 0 || equals == string::npos) throw aspen::UsageError("--env takes VARIABLE=VAULT/NAME");
    add_variable(shell, variables, each.substr(0, equals), each.substr(equals + 1));
  }
  for (const string& folder : folders) add_folder(shell, variables, folder);
  static_cast<void>(shell.command.connect().close().result());

  aspen::Strings environment;
  for (char** each = environ; *each != nullptr; ++each) {
    if (!variables.contains(string(*each, std::strcspn(*each, "=")))) environment.emplace_back(*each);
  }
  for (const auto& [variable, value] : variables) environment.push_back(variable + '=' + value);
  const auto pointers = [](aspen::Strings& texts) {
    std::vector<char*> list(texts.size() + 1);
    std::ranges::transform(texts, list.begin(), [](string& text) { return text.data(); });
    return list;
  };
  sigset_t none;
  sigemptyset(&none);
  pthread_sigmask(SIG_SETMASK, &none, nullptr);
  for (const int ignored : {SIGPIPE, SIGXFSZ}) std::signal(ignored, SIG_DFL);
  execvpe(arguments[0].c_str(), pointers(arguments).data(), pointers(environment).data());
  const int reason = errno;
  std::cerr << "aspen: cannot run `" << layers::display(arguments[0]) << "`: " << std::strerror(reason)
            << '\n';
  shell.status = reason == ENOENT ? 127 : 126;
}

void change_versions(Shell& shell, const string& method) {
  Json versions = Json::array();
  for (const string& each : shell.take<aspen::Strings>("versions"))
    versions.push_back(layers::parse_count(each));
  shell.print(shell.call_on(method, {{"versions", versions}}));
}

void show_versions(Shell& shell) {
  const Json reply = shell.call_on("metadata");
  if (shell.cli.json()) return shell.print(reply);
  std::vector<aspen::Strings> rows;
  for (const Json& each : reply.at("versions"))
    rows.push_back({each.at("version").dump(), utc_text(each.at("created")), each.at("state")});
  layers::print_table({"VERSION", "CREATED", "STATE"}, rows);
}

}  // namespace

void add_secret_commands(Shell& shell) {
  const Shell::Command root = shell.cli.root();
  const auto put = [&] {
    const Json reply = shell.call_on("put", {{"value", shell.input()}});
    shell.print(reply, reply.at("version").dump());
  };
  shell.add(root, "put", "write a new version of a secret, and print its number", "VAULT/NAME", put)
      .optional("VALUE", shell.value,
                "@FILE, or by default standard input; other users can see a value given here")
      .count("--cas", shell.number("cas"),
             "only if this is the current version; 0: only if it does not exist")
      .option("--id", "ID", shell.text("id"), "only if the secret was not removed since it had this id");
  shell
      .add(root, "get", "print a secret", "VAULT/NAME",
           [&] { shell.print_bytes(shell.call_on("get"), "value"); })
      .count("--version", shell.number("version"), "instead of the latest");
  shell.add_listing(root, "list", "list the secrets that the ticket may read");
  shell.add(root, "versions", "list the versions of a secret", "VAULT/NAME", [&] { show_versions(shell); });
  for (const auto& [method, summary] : {std::pair("delete", "hide versions, by default the latest"),
                                        {"undelete", "restore deleted versions, by default the latest"},
                                        {"destroy", "erase versions for good"}}) {
    shell
        .add(root, method, summary, "VAULT/NAME",
             [&shell, method = method] { change_versions(shell, method); })
        .rest("VERSION", shell.list("versions"), "their numbers");
  }
  shell.add(root, "remove", "erase a secret with all its versions", "VAULT/NAME",
            [&] { shell.print(shell.call_on("remove")); });
  shell.add(root, "exec", "run a command with secrets in its environment", "", [&] { run_program(shell); })
      .option("--env", "VARIABLE=VAULT/NAME", shell.list("env"), "set one variable")
      .option("--from", "VAULT/FOLDER", shell.list("from"),
              "set one for each secret; db/user becomes DB_USER")
      .rest("COMMAND", shell.list("command"), "after --");
}

}  // namespace secrets
