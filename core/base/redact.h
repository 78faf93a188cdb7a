// Removes tickets from messages. A ticket is a secret, and one that is passed as the wrong argument would
// otherwise be quoted in an error. Header-only, because the command does not link the engine's internals.
#pragma once

#include <algorithm>
#include <bitset>
#include <string>
#include <string_view>

namespace aspen {

// Replaces each ticket, and each line of a wrapped one, with "<ticket>". Node ids and hex stay.
inline std::string redact_tickets(std::string_view text) {
  constexpr std::string_view kBase32 = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
  constexpr size_t kPrefixSize = 6, kPieceSizeMin = 20, kNodeIdSize = 52, kLineSizeMin = 60,
                   kDistinctMin = 16;
  std::string result;
  bool seen = false;
  while (!text.empty()) {
    const std::string_view run = text.substr(0, std::max<size_t>(1, text.find_first_not_of(kBase32)));
    text.remove_prefix(run.size());
    std::bitset<256> distinct;
    for (const char letter : run) distinct.set(static_cast<unsigned char>(letter));
    const bool first = result.ends_with("aspen1") || result.ends_with("ASPEN1") || result.ends_with("Aspen1");
    const bool later = seen && run.size() != kNodeIdSize;
    const bool alone = run.size() >= kLineSizeMin && distinct.count() >= kDistinctMin;
    const bool secret = run.size() >= kPieceSizeMin && (first || later || alone);
    if (secret && first) result.resize(result.size() - kPrefixSize);
    result += secret ? "<ticket>" : run;
    seen = seen || secret;
  }
  return result;
}

}  // namespace aspen
