// aspen queue: put, take, peek, list, dead, retry, discard, remove.
#include "tools/support/headers.h"
#include "tools/support/line_input.h"
#include "tools/support/streams.h"

namespace aspen::tools {
namespace {

constexpr const char* kQueuePutHelp =
    R"(Prints each item's id once it is durable. Without DATA, each line of standard input is one item.

Examples:
  aspen queue put emails @welcome.eml --delay 5m
  ls *.jpg | aspen queue put thumbnails)";

constexpr const char* kQueueTakeHelp =
    R"(Prints an item's data and a line end, and then acknowledges the item. Exits with 3 if --no-wait finds
none. With -o json each line is {"id","data","data_base64","key","attempt","reason","headers"}.

Examples:
  aspen queue take emails --timeout 1h
  aspen queue take emails --count 0 --no-wait)";

constexpr const char* kQueuePeekHelp =
    R"(Lists items by id, and changes nothing. Each is waiting, delayed, in_flight or dead.
With -o json each line has an item's whole data and its headers.

Examples:
  aspen queue peek emails
  aspen queue peek emails --dead --limit 1 -o json)";

struct QueueArguments {
  std::string name;
  std::string data;
  const CLI::Option* data_option = nullptr;
  std::string key;
  std::string dedup_id;
  int64_t delay_ns = 0;
  int64_t visibility_ns = 0;
  uint32_t attempts_max = 0;
  uint64_t items_max = 0;
  uint64_t count = 1;
  uint32_t limit = 10;
  std::vector<std::string> headers;
  bool dead = false;
  uint64_t id = 0;
  bool no_wait = false;
};

template <typename Function, typename... Arguments>
Result<Op> queue_call(MeshClient& client, Kind kind, Function function, const std::string& name,
                      Arguments... arguments) {
  client.restart_deadline();
  return client.run(kind, function, client.options(aspen_queue_options_init), name.c_str(), arguments...);
}

// Splits `items` into batches. Without items it only checks the name.
Result<> put_items(MeshClient& client, Format format, const QueueArguments& arguments,
                   std::span<const aspen_bytes_t> items) {
  aspen_queue_put_options_t options = client.options(aspen_queue_put_options_init);
  options.delay_ns = arguments.delay_ns;
  options.key = arguments.key.c_str();
  options.dedup_id = arguments.dedup_id.c_str();
  options.attempts_max = arguments.attempts_max;
  options.items_max = arguments.items_max;
  std::vector<std::string> header_texts = arguments.headers;
  TOOLS_TRY(const std::vector<aspen_header_t> headers, split_headers(header_texts));
  options.headers = headers.data();
  options.headers_count = headers.size();
  size_t header_bytes = 0;  // of each item
  for (const std::string& text : header_texts) header_bytes += text.size() + sizeof(uint32_t);
  for (bool first = true; first || !items.empty(); first = false) {
    size_t count = 0;
    for (size_t bytes = 0; count < std::min(items.size(), aspen_limit_get(ASPEN_LIMIT_QUEUE_BATCH_ITEMS));
         ++count) {
      bytes += items[count].size + header_bytes;
      if (count > 0 && bytes > aspen_limit_get(ASPEN_LIMIT_QUEUE_ITEM_BYTES)) break;
    }
    TOOLS_TRY(const Op op,
              client.run(Kind::WRITE, aspen_queue_put, options, arguments.name.c_str(), items.data(), count));
    const aspen_queue_change_t& change = *aspen_op_queue_change(op.get());
    for (uint64_t id = change.first_id; id < change.first_id + count; ++id) {
      format == Format::JSON ? print_json({{"id", id}, {"duplicate", change.items == 0}})
                             : fmt::print("{}\n", id);
    }
    items = items.subspan(count);
    client.restart_deadline();
  }
  return flush_answer();
}

Result<int> queue_put(const Common& common, const QueueArguments& arguments) {
  TOOLS_TRY(const std::string data, read_value(arguments.data));
  MeshClient client(common);
  const auto put = [&](const std::vector<aspen_bytes_t>& items) {
    return put_items(client, common.format, arguments, items);
  };
  if (arguments.data_option->count() > 0) {
    TOOLS_CHECK(put({{data.data(), data.size()}}));
  } else {
    TOOLS_CHECK(send_lines(client, aspen_limit_get(ASPEN_LIMIT_QUEUE_ITEM_BYTES), put));
  }
  return kExitOk;
}

Json queue_item_json(const aspen_queue_item_t& item) {
  Json document = {{"id", item.id}};
  add_bytes(document, "data", data_of(item));
  document.update({{"key", *item.key != '\0' ? Json(item.key) : Json()},
                   {"attempt", item.attempt},
                   {"reason", item.reason},
                   {"headers", Json::object()}});
  for (const aspen_header_t& header : std::span(item.headers, item.headers_count))
    document["headers"][header.name] = header.value;
  if (*item.state != '\0') document["state"] = item.state;
  return document;
}

