#include "core/modules/queue/protocol.h"

#include <charconv>
#include <map>

#include "core/module/access.h"

namespace aspen::coord::queue {
namespace {

Result<> check_label(const char* what, const std::string& label) {
  if (label.size() <= kLabelBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "the {} is {} bytes; at most {}", what, label.size(), kLabelBytesMax);
}

Result<> check_weight(Weight weight) {
  if (weight.items > kBatchItemsMax)
    return fail(Code::LIMIT_EXCEEDED, "the batch has {} items; at most {}", weight.items, kBatchItemsMax);
  if (weight.bytes > kItemBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "the put has {} bytes of data; at most {}", weight.bytes,
                kItemBytesMax);
  if (weight.header_bytes > kItemBytesMax)
    return fail(Code::LIMIT_EXCEEDED,
                "the items' headers take {} bytes together; at most {}: put fewer at once",
                weight.header_bytes, kItemBytesMax);
  return {};
}

size_t all_header_bytes(const Put& put) {
  return put.headers ? put.items.size() * encoded_bytes(*put.headers) : 0;
}

size_t data_bytes(const Put& put) {
  size_t bytes = 0;
  for (const Bytes& item : put.items) bytes += item.size();
  return bytes;
}

Result<Receipt> parse_receipt(const std::string& text) {
  Item item;
  const char* end = text.data() + text.size();
  const char* dot = std::from_chars(text.data(), end, item.id).ptr;
  if (dot != end) std::from_chars(dot + 1, end, item.token);
  if (receipt_of(item) != text)
    return fail(Code::INVALID_ARGUMENT, "the receipt is not one that a take returned");
  return Receipt{item.id, item.token};
}

Result<Step> atomic_step(std::string name, Operation operation) {
  ASPEN_CHECK(module::check_name("queue name", name));
  return make_step(std::move(name), Batch{{std::move(operation)}, true});
}

}  // namespace

bool Weight::add(const Operation& operation) {
  size_t count = std::holds_alternative<Redrive>(operation) ? kBatchItemsMax : 0;
  if (const auto* take = std::get_if<Take>(&operation)) count = take->count;
  if (const auto* settle = std::get_if<Settle>(&operation)) count = settle->receipts.size();
  if (const auto* leave = std::get_if<Leave>(&operation)) count = leave->releases;
  if (const auto* put = std::get_if<Put>(&operation)) {
    count = std::max<size_t>(put->items.size(), put->headers ? 2 : 1);  // headers take one more row
    bytes += data_bytes(*put);
    header_bytes += all_header_bytes(*put);
  }
  items += std::max<size_t>(count, 1);
  return check_weight(*this).has_value();
}

Result<> check_delay(const char* what, DurationNs delay) {
  if (delay < 0) return fail(Code::INVALID_ARGUMENT, "the {} must not be negative", what);
  if (delay > kDelayMax)
    return fail(Code::LIMIT_EXCEEDED, "the {} is {} s; at most 10 years", what, delay / kSecond);
  return {};
}

Result<> check(const Settings& settings) {
  ASPEN_CHECK(check_delay("back-off", settings.backoff));
  return check_delay("deduplication window", settings.dedup_window);
}

Result<> check(const Put& put) {
  if (put.headers) ASPEN_CHECK(module::check_headers(*put.headers));
  ASPEN_CHECK(check_weight({put.items.size(), data_bytes(put), all_header_bytes(put)}));
  ASPEN_CHECK(check_delay("delay", put.delay));
  ASPEN_CHECK(check_label("key", put.key));
  ASPEN_CHECK(check_label("deduplication id", put.dedup_id));
  return check(put.settings);
}

Result<Settle> make_settle(const std::vector<std::string>& receipts, Action action, DurationNs delay,
                           std::string reason) {
  ASPEN_CHECK(check_weight({receipts.size()}));
  ASPEN_CHECK(check_delay("delay", delay));
  size_t size = std::min(reason.size(), kReasonBytesMax);
  while (size > 0 && (static_cast<uint8_t>(reason[size]) & 0xc0U) == 0x80) --size;  // inside a character
  reason.resize(size);
  Settle settle{.action = action, .delay = delay, .reason = std::move(reason)};
  for (const std::string& text : receipts) {
    ASPEN_TRY(settle.receipts.emplace_back(), parse_receipt(text));
  }
  return settle;
}

Bytes encode_reply(Reply reply) {
  std::vector<ItemHeaders> all;
  for (Outcome& outcome : reply.outcomes) {
    for (Item& item : outcome.items) {
      if (!item.headers.empty()) all.push_back({item.id, std::move(item.headers)});
    }
  }
  if (!all.empty()) reply.headers.emplace(std::move(all));
  return codec::encode(reply);
}

Result<Reply> decode_reply(BytesView bytes) {
  ASPEN_TRY(Reply reply, codec::decode<Reply>(bytes, "queue reply"));
  if (!reply.headers) return reply;
  std::map<uint64_t, module::Headers> by_id;
  for (ItemHeaders& one : *reply.headers) by_id[one.id] = std::move(one.headers);
  for (Outcome& outcome : reply.outcomes) {
    for (Item& item : outcome.items) item.headers = by_id[item.id];
  }
  return reply;
}

size_t encoded_bytes(const module::Headers& headers) {
  constexpr size_t kLengthBytes = 5;
  return module::header_bytes(headers) + (headers.size() * kLengthBytes);
}

std::string receipt_of(const Item& item) {
  return fmt::format("{}.{}", item.id, item.token);
}

Step make_step(std::string name, const Request& request) {
  return {.kind = Kind::queue, .name = std::move(name), .body = codec::encode(request)};
}

Result<Step> enqueue_step(std::string name, Bytes data, DurationNs delay, std::string key,
                          std::string dedup_id) {
  Put put{{std::move(data)}, delay, std::move(key), std::move(dedup_id)};
  ASPEN_CHECK(check(put));
  return atomic_step(std::move(name), std::move(put));
}

Result<Step> ack_step(std::string name, const std::string& receipt) {
  ASPEN_TRY(Settle settle, make_settle({receipt}, Action::ack));
  return atomic_step(std::move(name), std::move(settle));
}

}  // namespace aspen::coord::queue
