// The messages between a mirror and its source: a JSON header with a `type`, and a binary body.
//
//   message = bytes(header) body          bytes(x) = varint(size) x
//   part    = more (1 byte) piece         one part of the RPC stream; pieces add up to a message
#pragma once

#include "layers/mirror/common.hpp"

namespace mirror {

inline constexpr uint64_t kProtocol = 1;
inline constexpr size_t kMessageBytesMax = 128 * kMiB;

void put_varint(string& out, uint64_t value);
void put_bytes(string& out, string_view bytes);

// Throws kProtocol if the input ends early.
class Decoder {
 public:
  explicit Decoder(string_view input) : rest_(input) {}
  uint64_t varint();
  string_view fixed(uint64_t size);
  string_view bytes() { return fixed(varint()); }
  string_view rest() const { return rest_; }
  bool done() const { return rest_.empty(); }

 private:
  string_view rest_;
};

// An entry's new value, or its deletion.
struct Change {
  string_view key;
  std::optional<string_view> value;
};
void put_change(string& out, const Change& change);
Change take_change(Decoder& in);

// Only the channel, data, headers and `missed`.
void put_published(string& out, const aspen::ChannelMessage& message);
aspen::ChannelMessage take_published(Decoder& in);

struct Message {
  Json header;
  string body{};

  bool is(string_view type) const { return text(header, "type") == type; }
  // Throws kProtocol if it has another type.
  const Message& expect(string_view type) const;
};

Strings to_parts(const Message& message);

// Puts messages together again.
class Inbox {
 public:
  void add(string_view part);
  const Message* front() const { return messages_.empty() ? nullptr : &messages_.front(); }
  // Requires: front().
  Message take();

 private:
  string partial_;
  std::deque<Message> messages_;
};

}  // namespace mirror
