// aspen channel: the policies of channels.
#include "tools/support/channel_options.h"

namespace aspen::tools {
namespace {

constexpr const char* kPolicySetHelp =
    R"(Replaces the whole policy for PATTERN. The most specific matching policy applies to a channel.

Examples:
  aspen channel set 'sensors/>' --retain 1 --overflow drop-oldest
  aspen channel set alerts --publish-permission admin
  aspen channel set 'site/>' --visibility subnet-local --subscribe-where 'gpu or cpus >= 8')";

// By their values in aspen.h.
constexpr std::array kVisibilityNames = {"global", "subnet_local", "parent_visible", "exported"};

struct ChannelPolicyArguments {
  std::string pattern;
  std::string publish_permission;
  std::string subscribe_permission;
  std::string publish_where;
  std::string subscribe_where;
  std::vector<std::string> export_to;
  TagOption publish_tags;
  TagOption subscribe_tags;
  aspen_channel_policy_options_t options = {};
};

Result<int> set_channel_policy(const Common& common, ChannelPolicyArguments& arguments) {
  aspen_channel_policy_options_t& options = arguments.options;
  options.publish_permission = arguments.publish_permission.c_str();
  options.subscribe_permission = arguments.subscribe_permission.c_str();
  arguments.publish_tags.lend(options.publish_tags, options.publish_tags_count);
  arguments.subscribe_tags.lend(options.subscribe_tags, options.subscribe_tags_count);
  options.publish_where = arguments.publish_where.c_str();
  options.subscribe_where = arguments.subscribe_where.c_str();
  std::vector<const char*> export_to;
  for (const std::string& subnet : arguments.export_to) export_to.push_back(subnet.c_str());
  options.export_to = export_to.data();
  options.export_to_count = export_to.size();
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_channel_policy_set, options, arguments.pattern.c_str()));
  if (common.format == Format::JSON) print_json({{"set", arguments.pattern}});
  return kExitOk;
}

Result<int> remove_channel_policy(const Common& common, const std::string& pattern) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_channel_policy_remove, client.options(aspen_channel_options_init),
                         pattern.c_str()));
  if (common.format == Format::JSON) print_json({{"removed", pattern}});
  return kExitOk;
}

Result<int> list_channel_policies(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op,
            client.run(Kind::READ, aspen_channel_policies, client.options(aspen_channel_options_init)));
  Json rows = Json::array();
  for (const aspen_channel_policy_t* policy : records(aspen_op_channel_policy_list, op)) {
    rows.push_back({{"pattern", policy->pattern},
                    {"retain", policy->retain},
                    {"delivery", kDeliveryNames.at(policy->delivery)},
                    {"overflow", kOverflowNames.at(policy->overflow)},
                    {"queue_bytes", policy->queue_bytes},
                    {"queue_messages", policy->queue_messages},
                    {"publish_permission", policy->publish_permission},
                    {"publish_tags", texts(policy->publish_tags, policy->publish_tags_count)},
                    {"subscribe_permission", policy->subscribe_permission},
                    {"subscribe_tags", texts(policy->subscribe_tags, policy->subscribe_tags_count)},
                    {"publish_where", policy->publish_where},
                    {"subscribe_where", policy->subscribe_where},
                    {"visibility", kVisibilityNames.at(policy->visibility)},
                    {"export_to", texts(policy->export_to, policy->export_to_count)}});
  }
  std::vector<std::string> columns = {"pattern", "retain", "delivery", "overflow"};
  for (const char* name :
       {"queue_bytes", "queue_messages", "publish_permission", "publish_tags", "subscribe_permission",
        "subscribe_tags", "publish_where", "subscribe_where", "visibility", "export_to"}) {
    auto is_set = [name](const Json& row) {
      if (row[name] == Json("global")) return name != std::string_view("visibility");
      return row[name] != 0 && row[name] != Json("") && !row[name].empty();
    };
    if (std::ranges::any_of(rows, is_set)) columns.emplace_back(name);
  }
  print_rows(common.format, "policies", rows, columns);
  return kExitOk;
}

}  // namespace

void add_channel_policy(Program& program) {
  auto arguments = std::make_shared<ChannelPolicyArguments>();
  aspen_channel_policy_options_init(&arguments->options, sizeof arguments->options);
  CLI::App* group = program.group("channel", "set, list and remove channel policies",
                                  "Examples:\n  aspen channel set 'sensors/>' --retain 1");
  CLI::App* set =
      program.command(group, "set", "set the policy of matching channels", kPolicySetHelp,
                      [&program, arguments] { return set_channel_policy(program.common(), *arguments); });
  CLI::App* list =
      program.command(group, "list", "list the policies", "Examples:\n  aspen channel list -o json",
                      [&program] { return list_channel_policies(program.common()); });
  CLI::App* remove = program.command(
      group, "remove", "remove a policy", "Examples:\n  aspen channel remove 'sensors/>'",
      [&program, arguments] { return remove_channel_policy(program.common(), arguments->pattern); });
  for (CLI::App* command : {set, remove})
    command->add_option("PATTERN", arguments->pattern, "a channel name or pattern")
        ->option_text(" ")
        ->required();
  set->add_option("--retain", arguments->options.retain,
                  "keep each channel's last N messages for late joiners")
      ->option_text("N")
      ->transform(Program::whole_number());
  add_subscription_options(set, arguments->options);
  set->add_option("--publish-permission", arguments->publish_permission, "publishers need this too")
      ->option_text("NAME");
  set->add_option("--subscribe-permission", arguments->subscribe_permission, "subscribers need this too")
      ->option_text("NAME");
  arguments->publish_tags.add_to(set, "--publish-tag", "publishers");
  arguments->subscribe_tags.add_to(set, "--subscribe-tag", "subscribers");
  set->add_option("--publish-where", arguments->publish_where, "publishers must match; see `aspen find`")
      ->option_text("PREDICATE");
  set->add_option("--subscribe-where", arguments->subscribe_where, "subscribers must match")
      ->option_text("PREDICATE");
  set->add_option("--visibility", arguments->options.visibility,
                  "global (default), subnet-local, parent-visible or exported")
      ->option_text("SCOPE")
      ->transform(index_in(kVisibilityNames));
  set->add_option("--export-to", arguments->export_to, "with exported: a subnet such as 1.2; repeatable")
      ->option_text("SUBNET")
      ->allow_extra_args(false);
  for (CLI::App* command : {set, list, remove}) program.add_network(command);
}

}  // namespace aspen::tools
