// aspen pub and aspen sub.
#include "tools/support/channel_options.h"
#include "tools/support/headers.h"
#include "tools/support/line_input.h"
#include "tools/support/node_ids.h"

namespace aspen::tools {
namespace {

constexpr const char* kPubHelp =
    R"(Without DATA, each line of standard input is one message. Messages go to the current subscribers, and to
late joiners if a policy retains them (aspen channel set).

Examples:
  aspen pub sensors/7/temp 21.5
  aspen pub images/new @photo.jpg
  tail -f app.log | aspen pub logs/app)";

constexpr const char* kSubHelp =
    R"(In a pattern, * matches one segment and a final > one or more; quote them for the shell. Prints a line
for each message, and reports lost messages on stderr. With -o json each line is {"channel","data",
"data_base64","publisher","sequence","missed","kind","headers"}. A daemon's output also has "cause_base64".

Examples:
  aspen sub 'sensors/*/temp'
  aspen sub jobs --group workers --delivery reliable
  aspen sub 'logs/>' --count 10 -o json)";

struct ChannelArguments {
  std::string name;
  std::string data;
  const CLI::Option* data_option = nullptr;
  std::vector<std::string> headers;
  std::vector<std::string> tags;
  bool no_wait = false;
  bool report = false;
  bool handled = false;
  uint64_t count = 0;
  std::string group;
  std::string publisher;
  TagOption publisher_tags;
  bool skip_retained = false;
  bool as_json = false;
  aspen_subscribe_options_t subscription = {};
};

Result<> publish_batch(MeshClient& client, const std::string& channel, const aspen_publish_options_t& options,
                       const std::vector<aspen_bytes_t>& batch) {
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_channel_publish_many, options, channel.c_str(), batch.data(),
                         batch.size()));
  return {};
}

void print_publish_report(const aspen_publish_report_t& report, Format format) {
  Json refused = Json::array();
  for (size_t i = 0; i < report.refused_count; ++i)
    refused.push_back({{"node", report.refused[i]}, {"reason", report.reasons[i]}});
  if (format == Format::JSON)
    return print_json(
        {{"attempted", report.attempted}, {"delivered", report.delivered}, {"refused", refused}});
  fmt::print("attempted {}, delivered {}, refused {}\n", report.attempted, report.delivered, refused.size());
  if (!refused.empty()) print_rows(format, "refused", refused, {"node", "reason"});
}

Result<int> publish(Common common, ChannelArguments& arguments) {
  TOOLS_TRY(const std::string data, read_value(arguments.data));
  common.tags = arguments.tags;
  MeshClient client(common);
  size_t count = 1;
  TOOLS_TRY(const std::vector<aspen_header_t> headers, split_headers(arguments.headers));
  aspen_publish_options_t options = client.options(aspen_publish_options_init);
  options.headers = headers.data();
  options.headers_count = headers.size();
  options.no_wait = arguments.no_wait ? 1 : 0;
  if (arguments.report) {
    if (arguments.data_option->count() == 0) return fail(kUsage, "--report is for one message; give DATA");
    TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_channel_publish_report, options,
                                      arguments.name.c_str(), data.data(), data.size()));
    print_publish_report(*aspen_op_publish_report(op.get()), common.format);
  } else if (arguments.data_option->count() > 0) {
    TOOLS_CHECK(publish_batch(client, arguments.name, options, {{data.data(), data.size()}}));
  } else {
    auto send = [&](const auto& lines) { return publish_batch(client, arguments.name, options, lines); };
    TOOLS_TRY(count, send_lines(client, aspen_limit_get(ASPEN_LIMIT_CHANNEL_MESSAGE_BYTES), send));
  }
  aspen_flush_options_t flush = client.options(aspen_flush_options_init);
  flush.handled = arguments.handled ? 1 : 0;
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_channel_flush, flush));
  if (common.format == Format::JSON && !arguments.report)
    print_json({{"channel", arguments.name}, {"published", count}});
  return kExitOk;
}

