// Keys and values are bytes; a command line and a terminal are text. This is the way there and back: hex,
// base64, files and standard input as sources, and a form for people that never sends raw control bytes to
// a terminal.
//
// Thread safety: none needed; functions.
#pragma once

#include <string>
#include <string_view>

#include "tools/support/failure.h"

namespace aspen::tools {

enum class Encoding { TEXT, HEX, BASE64 };

// The bytes `text` stands for. Errors: kUsage, naming the first bad character or the length.
Result<std::string> decode(std::string_view text, Encoding encoding);

std::string to_base64(std::string_view bytes);
bool is_utf8(std::string_view bytes);

// For people: UTF-8 as it is, everything else as \xNN, \n, \t; cut to `width` columns with an ellipsis
// (0: not cut).
std::string display(std::string_view bytes, size_t width);
// Columns a UTF-8 text takes, counting code points.
size_t columns(std::string_view text);

Result<std::string> read_file(const std::string& path, size_t bytes_max = 0);
// A value argument: the text itself, @FILE, @@text for a text that begins with one @, or - for standard
// input. Refuses more than `bytes_max` (0: what a value may have).
Result<std::string> read_value(const std::string& argument, size_t bytes_max = 0);

// Like display, but keeps backslashes, so it can be applied to text that is already escaped.
std::string escape_controls(std::string_view text);
// For errors and logs: also redacts tickets, and the user and password of a URL.
std::string safe_message(std::string_view text);

std::string_view trimmed(std::string_view text);
std::string lowercase(std::string_view text);

}  // namespace aspen::tools
