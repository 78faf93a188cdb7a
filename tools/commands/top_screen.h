// Lays the tables of `aspen top` out on a screen of any size.
#pragma once

#include <optional>

#include "tools/commands/top_model.h"
#include "tools/support/terminal.h"

namespace aspen::tools {

class TopScreen {
 public:
  void press(char key);
  // The summary and the tables. With too few rows for all, the tables get equal shares.
  std::vector<ScreenLine> lay_out(const TopModel& model, Terminal::Size size);

 private:
  std::optional<size_t> only_;  // the table that fills the screen
  size_t scrolled_ = 0;
};

}  // namespace aspen::tools
