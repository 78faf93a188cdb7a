#include "tools/commands/top_screen.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>

namespace aspen::tools {
namespace {

std::string short_number(double value) {
  size_t unit = 0;
  for (; value >= 9999.5 && unit < 6; ++unit) value /= 1000;
  const int decimals = value != std::floor(value) && value < (unit > 0 ? 99.95 : 9.95) ? 1 : 0;
  return fmt::format("{:.{}f}{}", value, decimals, unit > 0 ? std::string(1, "kMGTPE"[unit - 1]) : "");
}

std::string sparkline(const std::deque<double>& rates) {
  constexpr const char* kBars[] = {"▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"};
  std::string text(kTrendLength - rates.size(), ' ');
  for (const double rate : rates)
    text += kBars[rate > 0 ? static_cast<size_t>(std::ceil(rate / std::ranges::max(rates) * 7)) : 0];
  return text;
}

std::string table_line(const TopTable& table, const TopRow& row, const std::string& trend, size_t width) {
  constexpr size_t kNameWidthMin = 14, kWidthForTrend = 70, kWidthMax = 120;
  std::string cells;
  size_t used = 0;
  for (size_t i = 0; i < table.columns.size(); ++i) {
    const TopColumn& column = table.columns[i];
    const double* number = std::get_if<double>(&row.cells[i]);
    const std::string text = number != nullptr ? short_number(*number) : std::get<std::string>(row.cells[i]);
    if (column.width == 0) {
      const size_t name_width = std::max(kNameWidthMin, std::min(width, kWidthMax) / 3);
      return fit(fit(row.name, name_width) + cells + " " + text, width);
    }
    cells += " " + (column.text ? fit(text, column.width) : fmt::format("{:>{}}", text, column.width));
    used += 1 + column.width;
  }
  if (width >= kWidthForTrend) {
    cells += " " + trend;
    used += 1 + kTrendLength;
  }
  return fit(row.name, std::clamp(width, used + kNameWidthMin, kWidthMax) - used) + cells;
}

}  // namespace

void TopScreen::press(char key) {
  if (key == 'j') ++scrolled_;
  if (key == 'k' && scrolled_ > 0) --scrolled_;
  if (key == '0' || key == '\x1b') only_.reset();
  if (key < '1' || key > '9') return;
  only_ = key - '1';
  scrolled_ = 0;
}

std::vector<ScreenLine> TopScreen::lay_out(const TopModel& model, Terminal::Size size) {
  const std::vector<TopTable>& tables = model.tables;
  const auto takes_space = [](const TopTable& table) { return !table.optional || !table.rows.empty(); };
  const auto shown = static_cast<size_t>(std::ranges::count_if(tables, takes_space));
  const auto visible = [&](size_t table) { return only_ ? *only_ == table : takes_space(tables[table]); };
  std::vector<size_t> shares(tables.size());
  size_t left = size.rows - std::min(size.rows, 1 + (only_ ? 1 : shown));
  for (size_t before = 0; std::exchange(before, left) != left;) {
    for (size_t i = 0; i < tables.size() && left > 0; ++i) {
      if (!visible(i) || shares[i] == tables[i].rows.size()) continue;
      ++shares[i];
      --left;
    }
  }
  std::vector<ScreenLine> lines{
      {"aspen top: " + model.summary, model.alarm ? ScreenLine::alarm : ScreenLine::plain}};
  for (size_t i = 0; i < tables.size(); ++i) {
    if (!visible(i)) continue;
    const TopTable& table = tables[i];
    scrolled_ = only_ ? std::min(scrolled_, table.rows.size() - shares[i]) : 0;
    TopRow head{fmt::format("{} {}", i + 1, table.title), {}};
    if (table.rows.empty()) head.name += " (none)";
    if (shares[i] < table.rows.size()) head.name += fmt::format(" ({} of {})", shares[i], table.rows.size());
    for (const TopColumn& column : table.columns) head.cells.emplace_back(column.title);
    lines.push_back({table_line(table, head, "TREND", size.columns), ScreenLine::heading});
    for (TopRow row : std::span(table.rows).subspan(scrolled_, shares[i])) {
      row.name.insert(0, "  ");
      lines.push_back({table_line(table, row, sparkline(row.trend), size.columns),
                       row.alarm ? ScreenLine::alarm : ScreenLine::plain});
    }
  }
  return lines;
}

}  // namespace aspen::tools
