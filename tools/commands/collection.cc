// aspen collection: maps, sets, lists, cells and priority queues.
#include "tools/support/mesh_client.h"

namespace aspen::tools {
namespace {

constexpr const char* kCollectionHelp =
    R"(KIND is map, set, list, cell, once or priority-queue. An item is KEY VALUE in a map or priority queue,
KEY in a set, and VALUE otherwise. A value is text, @FILE, or - for standard input. The exit status is 3
if the item is absent, or if a write-once cell has a value already.

Examples:
  aspen collection put map flags dark-mode on
  aspen collection get map flags dark-mode
  aspen collection put priority-queue builds main abc123 --priority 5
  aspen collection pop priority-queue builds
  aspen collection list map flags --watch)";

struct CollectionArguments {
  std::string kind_name;
  std::string name;
  std::vector<std::string> item;
  std::optional<int64_t> index;
  std::optional<int64_t> priority;
  bool local = false;
  bool watch = false;
};

// By ASPEN_COLLECTION_KIND_*.
constexpr std::array<std::string_view, 6> kCollectionKinds = {"map",  "set",  "list",
                                                              "cell", "once", "priority-queue"};

class CollectionCommand {
 public:
  CollectionCommand(const Common& common, const CollectionArguments& given)
      : json_(common.format == Format::JSON),
        given_(given),
        client_(common),
        kind_(static_cast<int32_t>(std::ranges::find(kCollectionKinds, given.kind_name) -
                                   kCollectionKinds.begin())) {}

  Result<int> put() {
    TOOLS_CHECK(expect_item(keyed(), valued()));
    if (given_.priority.has_value() != ranked())
      return fail(kUsage, "a priority queue, and no other kind, needs --priority");
    TOOLS_TRY(const std::string value, read_value(valued() ? given_.item.back() : ""));
    const bool appends = indexed() && !given_.index;
    TOOLS_TRY(const Op op, write(appends ? ASPEN_COLLECTION_ACTION_APPEND : ASPEN_COLLECTION_ACTION_PUT,
                                 valued() ? &value : nullptr));
    return print_counts(op) || kind_ != ASPEN_COLLECTION_KIND_ONCE ? kExitOk : kExitNo;
  }

  Result<int> get() {
    TOOLS_CHECK(expect_item(keyed(), false));
    const std::string key = keyed() ? given_.item.front() : "";
    TOOLS_TRY(const Op op,
              client_.run(Kind::READ, aspen_collection_read, read_options(), kind_, given_.name.c_str(),
                          indexed() ? ASPEN_COLLECTION_QUERY_INDEX : ASPEN_COLLECTION_QUERY_KEY, key.data(),
                          key.size(), given_.index.value_or(0)));
    return print_item(op, valued());
  }

  Result<int> remove() {
    if (!keyed()) return fail(kUsage, "a {} has no keys; use pop or clear", given_.kind_name);
    TOOLS_CHECK(expect_item(true, false));
    TOOLS_TRY(const Op op, write(ASPEN_COLLECTION_ACTION_REMOVE));
    return print_counts(op) ? kExitOk : kExitNo;
  }

  Result<int> pop() {
    const int64_t index = given_.index.value_or(0);
    if (!indexed() && (!ranked() || (index != 0 && index != -1)))
      return fail(kUsage, "pop needs a list, or a priority queue with index 0 or -1");
    TOOLS_TRY(const Op op, write(ASPEN_COLLECTION_ACTION_POP));
    return print_item(op, indexed());
  }

  Result<int> clear() {
    TOOLS_TRY(const Op op, write(ASPEN_COLLECTION_ACTION_CLEAR));
    print_counts(op);
    return kExitOk;
  }

  Result<int> list() {
    constexpr const char* kChanges[] = {"put", "insert", "remove"};
    TOOLS_TRY(const Op opened,
              client_.run(Kind::READ, aspen_collection_feed_open, read_options(), kind_, given_.name.c_str(),
                          uint8_t{1}, static_cast<uint8_t>(given_.watch)));
    const auto feed = owned(aspen_op_take_collection_feed(opened.get()), aspen_collection_feed_free);
    const auto next = [this](aspen_collection_feed_t* handle, std::nullptr_t, auto... rest) {
      const auto options = client_.options(aspen_collection_options_init);
      return aspen_collection_feed_next(handle, given_.watch ? nullptr : &options, rest...);
    };
    while (std::fflush(stdout) == 0 && std::ferror(stdout) == 0 && !client_.interrupted()) {
      client_.restart_deadline();
      const Result<Op> batch = client_.next(next, feed.get());
      if (!batch)
        return given_.watch && client_.interrupted() ? Result<int>(kExitOk) : std::unexpected(batch.error());
      const auto items = records(aspen_op_collection_item_list, *batch);
      if (items.empty()) break;
      for (const aspen_collection_item_t* item : items) {
        Json line = Json::object();
        if (given_.watch) line["change"] = kChanges[item->change];
        if (indexed()) line["index"] = item->index;
        print_line(std::move(line), *item, item->change != ASPEN_COLLECTION_CHANGE_REMOVE);
      }
    }
    return kExitOk;
  }

 private:
  bool indexed() const { return kind_ == ASPEN_COLLECTION_KIND_LIST; }
  bool ranked() const { return kind_ == ASPEN_COLLECTION_KIND_PRIORITY_QUEUE; }
  bool valued() const { return kind_ != ASPEN_COLLECTION_KIND_SET; }
  bool keyed() const { return kind_ == ASPEN_COLLECTION_KIND_MAP || ranked() || !valued(); }

