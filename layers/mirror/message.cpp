#include "layers/mirror/message.hpp"

namespace mirror {

void put_varint(string& out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) out += static_cast<char>(value | 0x80);
  out += static_cast<char>(value);
}

void put_bytes(string& out, string_view bytes) {
  put_varint(out, bytes.size());
  out += bytes;
}

uint64_t Decoder::varint() {
  uint64_t value = 0;
  for (unsigned shift = 0; shift < 64; shift += 7) {
    const auto byte = static_cast<uint8_t>(fixed(1)[0]);
    value |= static_cast<uint64_t>(byte & 0x7f) << shift;
    if (byte < 0x80) return value;
  }
  throw Error(Code::kProtocol, "a message has a number that is too long");
}

string_view Decoder::fixed(uint64_t size) {
  if (size > rest_.size()) throw Error(Code::kProtocol, "a message ends early");
  const string_view taken = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return taken;
}

void put_change(string& out, const Change& change) {
  put_bytes(out, change.key);
  put_varint(out, change.value ? change.value->size() + 1 : 0);
  if (change.value) out += *change.value;
}

Change take_change(Decoder& in) {
  Change change{in.bytes(), {}};
  if (const uint64_t size = in.varint()) change.value = in.fixed(size - 1);
  return change;
}

void put_published(string& out, const aspen::ChannelMessage& message) {
  put_bytes(out, message.channel);
  put_bytes(out, message.data);
  put_varint(out, message.missed);
  put_varint(out, message.headers.size());
  for (const auto& [name, value] : message.headers) put_change(out, {name, value});
}

aspen::ChannelMessage take_published(Decoder& in) {
  aspen::ChannelMessage message{
      .channel = string(in.bytes()), .data = string(in.bytes()), .missed = in.varint()};
  for (uint64_t count = in.varint(); count > 0; --count) {
    const Change header = take_change(in);
    message.headers[string(header.key)] = header.value.value_or("");
  }
  return message;
}

const Message& Message::expect(string_view type) const {
  if (is(type)) return *this;
  throw Error(Code::kProtocol, "got the message " + ticked(text(header, "type")) + ", not " + ticked(type));
}

Strings to_parts(const Message& message) {
  string whole;
  put_bytes(whole, layers::json_text(message.header));
  whole += message.body;
  Strings parts;
  for (size_t at = 0; at < whole.size(); at += kMiB)
    parts.emplace_back(1, at + kMiB < whole.size() ? '\1' : '\0').append(whole, at, kMiB);
  return parts;
}

void Inbox::add(string_view part) {
  if (part.empty() || partial_.size() + part.size() > kMessageBytesMax)
    throw Error(Code::kProtocol, "a message is empty, or has more than 128 MiB");
  partial_ += part.substr(1);
  if (part[0] != 0) return;
  const string whole = std::exchange(partial_, {});
  Decoder in(whole);
  const string_view header = in.bytes();
  if (header.size() > 64 << 10) throw Error(Code::kProtocol, "a message's header has more than 64 KiB");
  messages_.push_back({layers::parse_json(header), string(in.rest())});
}

Message Inbox::take() {
  Message message = std::move(messages_.front());
  messages_.pop_front();
  return message;
}

}  // namespace mirror
