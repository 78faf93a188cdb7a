// aspen pub and aspen sub.
#include "tools/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kPubHelp =
    R"(Without DATA, each line of standard input is one message. Messages go to the current subscribers and are
not stored.

Examples:
  aspen pub sensors/7/temp 21.5
  aspen pub images/new @photo.jpg
  tail -f app.log | aspen pub logs/app)";

constexpr const char* kSubHelp =
    R"(In a pattern, * matches one segment and a final > one or more; quote them for the shell. Prints a line
for each message, and reports lost messages on stderr. With -o json each line is {"channel","data",
"data_base64","publisher","sequence","missed"}.

Examples:
  aspen sub 'sensors/*/temp'
  aspen sub 'logs/>' --count 10 -o json)";

struct ChannelArguments {
  std::string name;
  std::string data;
  const CLI::Option* data_option = nullptr;
  uint64_t count = 0;
};

Result<> publish_batch(MeshClient& client, const std::string& channel,
                       const std::vector<aspen_bytes_t>& batch) {
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_channel_publish_many, client.options(aspen_publish_options_init),
                         channel.c_str(), batch.data(), batch.size()));
  return {};
}

Result<size_t> publish_lines(MeshClient& client, const std::string& channel) {
  TOOLS_CHECK(publish_batch(client, channel, {}));  // a bad name fails before there is input
  const uint64_t bytes_max = aspen_limit_get(ASPEN_LIMIT_VALUE_BYTES);
  std::string pending;
  size_t count = 0;
  for (bool more = true; more;) {
    TOOLS_TRY(const std::string input, client.read_input());
    client.restart_deadline();
    more = !input.empty();
    pending += input;
    if (!more && !pending.empty() && !client.interrupted()) pending += '\n';
    std::vector<aspen_bytes_t> lines;
    std::string_view rest = pending;
    for (size_t end = rest.find('\n'); end != std::string_view::npos; end = rest.find('\n')) {
      lines.push_back({rest.data(), rest.substr(0, end).ends_with('\r') ? end - 1 : end});
      rest.remove_prefix(end + 1);
    }
    TOOLS_CHECK(publish_batch(client, channel, lines));
    count += lines.size();
    pending.erase(0, pending.size() - rest.size());
    if (pending.size() > bytes_max) {
      return fail(ASPEN_LIMIT_EXCEEDED, "line {} is over {} bytes; the lines before it were published",
                  count + 1, bytes_max);
    }
  }
  return count;
}

Result<int> publish(const Common& common, const ChannelArguments& arguments) {
  TOOLS_TRY(const std::string data, read_value(arguments.data));
  MeshClient client(common);
  size_t count = 1;
  if (arguments.data_option->count() > 0) {
    TOOLS_CHECK(publish_batch(client, arguments.name, {{data.data(), data.size()}}));
  } else {
    TOOLS_TRY(count, publish_lines(client, arguments.name));
  }
  TOOLS_CHECK(client.run(Kind::READ, aspen_channel_flush, client.options(aspen_flush_options_init)));
  if (common.format == Format::JSON) print_json({{"channel", arguments.name}, {"published", count}});
  return kExitOk;
}

std::string message_line(const aspen_channel_message_t& message, Format format) {
  if (format == Format::TABLE)
    return fmt::format("{}  {}\n", display(message.channel, 0), display(data_of(message), 0));
  Json document = {{"channel", message.channel}};
  add_bytes(document, "data", data_of(message));
  document.update(
      {{"publisher", message.publisher}, {"sequence", message.sequence}, {"missed", message.missed}});
  return json_text(document) + "\n";
}

Result<int> subscribe(const Common& common, const ChannelArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op opened,
            client.run(Kind::READ, aspen_channel_subscribe, client.options(aspen_subscribe_options_init),
                       arguments.name.c_str()));
  const auto subscription = owned(aspen_op_take_subscription(opened.get()), aspen_subscription_free);
  fmt::print(stderr, "subscribed to {}; Ctrl-C ends it\n", display(arguments.name, 0));
  for (uint64_t count = 0; std::fflush(stdout) == 0 && std::ferror(stdout) == 0 && !client.interrupted();) {
    const Result<Op> batch = client.next(aspen_subscription_next, subscription.get());
    if (!batch) return client.interrupted() ? Result<int>(kExitOk) : std::unexpected(batch.error());
    for (const aspen_channel_message_t* message : records(aspen_op_channel_message_list, *batch)) {
      if (message->missed > 0)
        fmt::print(stderr, "missed {} messages from {}\n", message->missed, message->publisher);
      std::fputs(message_line(*message, common.format).c_str(), stdout);
      if (++count == arguments.count) return kExitOk;
    }
  }
  return kExitOk;
}

}  // namespace

void add_channel(Program& program) {
  auto arguments = std::make_shared<ChannelArguments>();
  CLI::App* pub = program.command(program.root(), "pub", "publish messages on a channel", kPubHelp,
                                  [&program, arguments] { return publish(program.common(), *arguments); });
  pub->add_option("CHANNEL", arguments->name, "segments joined by /")->option_text(" ")->required();
  arguments->data_option =
      pub->add_option("DATA", arguments->data, "the message: text, @FILE, or - for all of standard input")
          ->option_text(" ");
  program.add_network(pub, "for each batch of messages");

  CLI::App* sub = program.command(program.root(), "sub", "print the messages of matching channels", kSubHelp,
                                  [&program, arguments] { return subscribe(program.common(), *arguments); });
  sub->add_option("PATTERN", arguments->name, "a channel name, with wildcards or without")
      ->option_text(" ")
      ->required();
  sub->add_option("--count", arguments->count, "exit after this many messages; 0 (the default): never")
      ->option_text("N")
      ->transform(Program::whole_number());
  program.add_network(sub, "until it is subscribed");
}

}  // namespace aspen::tools