std::string message_line(const aspen_channel_message_t& message, Format format) {
  if (format == Format::TABLE)
    return fmt::format("{}  {}\n", display(message.channel, 0), display(data_of(message), 0));
  Json document = {{"channel", message.channel}};
  add_bytes(document, "data", data_of(message));
  document.update(
      {{"publisher", message.publisher}, {"sequence", message.sequence}, {"missed", message.missed}});
  constexpr std::array kKinds = {"live", "retained", "snapshot", "redelivered"};
  document["kind"] = kKinds.at(message.kind);
  document["headers"] = Json::object();
  for (const aspen_header_t& header : std::span(message.headers, message.headers_count))
    document["headers"][header.name] = header.value;
  if (message.cause_size > 0)
    document["cause_base64"] = to_base64({static_cast<const char*>(message.cause), message.cause_size});
  return json_text(document) + "\n";
}

Result<int> subscribe(Common common, ChannelArguments& arguments) {
  common.tags = arguments.tags;
  MeshClient client(common);
  aspen_subscribe_options_t& options = arguments.subscription;
  options.group = arguments.group.c_str();
  TOOLS_TRY(arguments.publisher, peer_id(client, arguments.publisher));
  options.publisher = arguments.publisher.c_str();
  options.skip_retained = arguments.skip_retained ? 1 : 0;
  options.as_json = arguments.as_json ? 1 : 0;
  arguments.publisher_tags.lend(options.publisher_tags, options.publisher_tags_count);
  TOOLS_TRY(const Op opened,
            client.run(Kind::READ, aspen_channel_subscribe, options, arguments.name.c_str()));
  const auto subscription = owned(aspen_op_take_subscription(opened.get()), aspen_subscription_free);
  fmt::print(stderr, "subscribed to {}; Ctrl-C ends it\n", display(arguments.name, 0));
  for (uint64_t count = 0; std::fflush(stdout) == 0 && std::ferror(stdout) == 0 && !client.interrupted();) {
    const Result<Op> batch = client.next(aspen_subscription_next, subscription.get());
    if (!batch) return client.interrupted() ? Result<int>(kExitOk) : std::unexpected(batch.error());
    for (const aspen_channel_message_t* message : records(aspen_op_channel_message_list, *batch)) {
      if (message->missed > 0)
        fmt::print(stderr, "missed {} messages from {}\n", message->missed, message->publisher);
      if (*message->error != '\0') fmt::print(stderr, "message {}: {}\n", message->sequence, message->error);
      std::fputs(message_line(*message, common.format).c_str(), stdout);
      if (++count != arguments.count) continue;
      if (std::fflush(stdout) == 0) TOOLS_CHECK(client.next(aspen_subscription_ack, subscription.get()));
      return kExitOk;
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
  pub->add_option("-H,--header", arguments->headers, "a header of each message; repeatable")
      ->option_text("NAME=VALUE")
      ->allow_extra_args(false);
  pub->add_flag("--no-wait", arguments->no_wait, "fail instead of waiting for a slow subscriber");
  pub->add_flag("--report", arguments->report, "print who got the message, who did not and why");
  pub->add_flag("--handled", arguments->handled, "wait until reliable queue groups have acknowledged");
  program.add_network(pub, "for each batch of messages");

  CLI::App* sub = program.command(program.root(), "sub", "print the messages of matching channels", kSubHelp,
                                  [&program, arguments] { return subscribe(program.common(), *arguments); });
  sub->add_option("PATTERN", arguments->name, "a channel name, with wildcards or without")
      ->option_text(" ")
      ->required();
  sub->add_option("--count", arguments->count, "exit after this many messages; 0 (the default): never")
      ->option_text("N")
      ->transform(Program::whole_number());
  aspen_subscribe_options_init(&arguments->subscription, sizeof arguments->subscription);
  sub->add_option("--group", arguments->group, "a queue group: each message goes to one member")
      ->option_text("NAME");
  add_subscription_options(sub, arguments->subscription);
  sub->add_option("--publisher", arguments->publisher, "only this node's messages")->option_text("NODE");
  arguments->publisher_tags.add_to(sub, "--publisher-tag", "publishers");
  sub->add_flag("--no-retained", arguments->skip_retained, "skip the messages kept for late joiners");
  sub->add_flag("--typed", arguments->as_json, "read a typed stream: print CBOR values as JSON");
  program.add_network(sub, "until it is subscribed");
  for (CLI::App* command : {pub, sub}) {
    command
        ->add_option("--tag", arguments->tags, "a tag of this node, for policies and conditions; repeatable")
        ->option_text("TAG")
        ->allow_extra_args(false);
  }
  add_channel_policy(program);
}

}  // namespace aspen::tools