Result<int> queue_take(const Common& common, const QueueArguments& arguments) {
  MeshClient client(common);
  aspen_queue_take_options_t options = client.options(aspen_queue_take_options_init);
  options.visibility_ns = arguments.visibility_ns;
  const auto take = arguments.no_wait ? aspen_queue_try_take : aspen_queue_take;
  for (uint64_t count = 0; (arguments.count == 0 || count < arguments.count) && !client.interrupted();
       ++count) {
    Result<Op> op = client.run(Kind::READ, take, options, arguments.name.c_str());
    if (!op && op.error().is_only(ASPEN_DEADLINE_EXCEEDED)) op.error().hint = "--timeout allows more time";
    if (!op) return std::unexpected(op.error());
    const auto items = records(aspen_op_queue_item_list, *op);
    if (items.empty()) return count == 0 ? kExitNo : kExitOk;
    const bool json = common.format == Format::JSON;
    json ? void(std::puts(json_text(queue_item_json(*items[0])).c_str()))
         : print_reply(data_of(*items[0]), true);
    if (const Result<> printed = flush_answer(); !printed) {
      std::ignore =
          client.run(Kind::WRITE, aspen_queue_nack, client.options(aspen_queue_nack_options_init),
                     arguments.name.c_str(), &items[0]->receipt, size_t{1}, ASPEN_NACK_ACTION_RELEASE, "");
      return std::unexpected(printed.error());
    }
    TOOLS_CHECK(
        queue_call(client, Kind::WRITE, aspen_queue_ack, arguments.name, &items[0]->receipt, size_t{1}));
  }
  return kExitOk;
}

Result<int> queue_list(const Common& common, const QueueArguments& arguments) {
  MeshClient client(common);
  Json rows = Json::array();
  std::string after;
  for (size_t before = SIZE_MAX; std::exchange(before, rows.size()) != rows.size();) {
    const bool all = arguments.name.empty();
    TOOLS_TRY(const Op op, queue_call(client, Kind::READ, all ? aspen_queue_list : aspen_queue_get,
                                      all ? after : arguments.name));
    for (const aspen_queue_info_t* info : records(aspen_op_queue_info_list, op)) {
      after = info->name;
      rows.push_back({{"name", info->name},
                      {"ready", info->ready},
                      {"delayed", info->delayed},
                      {"blocked", info->blocked},
                      {"in_flight", info->in_flight},
                      {"dead", info->dead},
                      {"bytes", info->bytes},
                      {"takers", info->takers},
                      {"put", info->put},
                      {"acked", info->acked},
                      {"attempts_max", info->attempts_max},
                      {"items_max", info->items_max}});
    }
    if (!all) break;
  }
  print_rows(common.format, "queues", rows,
             {"name", "ready", "delayed", "blocked", "in_flight", "dead", "takers", "acked"});
  return kExitOk;
}

Result<int> queue_dead(const Common& common, const QueueArguments& arguments) {
  MeshClient client(common);
  for (uint64_t after = 0;;) {
    TOOLS_TRY(const Op op, queue_call(client, Kind::READ, aspen_queue_dead_letters, arguments.name, after));
    const auto page = records(aspen_op_queue_item_list, op);
    Table table({"ID", "ATTEMPTS", "KEY", "DATA", "REASON"});
    for (const aspen_queue_item_t* item : page) {
      if (common.format == Format::JSON) print_json(queue_item_json(*item));
      table.add({std::to_string(item->id), std::to_string(item->attempt), display(item->key, 0),
                 display(data_of(*item), 40), display(item->reason, 0)});
    }
    if (common.format == Format::TABLE) table.print(stdout, after == 0);
    if (page.empty()) return kExitOk;
    after = page.back()->id;
  }
}

Result<int> queue_peek(const Common& common, const QueueArguments& arguments) {
  MeshClient client(common);
  Table table({"ID", "STATE", "ATTEMPTS", "KEY", "DATA", "REASON"});
  aspen_queue_peek_options_t options = client.options(aspen_queue_peek_options_init);
  uint64_t after = arguments.id;
  for (size_t left = arguments.limit; left > 0;) {
    options.count_max = static_cast<uint32_t>(std::min(left, aspen_limit_get(ASPEN_LIMIT_QUEUE_BATCH_ITEMS)));
    client.restart_deadline();
    TOOLS_TRY(const Op op,
              arguments.dead
                  ? queue_call(client, Kind::READ, aspen_queue_dead_letters, arguments.name, after)
                  : client.run(Kind::READ, aspen_queue_peek, options, arguments.name.c_str(), after));
    const auto page = records(aspen_op_queue_item_list, op);
    if (page.empty()) break;
    for (const aspen_queue_item_t* item : page.first(std::min(left, page.size()))) {
      if (common.format == Format::JSON) print_json(queue_item_json(*item));
      table.add({std::to_string(item->id), item->state, std::to_string(item->attempt), display(item->key, 0),
                 display(data_of(*item), 40), display(item->reason, 0)});
      after = item->id;
      --left;
    }
  }
  if (common.format == Format::TABLE) table.print(stdout);
  return kExitOk;
}

