// Full-screen use of the terminal: the alternate screen, and keys without echo or line editing.
//
// Thread safety: none; at most one instance.
#pragma once

#include <termios.h>

#include <string>
#include <vector>

namespace aspen::tools {

struct ScreenLine {
  enum Style : uint8_t { plain, heading, alarm };
  std::string text;
  Style style = plain;
};

// Pads or cuts UTF-8 text to exactly `width` columns. Control characters are escaped.
std::string fit(std::string_view text, size_t width);

class Terminal {
 public:
  struct Size {
    size_t columns = 80, rows = 24;
  };

  // Whether standard input and output are a terminal that can move its cursor.
  static bool available();
  static Size size();

  Terminal() { enter(); }
  ~Terminal() { leave(); }
  Terminal(const Terminal&) = delete;
  Terminal& operator=(const Terminal&) = delete;

  void draw(const std::vector<ScreenLine>& lines);
  // The keys typed within the time. Up and down arrows are k and j; Ctrl-C and a closed terminal are q.
  std::string keys(int timeout_ms);

 private:
  void enter();
  void leave();

  termios saved_{};
  std::string shown_;
};

}  // namespace aspen::tools
