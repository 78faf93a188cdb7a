// Packet trains: one large QUIC packet in many ordinary datagrams, its parts (docs/reference/wire.md).
//
// A part begins like its packet, with a short header's first byte and connection id, so it is routed like any
// other. The connection's tag follows, which only its ends and those on the path know. Nothing else about a
// part is checked: a packet that was joined wrongly fails to decrypt.
//
// Thread safety: none.
#pragma once

#include <array>
#include <list>
#include <optional>

#include "core/base/bytes.h"
#include "core/base/time.h"

namespace aspen::net {

using TrainTag = std::array<uint8_t, 4>;

inline constexpr size_t kPartHeaderBytes = 20;
inline constexpr size_t kTrainPartsMax = 64;
// Of all parts with their headers: one segmented send.
inline constexpr size_t kTrainBytesMax = 65'000;

// The largest packet whose parts are all full and have at most `wire_bytes` together.
size_t train_packet_bytes(size_t wire_bytes, size_t datagram_bytes);

class TrainCutter {
 public:
  // Requires: a packet with a short header, of at most train_packet_bytes(kTrainBytesMax, datagram_bytes).
  TrainCutter(BytesView packet, size_t datagram_bytes, const TrainTag& tag, uint16_t number)
      : packet_(packet), datagram_bytes_(datagram_bytes), tag_(tag), number_(number) {}

  bool done() const { return offset_ == packet_.size(); }
  // Returns the part's size.
  size_t write_next(uint8_t* out);

 private:
  BytesView packet_;
  size_t datagram_bytes_;
  TrainTag tag_;
  uint16_t number_;
  uint8_t index_ = 0;
  size_t offset_ = 0;
};

bool is_train_part(BytesView datagram, const TrainTag& tag);

// The incomplete trains of one connection. At a limit it drops the one that has waited longest for a part.
class TrainJoiner {
 public:
  static constexpr size_t kTrainsMax = 32;
  static constexpr size_t kBytesMax = 256U << 10U;
  static constexpr DurationNs kPatience = kSecond;

  // Returns the packet that the part completes. Requires: is_train_part().
  std::optional<Bytes> add(BytesView part, TimeNs now);
  void expire(TimeNs now);
  size_t held_bytes() const { return held_bytes_; }

 private:
  struct Train {
    size_t number = 0;
    size_t size = 0;
    size_t missing_bytes = 0;
    uint64_t arrived = 0;  // a bit for each part
    TimeNs heard_at = 0;
    Bytes packet = {};  // up to the end of the furthest part
  };

  Train& bring_to_front(size_t number, size_t size);
  void drop_oldest();

  std::list<Train> trains_;  // the most recently heard first
  size_t held_bytes_ = 0;
};

}  // namespace aspen::net
