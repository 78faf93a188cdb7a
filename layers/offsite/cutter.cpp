#include "layers/offsite/cutter.hpp"

#include <random>

namespace offsite {
namespace {

constexpr uint64_t kFineBytesMax = 128 * kMiB;
constexpr unsigned kFineBits = 8, kCoarseBits = 15;

// From 2^bits to 8 times as many bytes, and twice as many on average. The hash covers the last 64 bytes.
string_view cut_by_content(string_view bytes, unsigned bits) {
  static const auto gears = [] {
    std::array<uint64_t, 256> table{};
    std::ranges::generate(table, std::mt19937_64());  // the standard fixes this sequence
    return table;
  }();
  const size_t least = size_t{1} << bits;
  bytes = bytes.substr(0, 8 * least);
  uint64_t hash = 0;
  for (size_t i = least - 64; i < bytes.size(); ++i) {
    hash = (hash << 1U) + gears[static_cast<unsigned char>(bytes[i])];
    if (i >= least && hash >> (64 - bits) == 0) return bytes.substr(0, i);
  }
  return bytes;
}

}  // namespace

string_view Cutter::first_record(const string& part, string_view bytes) {
  if (part.empty() || part == "stores-") {
    const string_view record = cut_by_content(bytes, store_bytes_ < kFineBytesMax ? kFineBits : kCoarseBits);
    store_bytes_ += record.size();
    return record;
  }
  // Bytes without a fitting length before them, such as a manifest, count as one record.
  return bytes.size() < 4 ? bytes : bytes.substr(0, size_t{4} + load_u32(bytes));
}

}  // namespace offsite
