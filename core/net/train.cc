#include "core/net/train.h"

#include <algorithm>
#include <cstring>

#include "core/base/mutant.h"

namespace aspen::net {
namespace {

// Where the fields of a part's header are.
constexpr size_t kTagAt = 9;
constexpr size_t kNumberAt = 13;
constexpr size_t kSizeAt = 15;
constexpr size_t kOffsetAt = 17;
constexpr size_t kIndexAt = 19;

void put_u16(uint8_t* out, size_t value) {
  out[0] = static_cast<uint8_t>(value >> 8U);
  out[1] = static_cast<uint8_t>(value);
}

size_t get_u16(const uint8_t* in) {
  return (size_t{in[0]} << 8U) | in[1];
}

}  // namespace

size_t train_packet_bytes(size_t wire_bytes, size_t datagram_bytes) {
  const size_t parts = std::min(std::min(wire_bytes, kTrainBytesMax) / datagram_bytes, kTrainPartsMax);
  return parts * (datagram_bytes - kPartHeaderBytes);
}

size_t TrainCutter::write_next(uint8_t* out) {
  const BytesView load = packet_.substr(offset_, datagram_bytes_ - kPartHeaderBytes);
  std::memcpy(out, packet_.data(), kTagAt);
  std::ranges::copy(tag_, out + kTagAt);
  put_u16(out + kNumberAt, number_);
  put_u16(out + kSizeAt, packet_.size());
  put_u16(out + kOffsetAt, offset_);
  out[kIndexAt] = index_++;
  std::memcpy(out + kPartHeaderBytes, load.data(), load.size());
  offset_ += load.size();
  return kPartHeaderBytes + load.size();
}

bool is_train_part(BytesView datagram, const TrainTag& tag) {
  return datagram.size() > kPartHeaderBytes && std::memcmp(&datagram[kTagAt], tag.data(), tag.size()) == 0;
}

std::optional<Bytes> TrainJoiner::add(BytesView part, TimeNs now) {
  const uint8_t* header = byte_data(part);
  const BytesView load = part.substr(kPartHeaderBytes);
  const size_t size = get_u16(header + kSizeAt);
  const size_t offset = get_u16(header + kOffsetAt);
  if (header[kIndexAt] >= kTrainPartsMax || offset + load.size() > size) return std::nullopt;

  Train& train = bring_to_front(get_u16(header + kNumberAt), size);
  train.heard_at = now;
  const uint64_t bit = uint64_t{1} << header[kIndexAt];
  const bool repeated = (train.arrived & bit) != 0 && !ASPEN_MUTANT("net-repeated-part-counts");
  if (repeated || load.size() > train.missing_bytes) return std::nullopt;
  train.arrived |= bit;
  train.missing_bytes -= load.size();
  if (train.packet.size() < offset && !ASPEN_MUTANT("net-parts-in-arrival-order"))
    train.packet.resize(offset);
  train.packet.replace(std::min(offset, train.packet.size()), load.size(), load);
  if (train.missing_bytes > 0) return std::nullopt;

  Bytes packet = std::move(train.packet);
  held_bytes_ -= size;
  trains_.pop_front();
  return packet;
}

TrainJoiner::Train& TrainJoiner::bring_to_front(size_t number, size_t size) {
  const auto found = std::ranges::find_if(
      trains_, [&](const Train& one) { return one.number == number && one.size == size; });
  if (found != trains_.end()) {
    trains_.splice(trains_.begin(), trains_, found);
    return trains_.front();
  }
  while (trains_.size() == kTrainsMax || held_bytes_ + size > kBytesMax) drop_oldest();
  held_bytes_ += size;
  trains_.push_front({.number = number, .size = size, .missing_bytes = size});
  trains_.front().packet.reserve(size);
  return trains_.front();
}

void TrainJoiner::expire(TimeNs now) {
  while (!trains_.empty() && now - trains_.back().heard_at > kPatience) drop_oldest();
}

void TrainJoiner::drop_oldest() {
  held_bytes_ -= trains_.back().size;
  trains_.pop_back();
}

}  // namespace aspen::net
