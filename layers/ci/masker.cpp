#include "layers/ci/masker.hpp"

#include <algorithm>

namespace ci {
namespace {

constexpr size_t kTellingBytesMin = 8;

std::string_view trimmed(std::string_view text) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(" \t\r\n")));
  return text.substr(0, text.find_last_not_of(" \t\r\n") + 1);
}

}  // namespace

void Masker::add(std::string_view secret) {
  std::string_view rest = trimmed(secret);
  if (rest.empty()) return;
  patterns_.emplace_back(rest);
  if (rest.find('\n') == rest.npos) return;
  while (!rest.empty()) {
    const std::string_view line = rest.substr(0, rest.find('\n'));
    if (trimmed(line).size() >= kTellingBytesMin) patterns_.emplace_back(trimmed(line));
    rest.remove_prefix(std::min(rest.size(), line.size() + 1));
  }
}

std::string Masker::feed(std::string_view bytes) {
  if (patterns_.empty()) return std::string(bytes);
  held_ += bytes;
  hidden_.resize(held_.size());
  size_t safe = held_.size();
  for (const std::string& pattern : patterns_) {
    for (size_t at = 0, marked = 0; (at = held_.find(pattern, at)) != held_.npos; ++at) {
      for (marked = std::max(marked, at); marked < at + pattern.size(); ++marked) hidden_[marked] = true;
    }
    for (size_t at = held_.size() - std::min(held_.size(), pattern.size() - 1); at < safe; ++at) {
      if (held_[at] == pattern[0] && pattern.starts_with(std::string_view(held_).substr(at))) safe = at;
    }
  }
  return release(safe);
}

std::string Masker::finish() {
  // The stream may have been cut off within a secret.
  if (held_.size() >= kTellingBytesMin) hidden_.assign(held_.size(), true);
  return release(held_.size());
}

std::string Masker::release(size_t count) {
  std::string shown;
  for (size_t i = 0; i < count; ++i) {
    if (!hidden_[i]) shown += held_[i];
    if (hidden_[i] && !in_mask_) shown += "***";
    in_mask_ = hidden_[i];
  }
  held_.erase(0, count);
  hidden_.erase(hidden_.begin(), hidden_.begin() + static_cast<ptrdiff_t>(count));
  return shown;
}

}  // namespace ci