  Result<> expect_item(bool key, bool value) const {
    if (given_.index && !indexed()) return fail(kUsage, "--index needs a list");
    if (given_.item.size() == size_t{key} + size_t{value}) return {};
    return fail(kUsage, "expected {} NAME{}{}", given_.kind_name, key ? " KEY" : "", value ? " VALUE" : "");
  }

  aspen_collection_read_options_t read_options() const {
    auto options = client_.options(aspen_collection_read_options_init);
    options.local = given_.local ? 1 : 0;
    return options;
  }

  Result<Op> write(int32_t action, const std::string* value = nullptr) {
    std::vector<aspen_bytes_t> keys;
    std::vector<aspen_bytes_t> values;
    if (keyed() && !given_.item.empty())
      keys.push_back({given_.item.front().data(), given_.item.front().size()});
    if (value != nullptr) values.push_back({value->data(), value->size()});
    client_.restart_deadline();  // the value may have come from a slow pipe
    auto options = client_.options(aspen_collection_write_options_init);
    options.number = given_.priority.value_or(given_.index.value_or(0));
    return client_.run(Kind::WRITE, aspen_collection_write, options, kind_, given_.name.c_str(), action,
                       keys.data(), keys.size(), values.data(), values.size());
  }

  // Returns whether an item was added or removed.
  bool print_counts(const Op& op) const {
    const aspen_collection_result_t& result = *aspen_op_collection_result(op.get());
    if (json_) print_json({{"count", result.count}, {"size", result.size}});
    return result.count > 0;
  }

  int print_item(const Op& op, bool only_value) const {
    const aspen_collection_result_t& result = *aspen_op_collection_result(op.get());
    if (result.count == 0) return kExitNo;
    if (only_value && !json_) {
      print_reply({static_cast<const char*>(result.value), result.value_size}, false);
    } else {
      print_line(Json::object(), result, true);
    }
    return kExitOk;
  }

  template <typename Record>
  void print_line(Json line, const Record& item, bool present) const {
    const auto add = [&](const char* name, const void* data, size_t size) {
      const std::string_view bytes(static_cast<const char*>(data), size);
      if (json_) return add_bytes(line, name, bytes);
      line[name] = display(bytes, 0);
    };
    if (keyed()) add("key", item.key, item.key_size);
    if (ranked() && present) line["priority"] = item.priority;
    if (valued() && present) add("value", item.value, item.value_size);
    if (json_) return print_json(line);
    std::string text;
    for (const Json& cell : line) text += "  " + (cell.is_string() ? cell.get<std::string>() : cell.dump());
    std::puts(text.substr(2).c_str());
  }

  bool json_;
  const CollectionArguments& given_;
  MeshClient client_;
  int32_t kind_;
};

// CLI11 would read 010 as octal.
std::string to_plain_integer(std::string& text) {
  const bool negative = text.starts_with('-');
  const Result<uint64_t> count = parse_count(std::string_view(text).substr(negative ? 1 : 0));
  if (!count || *count > uint64_t{INT64_MAX} + (negative ? 1 : 0)) return "expected a signed 64-bit integer";
  text = fmt::format("{}{}", negative ? "-" : "", *count);
  return "";
}

}  // namespace

void add_collection(Program& program) {
  auto given = std::make_shared<CollectionArguments>();
  CLI::App* group =
      program.group("collection", "replicated maps, sets, lists, cells and priority queues", kCollectionHelp);
  const auto add = [&](const char* name, const char* description, Result<int> (CollectionCommand::*run)()) {
    CLI::App* command = program.command(group, name, description, kCollectionHelp, [&program, given, run] {
      return (CollectionCommand(program.common(), *given).*run)();
    });
    command->add_option("KIND", given->kind_name, "the kind of collection")
        ->option_text(" ")
        ->required()
        ->check(CLI::IsMember(std::vector<std::string>(kCollectionKinds.begin(), kCollectionKinds.end())));
    command->add_option("NAME", given->name, "its name")->option_text(" ")->required();
    program.add_network(command);
    return command;
  };
  const auto add_number = [](CLI::App* command, const char* name, std::optional<int64_t>& number,
                             const char* description) {
    command->add_option(name, number, description)
        ->option_text("N")
        ->transform(CLI::Validator(to_plain_integer, ""));
  };
  // Single strings, because CLI11 splits "[a,b]" when it fills a vector.
  const auto add_word = [given](CLI::App* command, const char* name, const char* description) {
    command
        ->add_option_function<std::string>(
            name, [given](const std::string& word) { given->item.push_back(word); }, description)
        ->option_text(" ");
  };
  CLI::App* put = add("put", "store an item, or append it to a list", &CollectionCommand::put);
  CLI::App* get = add("get", "print an item", &CollectionCommand::get);
  CLI::App* remove = add("remove", "remove a key", &CollectionCommand::remove);
  CLI::App* pop = add("pop", "remove and print an item of a list or priority queue", &CollectionCommand::pop);
  CLI::App* list = add("list", "print the items, one per line", &CollectionCommand::list);
  add("clear", "remove all items", &CollectionCommand::clear);

  for (CLI::App* command : {put, get, remove}) add_word(command, "KEY", "left out for a list or cell");
  add_word(put, "VALUE", "left out for a set");
  add_number(put, "--priority", given->priority, "in a priority queue; the lowest comes first");
  add_number(put, "--index", given->index, "replace this item of a list");
  for (CLI::App* command : {get, pop})
    add_number(command, "--index", given->index, "0 (the default) is the first item, and -1 the last");
  for (CLI::App* command : {get, list})
    command->add_flag("--local", given->local, "read without a quorum; may be stale");
  list->add_flag("--watch", given->watch, "then print every change, until Ctrl-C");
}

}  // namespace aspen::tools
