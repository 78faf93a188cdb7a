// The zeros with which the kernel has filled a cached page beyond the end of a file.
//
// When the kernel learns that the file has grown, it writes a mapping's changed page up to the new size. The
// padding would then replace what another mount has appended. Zeros that a program writes over data are not
// padding, because that data has first reached the page through a read or a write.
//
// Thread safety: none.
#pragma once

#include <unistd.h>

#include <cstdint>
#include <map>
#include <string_view>

namespace layers::fuse {

class PagePadding {
 public:
  // A read has met the end of the file.
  void add(uint64_t file_size) {
    if (file_size % page_bytes() == 0) return;
    if (starts_.size() == kPagesMax) starts_.erase(starts_.begin());
    starts_[file_size - file_size % page_bytes() + page_bytes()] = file_size;
  }

  // The kernel has read or written these bytes.
  void fill(uint64_t start, uint64_t end) {
    if (start >= end) return;
    const auto last = starts_.erase(starts_.upper_bound(start), starts_.upper_bound(end));
    if (last != starts_.end() && last->second < end) last->second = end;
  }

  // The parts of written pages that are not padding, by offset.
  std::map<uint64_t, std::string_view> strip(uint64_t offset, std::string_view pages) const {
    std::map<uint64_t, std::string_view> parts;
    for (auto each = starts_.upper_bound(offset); each != starts_.end() && !pages.empty(); ++each) {
      const auto [end, start] = *each;
      std::string_view part = pages.substr(0, end - offset);
      pages.remove_prefix(part.size());
      while (offset + part.size() > start && part.ends_with('\0')) part.remove_suffix(1);
      if (!part.empty()) parts[offset] = part;
      offset = end;
    }
    if (!pages.empty()) parts[offset] = pages;
    return parts;
  }

 private:
  // A reader can reach the new end before the kernel has written the page with the old end.
  static constexpr size_t kPagesMax = 16;

  static uint64_t page_bytes() { return static_cast<uint64_t>(getpagesize()); }

  std::map<uint64_t, uint64_t> starts_;  // by the end of their page
};

}  // namespace layers::fuse
