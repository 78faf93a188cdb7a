// Services, channels and queues.
#include "layers/console/request.hpp"

namespace console {
namespace {

constexpr uint32_t kSubscriptionBytes = 8 << 20;

// The keepers of layers/secrets serve under that layer's prefix, and answer with secret values.
bool is_keeper(const Request& r, const std::string& target) {
  const auto layer = r.settings.layers.find("secrets");
  const bool moved = layer != r.settings.layers.end() && layer->second.contains("prefix");
  return target.starts_with("secrets/") || (moved && target.starts_with(layer->second.at("prefix")));
}

Json services(const Request& r) {
  return page_json(json_list(r.wait(r.node.rpc_services({r.timeout})), [](const auto& service) {
    return CONSOLE_FIELDS(service, name, methods, providers);
  }));
}

Json call(const Request& r) {
  const std::string target = r.text("target");
  if (is_keeper(r, target))
    throw Refusal(403, "SECRET", "the console never shows secret values; use `aspen secret`");
  const aspen::Body request = r.value();
  const aspen::RpcBody reply = r.wait(r.node.rpc_call(
      target, request.data, request.encoding,
      {.timeout = r.timeout, .provider = r.text("provider"), .idempotency_key = r.text("idempotency_key")}));
  return value_json(reply.data, reply.encoding == aspen::Encoding::kJson, kValueBytesMax);
}

Json publish(const Request& r) {
  const aspen::PublishReport report =
      r.wait(r.node.channel_publish_report(r.text("channel"), r.value("").data, {.timeout = r.timeout}));
  return CONSOLE_FIELDS(report, attempted, delivered, refused, reasons);
}

// A reader that falls behind loses the oldest messages, so that a browser never slows a publisher.
EventSource subscribe(const Request& r) {
  const auto subscription = std::make_shared<aspen::Subscription>(r.wait(r.node.channel_subscribe(
      r.text("pattern"),
      {.timeout = r.timeout, .overflow = aspen::Overflow::kDropOldest, .queue_bytes = kSubscriptionBytes})));
  const auto next = std::make_shared<std::optional<aspen::Op<std::vector<aspen::ChannelMessage>>>>();
  const size_t bytes_max = r.flag("preview") ? kPreviewBytes : kValueBytesMax;
  return [subscription, next, bytes_max]() -> std::optional<std::string> {
    if (!*next) next->emplace(subscription->next({.timeout = aspen::kForever, .count_max = 256}));
    if (!(*next)->wait_for(kTick)) return "";
    const std::vector<aspen::ChannelMessage> messages = std::exchange(*next, std::nullopt)->get();
    if (messages.empty()) return std::nullopt;
    std::string text;
    for (const aspen::ChannelMessage& message : messages) {
      Json made = CONSOLE_FIELDS(message, channel, publisher, sequence, missed, headers);
      made["value"] = value_json(message.data, false, bytes_max);
      text += event_text("message", made);
    }
    return text;
  };
}

Json queue_json(const aspen::QueueInfo& queue) {
  return CONSOLE_FIELDS(queue, name, ready, delayed, blocked, in_flight, dead, bytes, takers, put, acked,
                        attempts_max, items_max);
}

Json queues(const Request& r) {
  return page_by_name(r, "name", [&r](const std::string& after) {
    return json_list(r.wait(r.node.queue_list(after, {r.timeout})), queue_json);
  });
}

Json queue_items(const Request& r) {
  const std::string name = r.text("name");
  const uint64_t after = r.number("after");
  const auto read = [&](uint64_t from, uint32_t count) {
    return r.wait(r.flag("dead") ? r.node.queue_dead_letters(name, from, {r.timeout})
                                 : r.node.queue_peek(name, from, {.timeout = r.timeout, .count_max = count}));
  };
  const std::vector<aspen::QueueItem> items = read(after, kRowsDefault);
  const bool more = !items.empty() && !read(items.back().id, 1).empty();
  const auto describe = [](const aspen::QueueItem& item) {
    Json made = CONSOLE_FIELDS(item, id, key, attempt, reason, headers, state);
    made["value"] = value_json(item.data, false, kPreviewBytes);
    return made;
  };
  return page_json(json_list(items, describe), more ? Json(items.back().id) : Json());
}

// The engine reads the id 0 as all dead letters, so a client has to ask for that in words.
uint64_t dead_letter(const Request& r) {
  if (r.flag("all") == (r.number("id") != 0)) bad_request("give the `id` of a dead letter, or `all`");
  return r.number("id");
}

Json queue_put(const Request& r) {
  const aspen::QueuePutOptions options{
      .timeout = r.timeout, .key = r.text("key"), .dedup_id = r.text("dedup_id")};
  return {{"id", r.wait(r.node.queue_put(r.text("name"), {r.value("").data}, options)).first_id}};
}

Json redrive(const Request& r) {
  return {{"items", r.wait(r.node.queue_redrive(r.text("name"), dead_letter(r), {r.timeout})).items}};
}

Json discard(const Request& r) {
  return {{"items", r.wait(r.node.queue_discard(r.text("name"), dead_letter(r), {r.timeout})).items}};
}

}  // namespace

void add_message_routes(Routes& routes) {
  const auto queue = [](const Request& r) {
    return queue_json(r.wait(r.node.queue_get(r.text("name"), {r.timeout})));
  };
  routes.insert(routes.end(), {
                                  {"services/list", kReads, "", services},
                                  {"services/call", kWrites, "target VALUE provider? idempotency_key?", call},
                                  {"channels/publish", kWrites, "channel VALUE", publish},
                                  {"channels/subscribe", kReads, "pattern preview:flag?", {}, subscribe},
                                  {"queues/list", kReads, "prefix? after? limit:number?", queues},
                                  {"queues/get", kReads, "name", queue},
                                  {"queues/items", kReads, "name dead:flag? after:number?", queue_items},
                                  {"queues/put", kWrites, "name VALUE key? dedup_id?", queue_put},
                                  {"queues/redrive", kWrites, "name id:number? all:flag?", redrive},
                                  {"queues/discard", kWrites, "name id:number? all:flag?", discard},
                              });
}

}  // namespace console
