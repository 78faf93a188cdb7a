// aspen quota, aspen kv compact and aspen kv protect: what an operator does to a store.
#include <cstdio>

#include "tools/support/entry.h"
#include "tools/support/named_stores.h"

namespace aspen::tools {
namespace {

constexpr const char* kFooter =
    R"(A quota limits the bytes and keys under a prefix. A write that would exceed it fails with
QUOTA_EXCEEDED; deletes always succeed. A key counts toward every quota that covers it. A new quota is
enforced once the existing keys are counted; until then `aspen quota list` shows "counting".)";

constexpr const char* kSetExamples =
    R"(--bytes counts keys and values. An omitted limit is unlimited; omit both to remove the quota.
With --covers all it also counts the prefix's queues, collections, jobs, daemons, logs and blobs.
A quota is for one store. Logs and blobs count only in the default store.

Examples:
  aspen quota set team/ --bytes 10GiB --covers all
  aspen quota set user/ --keys 100000
  aspen quota set "" --bytes 1GiB
  aspen quota set user/                   remove the quota)";

constexpr const char* kCompactExamples =
    R"(Afterwards, reads and watches before REVISION fail with COMPACTED. By default the leader compacts
history that is older than both one minute and 10,000 revisions (see `aspen node --help`).

Examples:
  aspen kv compact 120400
  aspen kv compact $(aspen kv get any -o json | jq .mod_revision))";

constexpr const char* kProtectExamples =
    R"(Other writes and deletions fail with PERMISSION_DENIED, whatever their ticket allows.

Examples:
  aspen kv protect prices/ importer
  aspen kv protect prices/ ""             make it writable again)";

struct QuotaArguments {
  std::string prefix;
  Encoding encoding = Encoding::TEXT;
  uint64_t bytes_max = 0;
  uint64_t keys_max = 0;
  std::string covers;
};

// A bound of 0 would be no bound.
CLI::Validator not_none() {
  const auto check = [](const std::string& number) -> std::string {
    if (number.find_first_not_of('0') != std::string::npos) return {};
    return "must be at least 1; omit --bytes and --keys to remove the quota";
  };
  return CLI::Validator(check, "", "at least 1");
}

Result<int> set(const Common& common, const QuotaArguments& arguments) {
  TOOLS_TRY(const std::string prefix, decode(arguments.prefix, arguments.encoding));
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  const aspen_call_options_t options = call_options(deadline);
  uint8_t covers = arguments.covers == "all" ? ASPEN_COVERS_ALL : ASPEN_COVERS_KEYS;
  if (arguments.covers.empty()) covers = ASPEN_COVERS_DEFAULT;
  TOOLS_TRY(Op op, call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_quota_set_covering(node.get(), prefix.data(), prefix.size(), arguments.bytes_max,
                                              arguments.keys_max, covers, &options, nullptr, 0, out);
            }));
  const bool bounded = arguments.bytes_max != 0 || arguments.keys_max != 0;
  if (common.format == Format::JSON) {
    Json document;
    add_bytes(document, "prefix", prefix);
    document["revision"] = aspen_op_revision(op.get());
    document["bounded"] = bounded;
    print_json(document);
  } else {
    fmt::print("`{}` has {}\n", display(prefix, 80), bounded ? "its quota" : "no quota");
  }
  if (bounded && arguments.covers == "all" && !common.store.empty()) {
    std::fflush(stdout);
    fmt::print(
        stderr,
        "aspen: note: this quota leaves out blobs and logs; to limit those, set one with `--covers all` "
        "in the default store too\n");
  }
  return kExitOk;
}

std::string limit_text(uint64_t limit) {
  return limit == 0 ? "any" : std::to_string(limit);
}

Result<int> list(const Common& common) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_quota_list, client.options(aspen_call_options_init)));
  Json document = Json::array();
  std::vector<std::vector<std::string>> lines{{"PREFIX", "BYTES", "OF", "KEYS", "OF", "STATE", "COVERS"}};
  bool any_covers_all = false;
  aspen_quota_t quota;
  for (size_t i = 0; aspen_op_quota(op.get(), i, &quota) == ASPEN_OK; ++i) {
    const std::string_view prefix = bytes_of(quota.prefix, quota.prefix_size);
    const bool counting = aspen_op_quota_counting(op.get(), i) != 0;
    Json row;
    add_bytes(row, "prefix", prefix);
    row.update(Json{{"bytes", quota.bytes},
                    {"bytes_max", quota.bytes_max},
                    {"keys", quota.keys},
                    {"keys_max", quota.keys_max},
                    {"counting", counting}});
    row["use"] = Json::object();
    std::string kinds;
    uint64_t bytes = 0;
    while (const char* kind = aspen_op_quota_use(op.get(), i, row["use"].size(), &bytes)) {
      row["use"][kind] = bytes;
      if (bytes > 0) kinds += fmt::format("{} {} {}", kinds.empty() ? ":" : ",", kind, bytes);
    }
    const std::string covers = row["use"].empty() ? "keys" : "all";
    row["covers"] = covers;
    any_covers_all |= covers == "all";
    document.push_back(std::move(row));
    lines.push_back({display(prefix, 40), std::to_string(quota.bytes), limit_text(quota.bytes_max),
                     std::to_string(quota.keys), limit_text(quota.keys_max),
                     counting ? "counting" : "in force", covers + kinds});
  }
  for (std::vector<std::string>& line : lines) line.resize(line.size() - (any_covers_all ? 0 : 1));
  Table table(lines.front());
  for (size_t i = 1; i < lines.size(); ++i) table.add(lines[i]);
  if (common.format == Format::JSON) {
    print_json(document);
  } else {
    table.print(stdout);
  }
  mention_named_stores(common, client);
  return kExitOk;
}

