#include "tools/support/terminal.h"

#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <clocale>
#include <csignal>
#include <cwchar>

#include "tools/support/bytes_text.h"

namespace aspen::tools {
namespace {

void send_to_terminal(const std::string& text) {
  (void)std::fputs(text.c_str(), stdout);
  (void)std::fflush(stdout);
}

}  // namespace

std::string fit(std::string_view text, size_t width) {
  static const locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", nullptr);
  const locale_t before = uselocale(utf8);
  const std::string safe = escape_controls(text);
  size_t used = 0, cut = 0, used_at_cut = 0;
  for (size_t at = 0; at < safe.size() && used <= width;) {
    wchar_t letter = L'?';
    at += std::max(std::mbtowc(&letter, &safe[at], safe.size() - at), 1);
    used += std::abs(wcwidth(letter));  // -1 for a character that is not known
    if (used < width) std::tie(cut, used_at_cut) = std::pair(at, used);
  }
  uselocale(before);
  if (used <= width) return safe + std::string(width - used, ' ');
  return width == 0 ? "" : safe.substr(0, cut) + "…" + std::string(width - used_at_cut - 1, ' ');
}

bool Terminal::available() {
  const char* type = std::getenv("TERM");
  return ::isatty(STDIN_FILENO) && ::isatty(STDOUT_FILENO) &&
         (type == nullptr || std::string_view(type) != "dumb");
}

Terminal::Size Terminal::size() {
  winsize window{};
  if (::ioctl(STDOUT_FILENO, TIOCGWINSZ, &window) != 0 || window.ws_col == 0 || window.ws_row == 0) return {};
  return {window.ws_col, window.ws_row};
}

void Terminal::enter() {
  ::tcgetattr(STDIN_FILENO, &saved_);
  termios raw = saved_;
  raw.c_lflag &= ~(ICANON | ECHO | ISIG);
  raw.c_cc[VMIN] = 1;
  ::tcsetattr(STDIN_FILENO, TCSANOW, &raw);
  shown_.clear();
  send_to_terminal("\x1b[?1049h\x1b[?25l\x1b[?7l");  // alternate screen, no cursor, no wrapping
}

void Terminal::leave() {
  send_to_terminal("\x1b[?7h\x1b[?25h\x1b[?1049l");
  ::tcsetattr(STDIN_FILENO, TCSANOW, &saved_);
}

void Terminal::draw(const std::vector<ScreenLine>& lines) {
  const char* no_color = std::getenv("NO_COLOR");
  const char* styles[] = {"0", "7", no_color != nullptr && *no_color != '\0' ? "1" : "1;31"};
  const Size room = size();
  std::string text;
  for (size_t row = 0; row < room.rows; ++row) {
    const ScreenLine line = row < lines.size() ? lines[row] : ScreenLine();
    text +=
        fmt::format("\x1b[{};1H\x1b[{}m{}\x1b[0m", row + 1, styles[line.style], fit(line.text, room.columns));
  }
  if (text != shown_) send_to_terminal(shown_ = text);
}

std::string Terminal::keys(int timeout_ms) {
  pollfd input{STDIN_FILENO, POLLIN, 0};
  if (::poll(&input, 1, timeout_ms) <= 0) return "";
  char bytes[256];
  const ssize_t count = ::read(STDIN_FILENO, bytes, sizeof bytes);
  if (count <= 0) return "q";
  std::string typed;
  for (ssize_t at = 0; at < count; ++at) {
    if (bytes[at] == '\x1b' && at + 2 < count) {
      for (at += 2; at + 1 < count && bytes[at] < '@';) ++at;  // to the sequence's final byte
      if (bytes[at] == 'A' || bytes[at] == 'B') typed += bytes[at] == 'A' ? 'k' : 'j';
    } else if (bytes[at] == '\x1a') {  // Ctrl-Z
      leave();
      ::kill(0, SIGTSTP);
      enter();
    } else {
      typed += bytes[at] == '\x03' || bytes[at] == '\x1c' ? 'q' : bytes[at];
    }
  }
  return typed;
}

}  // namespace aspen::tools