template <bool kDiscard>
Result<int> queue_move_dead(const Common& common, const QueueArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, queue_call(client, Kind::WRITE, kDiscard ? aspen_queue_discard : aspen_queue_redrive,
                                    arguments.name, arguments.id));
  const char* done = kDiscard ? "discarded" : "redriven";
  const uint64_t count = aspen_op_queue_change(op.get())->items;
  common.format == Format::JSON ? print_json({{done, count}}) : fmt::print("{} {}\n", count, done);
  return kExitOk;
}

Result<int> queue_delete(const Common& common, const QueueArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(queue_call(client, Kind::WRITE, aspen_queue_delete, arguments.name));
  common.format == Format::JSON ? print_json({{"deleted", arguments.name}})
                                : print_reply(arguments.name + " is deleted", true);
  return kExitOk;
}

}  // namespace

void add_queue(Program& program) {
  CLI::App* group =
      program.group("queue", "put, take and inspect the items of work queues",
                    "A queue is durable, and is created by its first put or take (docs/guides/queues.md).");
  auto arguments = std::make_shared<QueueArguments>();
  const auto add = [&](const char* name, const char* description, decltype(&queue_put) run,
                       std::string help = {}) {
    if (help.empty()) help = fmt::format("Examples:\n  aspen queue {} emails", name);
    CLI::App* command = program.command(group, name, description, help, [&program, arguments, run] {
      return run(program.common(), *arguments);
    });
    command->add_option("NAME", arguments->name, "the queue's name")
        ->option_text(" ")
        ->required(run != queue_list);
    program.add_network(command, "for each operation");
    return command;
  };
  const auto number = [](CLI::App* command, const char* name, auto& value, const char* description) {
    return command->add_option(name, value, description)
        ->option_text("N")
        ->transform(Program::whole_number());
  };
  CLI::App* put = add("put", "append items", queue_put, kQueuePutHelp);
  CLI::Option* data =
      put->add_option("DATA", arguments->data, "the item: text, @FILE, or - for all of standard input");
  arguments->data_option = data->option_text(" ");
  Program::add_time(put, "--delay", arguments->delay_ns, "before the first delivery");
  put->add_option("--key", arguments->key, "items with the same key are delivered one at a time, in order");
  put->add_option("--dedup-id", arguments->dedup_id, "a later put with the same id adds nothing")
      ->needs(data);
  put->add_option("-H,--header", arguments->headers, "a header of each item; repeatable")
      ->option_text("NAME=VALUE")
      ->allow_extra_args(false);
  number(put, "--attempts-max", arguments->attempts_max, "set the queue's deliveries per item; initially 5");
  number(put, "--items-max", arguments->items_max, "set the queue's capacity; initially 10 million");

  CLI::App* take = add("take", "print and acknowledge items", queue_take, kQueueTakeHelp);
  number(take, "--count", arguments->count, "how many; default: 1; 0: no limit");
  take->add_flag("--no-wait", arguments->no_wait, "exit when no item is ready");
  Program::add_time(take, "--visibility", arguments->visibility_ns,
                    "until redelivery if this command dies; default: 30s");

  CLI::App* peek = add("peek", "show items without taking them", queue_peek, kQueuePeekHelp);
  number(peek, "--limit", arguments->limit, "how many; default: 10")->check(CLI::Range(1, 100'000));
  number(peek, "--after", arguments->id, "only items with higher ids");
  peek->add_flag("--dead", arguments->dead, "show dead letters instead");

  add("list", "show the counts of all queues, or of one", queue_list);
  add("dead", "list dead letters", queue_dead);
  for (CLI::App* command : {add("retry", "append dead letters to the queue again", queue_move_dead<false>),
                            add("discard", "delete dead letters", queue_move_dead<true>)}) {
    number(command, "ID", arguments->id, "of one dead letter; default: all")
        ->option_text(" ")
        ->check(CLI::Range(uint64_t{1}, UINT64_MAX));
  }
  add("remove", "delete a queue with all its items", queue_delete);
}

}  // namespace aspen::tools
