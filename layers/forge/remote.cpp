// git-remote-aspen (gitremote-helpers(7)). It offers only `connect`, so git talks to it as to any server and
// does its own checks of fast-forwards and leases. A fetch is answered by stock git on a view. For a push
// this file speaks the server's side of gitprotocol-pack(5).
#include <unistd.h>

#include <iostream>

#include "layers/forge/commands.hpp"
#include "layers/support/store_names.hpp"

namespace forge {
namespace {

constexpr size_t kRefusalColumnsMax = 900;

// Standard input is never read ahead, because a child process takes it over.
string read_exactly(size_t size) {
  string bytes;
  while (bytes.size() < size) {
    const string more = read_some(STDIN_FILENO, size - bytes.size());
    if (more.empty()) break;
    bytes += more;
  }
  return bytes;
}

string read_helper_line() {
  string line;
  for (string byte; line.size() < 256 && !(byte = read_exactly(1)).empty() && byte != "\n";) line += byte;
  return line;
}

// Empty for a flush packet.
string read_packet() {
  const string head = read_exactly(4);
  const size_t size = is_hex(head, 4) ? std::stoul(head, nullptr, 16) : 1;
  if (size == 0) return "";
  string content = read_exactly(size > 4 ? size - 4 : 0);
  if (content.empty() || content.size() + 4 != size)
    throw Error(Code::kProtocol, "git's request was cut short");
  if (content.ends_with('\n')) content.pop_back();
  return content;
}

string packet(const string& line) {
  const size_t size = line.size() + 5;
  return layers::to_hex(string{static_cast<char>(size >> 8U), static_cast<char>(size)}) + line + "\n";
}

void send_to_git(const string& bytes) {
  if (!layers::write_all(STDOUT_FILENO, bytes)) throw Error(Code::kIo, "git has ended");
}

string advertisement(const Refs& refs) {
  string capabilities =
      '\0' + string("report-status delete-refs atomic ofs-delta push-options object-format=sha1");
  if (refs.empty()) return packet(kNoObject + (" capabilities^{}" + capabilities)) + "0000";
  string all;
  for (const auto& [name, id] : refs)
    all += packet(string(id).append(" ").append(name).append(std::exchange(capabilities, "")));
  return all + "0000";
}

Push read_push(Strings& options) {
  Push push;
  bool has_options = false;
  for (string line; !(line = read_packet()).empty();) {
    if (line.starts_with("shallow ")) continue;  // a pack that lacks history is refused
    if (const size_t end = line.find('\0'); end != string::npos) {
      const Strings capabilities = split(line.substr(end + 1), ' ');
      push.atomic = std::ranges::count(capabilities, "atomic") > 0;
      has_options = std::ranges::count(capabilities, "push-options") > 0;
      line.resize(end);
    }
    if (line.size() < 83) throw Error(Code::kProtocol, "git sent the unknown command " + in_quotes(line));
    push.updates.push_back({line.substr(82), line.substr(0, 40), line.substr(41, 40)});
    if (push.updates.back().new_id != kNoObject) push.pack = STDIN_FILENO;
  }
  for (string line; has_options && !(line = read_packet()).empty();) options.push_back(line);
  return push;
}

int serve_push(const Repository& repository) {
  const Snapshot snapshot = repository.read();
  send_to_git("\n" + advertisement(snapshot.refs));
  Strings options;
  Push push = read_push(options);
  if (push.updates.empty()) return 0;
  try {
    push.discard = std::erase(options, "discard") > 0;
    push.unchecked = std::erase(options, "unchecked") > 0;
    if (!options.empty())
      throw Error(Code::kInvalidArgument,
                  "the push options are discard and unchecked, not " + in_quotes(options[0]));
    submit(repository, snapshot, push);
  } catch (const Error& error) {
    for (Update& update : push.updates) update.refusal = explain(error);
  }
  // git reads the report only once it has written all of the pack.
  while (push.pack >= 0 && !read_some(push.pack, 64 << 10).empty()) continue;
  string report = packet("unpack ok");
  for (const Update& update : push.updates) {
    const string why = layers::display(layers::safe_message(update.refusal), kRefusalColumnsMax);
    report += packet(why.empty() ? "ok " + update.ref : "ng " + update.ref + " " + why);
  }
  send_to_git(report + "0000");
  return 0;
}

int serve_fetch(const View& view, const string& service) {
  layers::Spawn spawn = view.git.spawn({service, view.path()});
  spawn.environment["GIT_PROTOCOL"] = "version=2";
  spawn.input = STDIN_FILENO, spawn.output = STDOUT_FILENO, spawn.errors = STDERR_FILENO;
  send_to_git("\n");
  return layers::Process(spawn).wait();
}

// Only a repository without refs is being cloned. Where the refs of any other came from is not known.
void remember_store(const Git& git, const string& remote, const string& store) {
  const layers::Finished refs = git.attempt({"for-each-ref", "--count=1"});
  if (refs.status != 0 || !refs.output.empty() ||
      git.attempt({"config", "--local", "--get", "remote." + remote + ".url"}).status != 0)
    return;
  git.run({"config", "--local", store_setting(remote), store});
}

// A submodule with a relative URL is in its superproject's store, which git drops when it resolves the URL.
// git clones the submodule NAME from the superproject's top folder, into modules/NAME of its git directory.
std::optional<string> store_of_superproject(const Git& git) {
  const auto ask = [&git](const Strings& arguments) -> std::optional<string> {
    layers::Spawn spawn = git.spawn(arguments);
    spawn.environment["GIT_DIR"] = std::nullopt;
    const layers::Finished done = git.attempt(spawn);
    return done.status == 0 ? std::optional(first_line(done.output)) : std::nullopt;
  };
  if (!fs::exists(".gitmodules")) return std::nullopt;
  const Strings directory{"rev-parse", "--absolute-git-dir"};
  const string own = first_line(git.attempt(directory).output),
               modules = ask(directory).value_or("") + "/modules/";
  if (!own.starts_with(modules)) return std::nullopt;
  const string setting = "submodule." + own.substr(modules.size()) + ".url";
  if (!ask({"config", "--file", ".gitmodules", "--get", setting}).value_or("").starts_with('.'))
    return std::nullopt;
  const string branch = ask({"branch", "--show-current"}).value_or("");
  const string remote = ask({"config", "--get", "branch." + branch + ".remote"}).value_or("origin");
  const string named = split_url_store(ask({"remote", "get-url", "--", remote}).value_or("")).second;
  return named.empty() ? ask({"config", "--get", store_setting(remote)}) : named;
}

int serve(aspen::PluginCommand& command, const string& service) {
  const string &remote = command.arguments[0], &url = command.arguments[1];
  const Git git = Git::here();
  // For a URL on the command line, git gives that URL as the remote's name.
  const bool is_open = remote != url && split_url_store(url).second.empty();
  const std::optional<string> store = is_open ? remembered_store(git, remote) : std::nullopt;
  if (const string asked = layers::store_of_command(); store && !asked.empty() && asked != *store) {
    std::cerr << "aspen: ASPEN_STORE does not apply, because " << layers::display(store_setting(remote))
              << " names " << store_text(*store) << '\n';
  }
  const Repository repository =
      open_url(command, url, is_open && !store ? store_of_superproject(git) : store);
  if (service == "receive-pack") return serve_push(repository);
  const View view(repository);
  if (is_open && !store) remember_store(git, remote, repository.forge.node.store_name());
  return serve_fetch(view, service);
}

}  // namespace

string store_text(const string& store) {
  return store.empty() ? "the default store" : "the store " + in_quotes(store);
}

string url_of(const Repository& repository) {
  const Forge& forge = repository.forge;
  string query = forge.prefix == "forge/" ? "" : "?prefix=" + forge.prefix;
  if (const string store = forge.node.store_name(); !store.empty())
    query += (query.empty() ? "?store=" : "&store=") + store;
  return "aspen://" + repository.name + query;
}

std::pair<string, string> split_url_store(const string& url) {
  constexpr std::string_view kStore = "?store=";
  const size_t query = std::min(url.find(kStore), url.find("&store="));
  return {url.substr(0, query), query == string::npos ? "" : url.substr(query + kStore.size())};
}

Repository open_url(aspen::PluginCommand& command, const string& url,
                    const std::optional<string>& remembered) {
  constexpr std::string_view kScheme = "aspen://", kPrefix = "?prefix=";
  auto [name, store] = split_url_store(url.starts_with(kScheme) ? url.substr(kScheme.size()) : url);
  if (const size_t query = name.find(kPrefix); query != string::npos) {
    command.settings["prefix"] = name.substr(query + kPrefix.size());
    name.resize(query);
  }
  if (name.ends_with('/')) name.pop_back();
  if (const size_t slash = name.find('/'); slash != string::npos && name.starts_with("aspen1")) {
    setenv("ASPEN_TICKET", name.substr(0, slash).c_str(), 1);
    name.erase(0, slash + 1);
  }
  Repository exact(open_forge(command, store.empty() ? remembered : store), name);
  if (!url.starts_with(kScheme) || !name.ends_with(".git")) return exact;
  const aspen::Node& node = exact.forge.node;
  if (covers(own_prefixes(node, "kv-read"), exact.key("meta")) &&
      node.kv_get(exact.key("meta"), {.timeout = command.timeout}).get())
    return exact;
  return {exact.forge, name.substr(0, name.size() - 4)};
}

int remote_helper(aspen::PluginCommand& command) {
  if (command.arguments.size() != 2) {
    std::cout << "Usage: aspen git_remote REMOTE URL\n\ngit runs this, as git-remote-aspen, for URLs such as "
                 "aspen://NAME.\n"
                 "The ticket is in ASPEN_TICKET.\n";
    return command.arguments == Strings{"--help"} || command.arguments == Strings{"-h"} ? 0 : 2;
  }
  for (string line; !(line = read_helper_line()).empty();) {
    if (line == "capabilities") {
      send_to_git("connect\n\n");
    } else if (line == "connect git-receive-pack" || line == "connect git-upload-pack" ||
               line == "connect git-upload-archive") {
      return serve(command, line.substr(line.find('-') + 1));
    } else {
      throw Error(Code::kProtocol, "git sent the unknown command " + in_quotes(line));
    }
  }
  return 0;
}

}  // namespace forge