Result<int> compact(const Common& common, uint64_t revision) {
  const Deadline deadline(common.timeout_ns);
  TOOLS_TRY(Node node, open_client(common, deadline, Kind::WRITE));
  const aspen_call_options_t options = call_options(deadline);
  TOOLS_TRY(Op op, call(Kind::WRITE, [&](aspen_op_t** out) {
              return aspen_kv_compact(node.get(), revision, &options, nullptr, 0, out);
            }));
  const uint64_t oldest = aspen_op_revision(op.get());
  if (common.format == Format::JSON) {
    print_json({{"oldest_revision", oldest}});
  } else {
    fmt::print("revisions from {} on can be read\n", oldest);
  }
  return kExitOk;
}

Result<int> protect(const Common& common, const std::string& prefix, const std::string& lock) {
  MeshClient client(common);
  TOOLS_CHECK(client.run(Kind::WRITE, aspen_kv_protect, client.options(aspen_admin_options_init),
                         prefix.c_str(), lock.c_str()));
  if (common.format == Format::JSON) {
    print_json({{"prefix", prefix}, {"lock", lock}});
  } else {
    fmt::print("`{}` is {}\n", display(prefix, 80), lock.empty() ? "not protected" : "protected");
  }
  return kExitOk;
}

}  // namespace

void add_kv_protect(Program& program, CLI::App* kv) {
  auto given = std::make_shared<std::pair<std::string, std::string>>();
  CLI::App* command =
      program.command(kv, "protect", "let only a lock's holder write a prefix", kProtectExamples,
                      [&program, given] { return protect(program.common(), given->first, given->second); });
  command->add_option("PREFIX", given->first, "the key prefix")->option_text(" ")->required();
  command->add_option("LOCK", given->second, "the lock that must fence writes; \"\": none")
      ->option_text(" ")
      ->required();
  program.add_network(command);
}

void add_kv_compact(Program& program, CLI::App* kv) {
  auto revision = std::make_shared<uint64_t>(0);
  CLI::App* command =
      program.command(kv, "compact", "discard the history before a revision", kCompactExamples,
                      [&program, revision] { return compact(program.common(), *revision); });
  command->add_option("REVISION", *revision, "the oldest revision to keep")
      ->option_text(" ")
      ->required()
      ->transform(Program::whole_number());
  program.add_network(command);
}

void add_quota(Program& program) {
  CLI::App* quota = program.group("quota", "limit the bytes and keys under a prefix", kFooter);

  auto arguments = std::make_shared<QuotaArguments>();
  CLI::App* set_command =
      program.command(quota, "set", "set or remove a quota", kSetExamples,
                      [&program, arguments] { return set(program.common(), *arguments); });
  set_command->add_option("PREFIX", arguments->prefix, "the key prefix; \"\": all")
      ->option_text(" ")
      ->required();
  set_command->add_option("--bytes", arguments->bytes_max, "maximum total size, such as 10MB or 1.5GiB")
      ->option_text("SIZE")
      ->transform(Program::byte_size())
      ->check(not_none());
  set_command->add_option("--keys", arguments->keys_max, "maximum number of keys")
      ->option_text("N")
      ->transform(Program::whole_number())
      ->check(not_none());
  set_command
      ->add_option("--covers", arguments->covers,
                   "keys (default; as before with ASPEN_DEFAULTS=0.4), or all kinds of data")
      ->option_text("WHAT")
      ->check(CLI::IsMember({"keys", "all"}));
  add_key_encoding(set_command, arguments->encoding);
  program.add_network(set_command);

  program.add_network(program.command(quota, "list", "list quotas and their usage",
                                      "Examples:\n  aspen quota list\n  aspen quota list -o json",
                                      [&program] { return list(program.common()); }));
}

}  // namespace aspen::tools
