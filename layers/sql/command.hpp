// `aspen sql`.
#pragma once

#include "layers/sql/value.hpp"

namespace sql {

int run_command(aspen::PluginCommand& command);

// Prints rows on standard output as a table, JSON lines or CSV.
class Printer {
 public:
  Printer(std::string format, Strings columns);
  void row(const Json& cells);
  void flush();
  void finish();

 private:
  const std::string format_;
  const bool terminal_;
  Strings columns_;
  std::vector<Strings> table_;
  bool printed_table_ = false;
};

// Calls `run` for each statement that is typed at the terminal, until the end of input.
void prompt(const std::function<void(const std::string&)>& run);
// Removes the statements that a semicolon ends from the front of `text`.
Strings take_statements(std::string& text);

}  // namespace sql
