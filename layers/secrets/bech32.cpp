#include "layers/secrets/bech32.hpp"

#include <array>

namespace secrets {
namespace {

constexpr string_view kAlphabet = "qpzry9x8gf2tvdw0s3jn54khce6mua7l";
constexpr size_t kChecksumDigits = 6;

uint32_t polymod(string_view label, string_view digits) {
  constexpr std::array<uint32_t, 5> kGenerator{0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3};
  uint32_t sum = 1;
  const auto add = [&](uint32_t digit) {
    const uint32_t top = sum >> 25U;
    sum = ((sum & 0x1ffffffU) << 5U) ^ digit;
    for (size_t i = 0; i < kGenerator.size(); ++i) sum ^= ((top >> i) & 1U) != 0 ? kGenerator[i] : 0;
  };
  for (const unsigned char c : label) add(c >> 5U);
  add(0);
  for (const unsigned char c : label) add(c & 31U);
  for (const unsigned char digit : digits) add(digit);
  return sum;
}

// Bits that are left over are padded when splitting bytes, and dropped when joining them.
string regroup(string_view groups, unsigned from, unsigned to) {
  string result;
  uint32_t held = 0;
  unsigned bits = 0;
  for (const unsigned char group : groups) {
    held = (held << from) | group;
    for (bits += from; bits >= to; bits -= to)
      result += static_cast<char>((held >> (bits - to)) & ((1U << to) - 1));
  }
  if (bits > 0 && to < from) result += static_cast<char>((held << (to - bits)) & ((1U << to) - 1));
  return result;
}

}  // namespace

string lower_case(string_view text) {
  string result(text);
  for (char& c : result) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return result;
}

string upper_case(string_view text) {
  string result(text);
  for (char& c : result) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  return result;
}

string to_bech32(string_view label, string_view bytes) {
  const string lower = lower_case(label);
  string digits = regroup(bytes, 8, 5);
  const uint32_t sum = polymod(lower, digits + string(kChecksumDigits, '\0')) ^ 1U;
  for (size_t i = kChecksumDigits; i-- > 0;) digits += static_cast<char>((sum >> (5 * i)) & 31U);
  string text = lower + '1';
  for (const unsigned char digit : digits) text += kAlphabet[digit];
  return lower == label ? text : upper_case(text);
}

std::optional<string> from_bech32(string_view label, string_view text) {
  const string lower = lower_case(label), given = lower_case(text);
  if (!given.starts_with(lower + '1') || given.size() <= lower.size() + kChecksumDigits) return std::nullopt;
  string digits;
  for (const char c : given.substr(lower.size() + 1)) {
    const size_t digit = kAlphabet.find(c);
    if (digit == string_view::npos) return std::nullopt;
    digits += static_cast<char>(digit);
  }
  if (polymod(lower, digits) != 1) return std::nullopt;
  return regroup(digits.substr(0, digits.size() - kChecksumDigits), 5, 8);
}

}  // namespace secrets
