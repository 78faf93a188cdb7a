// The plug-in, and the command `aspen ui`.
#include <iostream>

#include "layers/console/gateway.hpp"
#include "layers/support/basics.hpp"
#include "layers/support/cli.hpp"
#include "layers/support/process.hpp"
#include "layers/support/text.hpp"

namespace console {
namespace {

constexpr const char* kListenDefault = "127.0.0.1:7780";
constexpr const char* kExamples =
    R"(Prints one URL, with its token, and runs until Ctrl-C. Whoever has the token has this ticket's rights.

Examples:
  aspen ui --open                          open the console in a browser
  aspen ui --read-only                     refuse every change
  aspen ui --key ~/.ssh/id_ed25519.pub     sign reviews with a key of ssh-agent
  curl -H "Authorization: Bearer $TOKEN" http://127.0.0.1:7780/api/v1/routes)";

struct Arguments {
  Settings settings;
  std::string listen, token_file;
  bool open = false;
};

std::string token_in(const std::string& path) {
  std::string token = layers::decode_text_file(layers::read_file(path, 4096));
  token.erase(token.find_last_not_of(" \t\r\n") + 1).erase(0, token.find_first_not_of(" \t\r\n"));
  const auto fits = [](unsigned char letter) {
    return std::isalnum(letter) || letter == '-' || letter == '_';
  };
  if (token.size() < 32 || token.size() > 128 || !std::ranges::all_of(token, fits)) {
    throw aspen::UsageError(
        path + " must hold 32 to 128 letters, digits, - or _; make one with `openssl rand -hex 24`");
  }
  return token;
}

void check_names(const Settings& settings) {
  for (const std::string& origin : settings.origins) {
    const size_t start = origin.starts_with("https://")  ? 8
                         : origin.starts_with("http://") ? 7
                                                         : origin.size();
    if (start == origin.size() || origin.find_first_of("/* \r\n", start) != origin.npos)
      throw aspen::UsageError("--allow-origin is `" + origin +
                              "`; it must be such as https://app.example.com");
  }
  for (const std::string& host : settings.hosts) {
    if (host.empty() || host.find_first_of(host.starts_with('[') ? "/* " : "/* :") != host.npos)
      throw aspen::UsageError("--allow-host is `" + host + "`; it must be a name without a port");
  }
}

std::unique_ptr<layers::HttpServer> bound_server(const std::string& listen) {
  try {
    return std::make_unique<layers::HttpServer>(listen.empty() ? kListenDefault : listen);
  } catch (const aspen::Error& error) {
    if (!listen.empty() || error.code != aspen::Code::kInUse) throw;
    return std::make_unique<layers::HttpServer>("127.0.0.1:0");
  }
}

// Without a desktop, the printed URL has to do.
void open_browser(const std::string& url) {
  const char* chosen = std::getenv("BROWSER");
  const bool has_desktop = std::getenv("DISPLAY") != nullptr || std::getenv("WAYLAND_DISPLAY") != nullptr;
  if (chosen == nullptr && !has_desktop) return;
  try {
    // In a session of its own, so that Ctrl-C does not close the browser.
    layers::Process({.arguments = {"setsid", "--fork", chosen != nullptr ? chosen : "xdg-open", url},
                     .environment = {{"ASPEN_TICKET", std::nullopt}},
                     .input = layers::kNull,
                     .output = layers::kNull,
                     .errors = layers::kNull})
        .wait();
  } catch (const aspen::Error& error) {
    std::cerr << "aspen: cannot open a browser: " << error.what() << std::endl;
  }
}

int serve(const aspen::PluginCommand& command, Arguments arguments, bool json) {
  Settings& settings = arguments.settings;
  check_names(settings);
  settings.token = arguments.token_file.empty() ? layers::random_hex(24) : token_in(arguments.token_file);
  if (!settings.key.empty()) layers::read_file(settings.key, 1 << 16);
  const std::unique_ptr<layers::HttpServer> server = bound_server(arguments.listen);
  settings.listen_host =
      arguments.listen.empty() ? "localhost" : arguments.listen.substr(0, arguments.listen.rfind(':'));

  const aspen::Node node = command.connect();
  settings.store = node.store_name();
  for (const auto& [name, value] : command.settings) {
    const size_t dot = name.find('.');
    if (dot == name.npos)
      throw aspen::UsageError("--setting must name a layer's setting, such as forge.prefix=git/");
    settings.layers[name.substr(0, dot)][name.substr(dot + 1)] = value;
  }
  Clients clients(node.store(""), layers::parse_json(node.status().get())["network_id"]);
  const aspen::Interrupt interrupt;
  std::stop_source stop;
  Gateway gateway(settings, clients, stop.get_token());
  server->start(gateway);
  // Handlers use the gateway and the clients, so they end first.
  const std::shared_ptr<void> stopping(nullptr, [&](void*) { stop.request_stop(), server->stop(); });

  const std::string origin = "http://" + server->authority(), url = origin + "/?token=" + settings.token;
  if (!server->loopback())
    std::cerr << "aspen: the console has no TLS; use a private network, or a proxy that adds it" << std::endl;
  if (json) {
    layers::print_json({{"event", "console"},
                        {"url", url},
                        {"api", origin + "/api/v1"},
                        {"token", settings.token},
                        {"store", settings.store}});
  } else {
    std::cout << url << std::endl;
  }
  if (arguments.open) open_browser(origin + gateway.launch_path());
  while (!interrupt.wait_cancelled(10s)) clients.close_idle();
  return 0;
}

int ui(aspen::PluginCommand& command) {
  layers::Cli cli(command, "serve the web console and its JSON API", kExamples);
  Arguments arguments;
  Settings& settings = arguments.settings;
  if (const char* user = std::getenv("USER")) settings.author = user;
  cli.root()
      .option("--listen", "HOST:PORT", arguments.listen,
              "default: 127.0.0.1:7780, or a free port if that is taken")
      .flag("--open", arguments.open, "open the page in a browser")
      .flag("--read-only", settings.read_only, "refuse actions, writes, calls and publishing")
      .option("--key", "FILE", settings.key, "the SSH key that signs reviews and comments in the forge")
      .option("--author", "NAME", settings.author, "the name on them; default: $USER")
      .option("--token-file", "FILE", arguments.token_file, "use this token instead of a new one")
      .option("--allow-host", "NAME", settings.hosts,
              "also answer under this name, such as a proxy's; repeatable")
      .option("--allow-origin", "ORIGIN", settings.origins, "let this site's pages use the API; repeatable")
      .action([&] { return serve(command, arguments, cli.json()); });
  return cli.run();
}

struct Console {};

}  // namespace
}  // namespace console

ASPEN_PLUGIN(aspen::Plugin<console::Console>("console", "1.0.0", "the web console; `aspen ui` serves it")
                 .command("ui", console::ui, "serve the web console and its JSON API"))
