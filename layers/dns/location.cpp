#include "layers/dns/location.hpp"

#include <cstdlib>

namespace dns {
namespace {

constexpr int64_t kAngleZero = int64_t{1} << 31U, kDegree = 3'600'000, kMinute = 60'000;
constexpr int64_t kAltitudeZeroCm = 10'000'000, kSizeCmMax = 9'000'000'000;

[[noreturn]] void refuse_location() {
  refuse("a location is such as `52 22 23.5 N 4 53 32 E 10m`, with up to three sizes after it");
}

std::string_view take_word(Words& words) {
  if (words.empty()) refuse_location();
  const std::string_view text = words[0].text;
  words = words.subspan(1);
  return text;
}

// The number times `scale`, which is a power of 10.
int64_t parse_decimal(std::string_view text, int64_t scale, int64_t min, int64_t max) {
  const bool negative = text.starts_with('-');
  text.remove_prefix(negative ? 1 : 0);
  const std::string_view whole = text.substr(0, text.find('.'));
  int64_t number = parse_number(whole, UINT32_MAX) * scale;
  for (size_t at = whole.size() + 1; at < text.size(); ++at)
    number += parse_number(text.substr(at, 1), 9) * (scale /= 10);
  if (negative) number = -number;
  if (number < min || number > max) refuse(cited(text) + " is out of range in a location");
  return number;
}

int64_t parse_centimetres(std::string_view text, int64_t min, int64_t max) {
  return parse_decimal(text.substr(0, text.size() - (text.ends_with('m') ? 1 : 0)), 100, min, max);
}

std::string take_angle(Words& words, std::string_view plus, std::string_view minus, uint32_t degrees_max) {
  const auto has_number = [&] {
    return !words.empty() && !words[0].text.empty() && is_digit(words[0].text[0]);
  };
  int64_t angle = parse_number(take_word(words), degrees_max) * kDegree;
  if (has_number()) angle += parse_number(take_word(words), 59) * kMinute;
  if (has_number()) angle += parse_decimal(take_word(words), 1000, 0, kMinute - 1);
  const std::string_view side = take_word(words);
  if (angle > degrees_max * kDegree || (!same_word(side, plus) && !same_word(side, minus))) refuse_location();
  return number_bytes(static_cast<uint32_t>(kAngleZero + (same_word(side, plus) ? angle : -angle)), 4);
}

std::string decimal_text(int64_t number, int64_t scale) {
  return (number < 0 ? "-" : "") + std::to_string(std::abs(number) / scale) + '.' +
         std::to_string(scale + std::abs(number) % scale).substr(1);
}

}  // namespace

std::string parse_location(Words words) {
  std::string place = take_angle(words, "N", "S", 90);
  place += take_angle(words, "E", "W", 180);
  const int64_t altitude =
      parse_centimetres(take_word(words), -kAltitudeZeroCm, UINT32_MAX - kAltitudeZeroCm);
  std::string head(1, 0);  // the version
  for (const char* otherwise : {"1", "10000", "10"}) {
    int64_t size = parse_centimetres(words.empty() ? otherwise : take_word(words), 0, kSizeCmMax), power = 0;
    for (; size > 9; size /= 10) ++power;
    head += static_cast<char>(size * 16 + power);
  }
  if (!words.empty()) refuse_location();
  return head + place + number_bytes(static_cast<uint32_t>(altitude + kAltitudeZeroCm), 4);
}

std::string location_text(std::string_view& data) {
  const std::string_view sizes = take_bytes(data, 4).substr(1);
  std::string text;
  for (const std::string_view sides : {"NS", "EW"}) {
    const int64_t offset = read_number(take_bytes(data, 4)) - kAngleZero, angle = std::abs(offset);
    text += std::to_string(angle / kDegree) + ' ' + std::to_string(angle % kDegree / kMinute) + ' ' +
            decimal_text(angle % kMinute, 1000) + ' ' + sides[offset < 0 ? 1 : 0] + ' ';
  }
  text += decimal_text(read_number(take_bytes(data, 4)) - kAltitudeZeroCm, 100) + 'm';
  for (const char byte : sizes) {
    int64_t size = static_cast<uint8_t>(byte) / 16;
    for (int power = static_cast<uint8_t>(byte) % 16; power > 0; --power) size *= 10;
    text += ' ' + decimal_text(size, 100) + 'm';
  }
  return text;
}

}  // namespace dns
