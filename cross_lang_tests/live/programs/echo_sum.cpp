// The C++ program of test_matrix.py.
#include <aspen.hpp>
#include <iostream>
#include <nlohmann/json.hpp>
#include <sstream>

namespace {

using Json = nlohmann::json;
constexpr const char* kService = "cross_lang_echo_sum";

struct Sum {
  // Adds a request, and calls `added` after each number. `applied` says whether the call has had an effect.
  void add(const std::string& body, aspen::Applied applied, const std::function<void()>& added = [] {}) {
    const auto require = [&](bool holds, const std::string& fault) {
      if (!holds) throw aspen::BadRequest(fault, applied);
    };
    const Json request = Json::parse(body);
    require(request.is_object(), "the value: expected an object");
    require(request.contains("text"), R"(field "text": missing)");
    require(request["text"].is_string(), R"(field "text": expected a string)");
    require(request.contains("numbers"), R"(field "numbers": missing)");
    const Json& numbers = request["numbers"];
    require(numbers.is_array(), R"(field "numbers": expected a list)");
    echo += request["text"].get<std::string>();
    for (size_t i = 0; i < numbers.size(); ++i) {
      require(numbers[i].is_number_integer(),
              "field \"numbers[" + std::to_string(i) + "]\": expected an integer");
      sum += numbers[i].get<int64_t>();
      added();
    }
  }
  aspen::Body reply() const { return aspen::json(Json{{"echo", echo}, {"sum", sum}}.dump()); }

  std::string echo;
  int64_t sum = 0;
};

aspen::Body echo_sum(const std::string& request) {
  Sum sum;
  sum.add(request, aspen::Applied::kNo);
  return sum.reply();
}

void running(aspen::Call& call) {
  Sum sum;
  sum.add(call.data, aspen::Applied::kNo, [&] { call.send(sum.reply()); });
}

aspen::Body total(aspen::Call&, aspen::Parts& parts) {
  Sum sum;
  for (const aspen::RpcBody& part : parts) sum.add(part.data, aspen::Applied::kMaybe);
  return sum.reply();
}

void each(aspen::Call& call, aspen::Parts& parts) {
  for (const aspen::RpcBody& part : parts) {
    Sum sum;
    sum.add(part.data, aspen::Applied::kMaybe);
    call.send(sum.reply());
  }
}

void hang(aspen::Call& call) {
  if (call.data == "true") std::cout << "started" << std::endl;
  call.wait_cancelled();
  if (call.data == "true") std::cout << "cancelled" << std::endl;
  throw std::runtime_error("cancelled");
}

void fail(const std::string& status) {
  if (status == "0") throw std::runtime_error("kaputt ✗");
  throw aspen::StatusError(static_cast<uint16_t>(std::stoi(status)), "kaputt ✗");
}

aspen::Body context(aspen::Call& call) {
  const double seconds = std::chrono::duration<double>(call.timeout).count();
  return aspen::json(Json{call.caller, call.headers.at("tenant"), seconds}.dump());
}

aspen::Task<> print_reply(aspen::Op<aspen::RpcBody> reply) {
  const aspen::RpcBody body = co_await reply;
  std::cout << body.data << '\n';
}

// SHAPE PROVIDER METHOD TIMEOUT_MS JSON...
void call(const aspen::Node& node, const aspen::Strings& fields) {
  const std::string &shape = fields[0], target = kService + ("." + fields[2]);
  const std::chrono::milliseconds timeout(std::stoi(fields[3]));
  aspen::RpcCallOptions options{.timeout = timeout, .headers = {{"tenant", "größe"}}, .provider = fields[1]};
  if (shape == "unary" || shape == "cancel") {
    auto reply = node.rpc_call(target, fields[4], aspen::Encoding::kJson, options);
    if (std::string line; shape == "cancel" && std::getline(std::cin, line)) reply.cancel();
    return print_reply(std::move(reply)).get();
  }
  options.duration_max = timeout;
  aspen::RpcStream stream =
      shape == "stream" ? node.rpc_call_stream(target, fields[4], aspen::Encoding::kJson, options).get()
                        : node.rpc_open(target, shape == "duplex", options).get();
  if (shape != "stream") {
    // If the call has ended, sending fails; the replies then say why.
    for (size_t i = 4; i < fields.size() && stream.send(fields[i], aspen::Encoding::kJson).result(); ++i) {
      if (shape == "duplex") std::cout << stream.read().value().data + '\n';
    }
    static_cast<void>(stream.finish().result());
  }
  for (const aspen::RpcBody& part : stream) std::cout << part.data << '\n';
}

void run(const aspen::Node& node, aspen::Subscription& messages, const aspen::Strings& fields) {
  std::string data;
  if (fields[0] == "publish") {
    for (size_t i = 0; i < fields[2].size(); i += 2)
      data += static_cast<char>(std::stoi(fields[2].substr(i, 2), nullptr, 16));
    node.channel_publish(fields[1], data).get();
  } else if (fields[0] == "receive") {
    const aspen::ChannelMessage message = messages.read().value();
    constexpr std::string_view kDigits = "0123456789abcdef";
    for (const unsigned char byte : message.data) data += {kDigits[byte / 16], kDigits[byte % 16]};
    std::cout << Json::array({message.publisher, data}).dump() << '\n';
  } else {
    call(node, fields);
  }
}

}  // namespace

int main() {
  const aspen::Node node = aspen::connect().get();
  aspen::Subscription messages = node.channel_subscribe("matrix/" + node.id()).get();
  const aspen::Server service = node.serve(kService, {{"echo_sum", echo_sum},
                                                      {"running", running},
                                                      {"total", total},
                                                      {"each", each},
                                                      {"hang", hang},
                                                      {"fail", fail},
                                                      {"context", context}});
  std::cout << node.id() << std::endl;
  for (std::string line; std::getline(std::cin, line);) {
    aspen::Strings fields;
    std::istringstream input(line + '\t');
    for (std::string field; std::getline(input, field, '\t');) fields.push_back(field);
    try {
      run(node, messages, fields);
      std::cout << "= OK" << std::endl;
    } catch (const aspen::Error& error) {
      const char* applied = error.applied == aspen::Applied::kMaybe ? "maybe" : "no";
      std::cout << "= " << error.name() << ' ' << error.status << ' ' << applied << ' ' << error.what()
                << std::endl;
    }
  }
}
