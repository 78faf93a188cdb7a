// Replaces secrets in a stream by ***, however the stream is cut into writes.
//
// It looks for each whole value, and for each line of it that has at least 8 bytes. Shorter lines, such as
// the braces of a JSON document, would mask unrelated text.
#pragma once

#include <string>
#include <vector>

namespace ci {

class Masker {
 public:
  void add(std::string_view secret);
  // Returns what can be shown so far, and holds back what may be the start of a secret.
  std::string feed(std::string_view bytes);
  // Returns the rest.
  std::string finish();

 private:
  std::string release(size_t count);

  std::vector<std::string> patterns_;
  std::string held_;
  std::vector<bool> hidden_;  // for each byte of held_
  bool in_mask_ = false;
};

}  // namespace ci
