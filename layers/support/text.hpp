// Text as the `aspen` command reads and prints it (docs/operating/command-line.md), for the commands of
// layers.
//
// The parsers throw aspen::UsageError, which names the cause.
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace layers {

uint64_t parse_count(std::string_view text);
uint64_t parse_size(std::string_view text);
std::chrono::nanoseconds parse_duration(std::string_view text);

// The argument itself, @FILE, or - for standard input. `bytes_max` 0: the store's largest value.
std::string read_value(const std::string& argument, size_t bytes_max = 0);
std::string read_file(const std::string& path, size_t bytes_max = 0);
// A file that a person saved, as UTF-8: drops a byte order mark and converts UTF-16. Line ends are kept.
std::string decode_text_file(std::string_view bytes);

bool is_utf8(std::string_view bytes);
// For a terminal: escapes control characters and invalid UTF-8, and cuts to `width` columns unless that is 0.
std::string display(std::string_view bytes, size_t width = 0);
// For errors and logs: escapes control characters, and redacts tickets and the passwords of URLs.
std::string safe_message(std::string_view text);

std::string to_hex(std::string_view bytes);
std::string to_base64(std::string_view bytes);
std::optional<std::string> from_hex(std::string_view text);
std::optional<std::string> from_base64(std::string_view text);

// An aligned table on standard output. Cells are escaped with display().
void print_table(std::vector<std::string> head, const std::vector<std::vector<std::string>>& rows);

}  // namespace layers
