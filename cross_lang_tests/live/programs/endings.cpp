// The C++ program of test_call_endings.py.
#include <aspen.hpp>
#include <iostream>
#include <nlohmann/json.hpp>
#include <sstream>
#include <thread>

namespace {

using Json = nlohmann::json;
using namespace std::chrono_literals;
constexpr aspen::Encoding kJson = aspen::Encoding::kJson;

void report(const std::string& line) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  std::cout << line << std::endl;
}

void wait_for_line() {
  std::string line;
  std::getline(std::cin, line);
}

void hang(const aspen::Node& node, const aspen::Call& call, aspen::Parts& parts) {
  const std::string& tag = call.headers.at("tag");
  std::optional<aspen::Subscription> quiet;
  if (!call.streams_request()) quiet = node.channel_subscribe("endings/quiet").get();
  report("started " + tag);
  try {
    quiet ? void(quiet->read()) : void(parts.read());
  } catch (const aspen::Error&) {
    report("ended " + tag + " error");
    throw;
  }
  report("ended " + tag + " complete");
}

aspen::Body follow_plan(const aspen::Node& node, const aspen::Call& call, aspen::Parts& parts) {
  const std::string& plan = call.headers.at("plan");
  if (plan == "decline") throw aspen::RetryElsewhere("not here");
  call.send_headers({{"h", call.headers.at("tag")}});
  call.set_trailers({{"t", call.headers.at("tag")}});
  static_cast<void>(parts.read());
  if (call.streams_reply()) call.send(aspen::json("1"));
  if (plan == "status") throw aspen::StatusError(404, "\tno such\r\nitem ☺");
  if (plan == "raise") throw std::runtime_error("boom");
  if (plan == "hang") hang(node, call, parts);
  while (parts.read()) {
  }
  return aspen::json("2");
}

struct Command {
  std::string shape, provider, plan, ending, tag;

  aspen::RpcCallOptions options() const {
    aspen::RpcCallOptions options{
        .timeout = 10min, .headers = {{"plan", plan}, {"tag", tag}}, .provider = provider};
    if (ending == "deadline") (shape == "unary" ? options.timeout : options.duration_max) = 3s;
    return options;
  }
  // Calls `cancel` from another thread at the next line.
  std::jthread cancel_with(std::function<void()> cancel) const {
    if (ending != "cancel") return {};
    return std::jthread([cancel = std::move(cancel)] {
      wait_for_line();
      cancel();
    });
  }
};

aspen::RpcResponse call_unary(const aspen::Node& node, const Command& command, Json& result) {
  const auto reply = node.rpc_call_with_metadata("endings.unary", "1", kJson, command.options());
  const std::jthread canceller = command.cancel_with([&] { reply.cancel(); });
  aspen::RpcResponse response = reply.get();
  result["parts"].push_back(Json::parse(response.data));
  return response;
}

aspen::RpcResponse call_streaming(const aspen::Node& node, const Command& command, Json& result) {
  const std::string target = "endings." + command.shape;
  aspen::RpcStream stream = command.shape == "stream"
                                ? node.rpc_call_stream(target, "1", kJson, command.options()).get()
                                : node.rpc_open(target, command.shape == "duplex", command.options()).get();
  if (command.shape != "stream") {
    // If the call has ended, sending fails; the reply then says why.
    static_cast<void>(stream.send("1", kJson).result());
    if (command.plan != "hang") static_cast<void>(stream.finish().result());
  }
  if (command.ending == "source") {
    wait_for_line();
    throw std::runtime_error("the source has failed");
  }
  const std::jthread canceller = command.cancel_with([&] { stream.close(); });
  for (const aspen::RpcBody& part : stream) {
    result["parts"].push_back(Json::parse(part.data));
    if (command.ending != "leave") continue;
    wait_for_line();
    stream.close();
  }
  return command.ending == "leave" ? aspen::RpcResponse() : stream.metadata(true).get();
}

Json run(const aspen::Node& node, const Command& command) {
  Json result = {{"parts", Json::array()}, {"code", "OK"}, {"status", 0}, {"message", ""}};
  try {
    const aspen::RpcResponse response =
        command.shape == "unary" ? call_unary(node, command, result) : call_streaming(node, command, result);
    result.update({{"headers", response.headers}, {"trailers", response.trailers}});
  } catch (const aspen::Error& error) {
    result.update({{"code", error.name()},
                   {"status", error.status},
                   {"message", error.remote_message},
                   {"headers", error.headers},
                   {"trailers", error.trailers}});
  } catch (const std::runtime_error&) {
    result["code"] = "SOURCE";
  }
  return result;
}

}  // namespace

int main() {
  const aspen::Node node = aspen::connect({}, {.defaults = "0.4"}).get();
  const auto method = [&](aspen::Call& call, aspen::Parts& parts) { return follow_plan(node, call, parts); };
  const aspen::Server service =
      node.serve("endings", {{"unary", method}, {"stream", method}, {"upload", method}, {"duplex", method}});
  report(node.id());
  for (std::string line; std::getline(std::cin, line);) {
    Command command;
    std::istringstream(line) >> command.shape >> command.provider >> command.plan >> command.ending >>
        command.tag;
    report(run(node, command).dump());
  }
}
