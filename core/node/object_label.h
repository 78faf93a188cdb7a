// The name or key that an operation is about. A usual one needs no allocation.
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace aspen::node {

class ObjectLabel {
 public:
  static constexpr size_t kBytesMax = 4096;  // the rest is cut off

  ObjectLabel() = default;
  explicit ObjectLabel(std::string_view text) { append(text); }

  void append(std::string_view part) {
    part = part.substr(0, kBytesMax - size_);
    if (size_ + part.size() <= short_.size()) {
      part.copy(short_.data() + size_, part.size());
    } else {
      if (long_.empty()) long_ = view();
      long_ += part;
    }
    size_ += part.size();
  }
  std::string_view view() const { return {long_.empty() ? short_.data() : long_.data(), size_}; }

 private:
  size_t size_ = 0;
  std::array<char, 48> short_{};
  std::string long_;
};

}  // namespace aspen::node
