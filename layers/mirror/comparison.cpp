#include "layers/mirror/comparison.hpp"

namespace mirror {
namespace {

constexpr size_t kPiecesMax = 4;
constexpr size_t kRoundRangesMax = 4096;
constexpr size_t kOpenRangesMax = 1 << 20;  // an honest source needs 3 * kRoundRangesMax for each level
constexpr size_t kFingerprintBytes = 6;
constexpr char kSame = 0, kDiffers = 1, kEmpty = 2;

size_t shared_size(string_view a, string_view b) {
  return static_cast<size_t>(std::ranges::mismatch(a, b).in1 - a.begin());
}

string fingerprint_bytes(uint64_t fingerprint) {
  return {reinterpret_cast<const char*>(&fingerprint), kFingerprintBytes};
}

}  // namespace

Comparison::Span Comparison::span_of(const Range& range) const {
  const size_t begin = snapshot_.lower_bound(range.low);
  return {begin, range.high.empty() ? snapshot_.size() : std::max(begin, snapshot_.lower_bound(range.high))};
}

// Takes the newest ranges, so that few are open at a time.
std::vector<Comparison::Range> Comparison::next_round() {
  const auto first = open_.end() - static_cast<ptrdiff_t>(std::min(open_.size(), kRoundRangesMax));
  std::vector<Range> round(std::make_move_iterator(first), std::make_move_iterator(open_.end()));
  open_.erase(first, open_.end());
  return round;
}

// For each piece: varint(single + 2 * (0 if it is the last of its range, else 1 + the bytes that its upper
// bound shares with its lower)), bytes(the rest of that bound) unless it is the last, and its fingerprint.
string Comparison::describe() {
  string out;
  for (const Range& range : next_round()) {
    const auto [begin, end] = span_of(range);
    const size_t count = std::clamp<size_t>(end - begin, 1, kPiecesMax);
    string low = range.low;
    for (size_t piece = 1, from = begin; piece <= count; ++piece) {
      const size_t to = begin + (end - begin) * piece / count;
      const bool single = to - from <= 1;
      string high = range.high;
      if (piece == count) {
        put_varint(out, single);
      } else {
        const string_view next = snapshot_.entry(to).key;
        high = next.substr(0, shared_size(snapshot_.entry(to - 1).key, next) + 1);
        const size_t shared = shared_size(low, high);
        put_varint(out, single + 2 * (1 + shared));
        put_bytes(out, string_view(high).substr(shared));
      }
      out += fingerprint_bytes(snapshot_.fingerprint(from, to));
      pieces_.push_back({{std::exchange(low, high), high}, single});
      from = to;
    }
  }
  return out;
}

string Comparison::judge(string_view description) {
  Decoder in(description);
  string verdicts;
  for (const Range& range : next_round()) {
    string low = range.low;
    for (size_t count = 1, shared = 1; shared != 0; ++count) {
      const uint64_t head = in.varint();
      shared = head / 2;
      const string high = shared == 0 ? range.high : low.substr(0, shared - 1).append(in.bytes());
      if (count > kPiecesMax || high.size() > 8192 || open_.size() > kOpenRangesMax)
        throw Error(Code::kProtocol, "the source's ranges exceed the limits of a comparison");
      pieces_.push_back({{std::exchange(low, high), high}, head % 2 == 1});
      const auto [begin, end] = span_of(pieces_.back().range);
      const bool same = in.fixed(kFingerprintBytes) == fingerprint_bytes(snapshot_.fingerprint(begin, end));
      verdicts += same ? kSame : begin == end ? kEmpty : kDiffers;
    }
  }
  settle(verdicts);
  return verdicts;
}

void Comparison::settle(string_view verdicts) {
  if (verdicts.size() != pieces_.size()) throw Error(Code::kProtocol, "the verdicts do not match the ranges");
  for (size_t i = 0; i < pieces_.size(); ++i) {
    if (verdicts[i] == kSame) continue;
    if (verdicts[i] == kDiffers && !pieces_[i].single) {
      open_.push_back(std::move(pieces_[i].range));
    } else if (const Span span = span_of(pieces_[i].range); span.first != span.second) {
      if (differences_.size() == kEntriesMax) throw Error(Code::kProtocol, "the source's ranges overlap");
      differences_.push_back(span);
    }
  }
  pieces_.clear();
}

std::vector<Comparison::Span> Comparison::differences() {
  std::ranges::sort(differences_);
  return std::move(differences_);
}

}  // namespace mirror
