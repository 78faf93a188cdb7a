#include "layers/secrets/command.hpp"

#include <fcntl.h>
#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <filesystem>
#include <iostream>

#include "layers/secrets/crypto.hpp"

namespace secrets {
namespace {

constexpr const char* kExamples = R"(Examples:
  aspen secret init prod --key-file keeper.key > recovery.key
  aspen secret serve prod --key-file keeper.key
  aspen secret put prod/db/password
  aspen secret exec --env PGPASSWORD=prod/db/password -- psql)";

// Reads the rest of a paste, which the shell would otherwise run. True if it has more than line ends.
bool drain_paste(termios settings) {
  constexpr int kPauseMs = 300;
  settings.c_lflag &= ~tcflag_t{ICANON};  // the last line may have no end
  settings.c_cc[VMIN] = 1;
  tcsetattr(STDIN_FILENO, TCSANOW, &settings);
  bool more = false;
  pollfd input{STDIN_FILENO, POLLIN, 0};
  for (cc_t c = 0; poll(&input, 1, kPauseMs) > 0 && read(STDIN_FILENO, &c, 1) == 1;)
    more |= c != '\n' && c != '\r' && c != '\0' && c != settings.c_cc[VEOF];
  return more;
}

// One line from the terminal, without its echo.
string ask_for_value() {
  static termios before;
  tcgetattr(STDIN_FILENO, &before);
  termios quiet = before;
  quiet.c_lflag = (quiet.c_lflag & ~tcflag_t{ECHO}) | ECHONL;
  const auto handler = std::signal(SIGINT, [](int) {
    tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
    _exit(128 + SIGINT);
  });
  tcsetattr(STDIN_FILENO, TCSAFLUSH, &quiet);
  std::cerr << "value (one line, not shown): ";
  string line;
  char last = 0;
  while (read(STDIN_FILENO, &last, 1) == 1 && last != '\n') line += last;
  const bool entered = last == '\n' || !line.empty(), more = drain_paste(quiet);
  tcsetattr(STDIN_FILENO, TCSAFLUSH, &before);
  std::signal(SIGINT, handler);
  if (!entered) throw aspen::UsageError("no value was entered");
  if (more || line.size() >= 4095 || line.starts_with("-----BEGIN"))
    throw aspen::UsageError("give a long value, or one of several lines, as @FILE or through a pipe");
  return line;
}

}  // namespace

int run_command(aspen::PluginCommand& command) {
  start_crypto();
  Shell shell(command);
  add_vault_commands(shell);
  add_secret_commands(shell);
  add_transit_commands(shell);
  add_pki_commands(shell);
  add_age_commands(shell);
  try {
    return shell.cli.run();
  } catch (const aspen::UsageError& error) {
    const string verb = command.arguments.empty() ? "" : command.arguments[0];
    const bool takes_value =
        verb == "put" || verb == "encrypt" || verb == "sign" || verb == "hmac" || verb == "verify";
    if (!takes_value || !string_view(error.what()).starts_with("unexpected argument")) throw;
    throw aspen::UsageError(
        "an argument is unexpected, and not shown because it may be secret; pipe the value in");
  }
}

Shell::Shell(aspen::PluginCommand& run)
    : command(run), cli(run, "keep secrets, encrypt, sign and issue certificates", kExamples) {}

Shell::Command Shell::add(Command parent, const string& name, const string& summary, const string& argument,
                          std::function<void()> action) {
  Command added = parent.command(name, summary, [this, action = std::move(action)] {
    collect_options();
    action();
    return status;
  });
  if (!argument.empty())
    added.argument(argument, path, argument == "VAULT" ? "the vault" : "the vault, and a name in it");
  return argument == "VAULT" ? added
                             : added.option("--fingerprint", "HEX", fingerprint,
                                            "refuse a vault that does not have this fingerprint");
}

Shell::Command Shell::add_listing(Command parent, const string& method, const string& summary) {
  return add(parent, "list", summary, "VAULT[/PREFIX]", [this, method] {
    const aspen::Strings all = names(method, path);
    if (cli.json()) return layers::print_json({{"names", all}});
    for (const string& name : all) write_output(split_path(path).first + '/' + name + '\n');
  });
}

void Shell::collect_options() {
  for (const auto& [member, given] : texts_) {
    if (!given.empty()) options[member] = given;
  }
  for (const auto& [member, given] : lists_) {
    if (!given.empty()) options[member] = given;
  }
  for (const auto& [member, given] : flags_) {
    if (given) options[member] = true;
  }
  for (const auto& [member, given] : durations_) {
    if (given != kUnset) options[member] = given / 1s;
  }
  for (const auto& [member, given] : numbers_) {
    if (given != UINT64_MAX) options[member] = given;
  }
}

string Shell::prefix() const {
  const auto given = command.settings.find("prefix");
  return given == command.settings.end() ? kDefaultPrefix : given->second;
}

string Shell::vault() const {
  return checked_word(path.ends_with('/') ? path.substr(0, path.size() - 1) : path, "a vault");
}

Json Shell::call(const string& method, const Json& request) {
  string text;
  try {
    text = request.dump();
  } catch (const Json::exception&) {
    throw aspen::UsageError("an argument or a file is not UTF-8");
  }
  if (!node_) node_ = command.load();
  const auto reply =
      node_->plugin_call("secrets." + method, text, true, {.timeout = command.timeout}).result();
  // Every error of a method says "maybe applied", but these are refusals.
  for (const Code refusal :
       {Code::kInvalidArgument, Code::kBadRequest, Code::kLimitExceeded, Code::kNotFound,
        Code::kAlreadyExists, Code::kPermissionDenied, Code::kFenced, Code::kWrongKind, Code::kCorrupt}) {
    if (!reply && reply.error().code == refusal) fail(refusal, reply.error().what());
  }
  return reply->data.empty() ? Json::object() : Json::parse(reply->data);
}

Json Shell::call_on(const string& method, Json request, const string* other_path) {
  const auto [in_vault, name] = split_path(other_path != nullptr ? *other_path : path);
  request.update(Json{{"vault", checked_word(in_vault, "a vault")},
                      {"name", checked_name(name)},
                      {"fingerprint", fingerprint}});
  request.update(options);
  return call(method, request);
}

aspen::Strings Shell::names(const string& method, const string& vault_and_prefix) {
  const auto [in_vault, start] = split_path(vault_and_prefix);
  Json request{{"vault", in_vault}, {"prefix", start}, {"fingerprint", fingerprint}};
  for (aspen::Strings all;; request["after"] = all.back()) {
    const Json page = call(method, request);
    for (const Json& name : page.at("names")) all.push_back(name);
    if (!page.at("more").get<bool>()) return all;
  }
}

void Shell::print(const Json& reply, const string& line) const {
  if (cli.json()) return write_output(layers::json_text(reply) + '\n');
  if (!line.empty()) write_output(line.ends_with('\n') ? line : line + '\n');
}

void Shell::print_members(const Json& reply) const {
  if (cli.json()) return print(reply);
  for (const auto& member : reply.items()) {
    const Json& each = member.value();
    string shown = each.is_string() ? each.get<string>() : each.is_array() ? "" : each.dump();
    for (const Json& item : each.is_array() ? each : Json::array())
      shown += (shown.empty() ? "" : ", ") + item.get<string>();
    if (member.key() == "created" || member.key() == "expires") shown = utc_text(each);
    if (shown.find('\n') == string::npos) write_output(member.key() + ": " + layers::display(shown) + '\n');
  }
}

void Shell::print_bytes(const Json& reply, const string& member) const {
  if (cli.json()) return print(reply);
  const string bytes = stored_bytes(reply.at(member));
  if (isatty(STDOUT_FILENO) == 0) return write_output(bytes);
  for (size_t start = 0; start < bytes.size();) {
    const size_t end = std::min(bytes.find('\n', start), bytes.size());
    write_output(layers::display(bytes.substr(start, end - start)) + '\n');
    start = end + 1;
  }
}

string Shell::input() const {
  if (value == "-" && isatty(STDIN_FILENO) != 0) return layers::to_base64(ask_for_value());
  // The usual error would quote a secret that starts with @.
  if (value.starts_with('@') && access(value.c_str() + 1, R_OK) != 0)
    throw aspen::UsageError(string("cannot read the file after @: ") + std::strerror(errno) +
                            "; pipe in a value that starts with @");
  return layers::to_base64(layers::read_value(value, kValueBytesMax));
}

PrivateFile::PrivateFile(string path)
    : path_(std::move(path)), file_(::open(path_.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) {
  if (!file_) {
    throw aspen::UsageError("cannot create `" + path_ + "`: " + std::strerror(errno) +
                            (errno == EEXIST ? "; a key is never overwritten" : ""));
  }
}

PrivateFile::~PrivateFile() {
  if (file_) unlink(path_.c_str());
}

void PrivateFile::write(const string& text) {
  const layers::Fd folder(
      ::open(std::filesystem::absolute(path_).parent_path().c_str(), O_RDONLY | O_CLOEXEC));
  if (!layers::write_all(file_.get(), text) || fsync(file_.get()) != 0 ||
      (folder && fsync(folder.get()) != 0))
    fail(Code::kIo, "the key was made, but cannot be written to `" + path_ + "`: " + std::strerror(errno));
  file_.close();
}

string read_text(const string& path) {
  return layers::decode_text_file(path == "-" ? layers::read_value(path, kValueBytesMax)
                                              : layers::read_file(path, kValueBytesMax));
}

void write_output(string_view bytes) {
  if (!layers::write_all(STDOUT_FILENO, bytes))
    fail(Code::kIo, string("cannot write the output: ") + std::strerror(errno));
}

string utc_text(int64_t seconds) {
  const time_t time = seconds;
  tm parts{};
  char text[32] = "";
  strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&time, &parts));
  return text;
}

}  // namespace secrets
