// Where a backup is read from: a directory, or a program that fetches its files, as from object storage.
//
// The location "fd://N/NAME" stands for such a program at the other end of the socket N. NAME is for
// messages. A request is the line `list` or `get FILE`. The answer is `ok SIZE` and that many bytes, or
// `error CODE MESSAGE`. A list has a line `SIZE FILE` for each file.
//
// Memory: one file. Thread safety: none. Blocks.
#pragma once

#include <functional>
#include <map>

#include "core/backup/backup_reader.h"

namespace aspen::node {

// Errors: INVALID_ARGUMENT if it is a URL.
Result<> check_backup_path(const std::string& path);
bool is_fetched_backup(const std::string& location);
// For messages.
std::string backup_name(const std::string& location);

using OpenFolder = std::function<Result<std::unique_ptr<journal::Directory>>(const std::string& path)>;
// Errors: those of BackupReader::open, of check_backup_path() and of the program.
Result<std::unique_ptr<BackupReader>> open_backup(const std::string& location, const OpenFolder& open_folder);

// The size after `ok`. Errors: the one that the line names; PROTOCOL.
Result<uint64_t> decode_fetch_answer(std::string_view line);
Result<std::map<std::string, uint64_t>> decode_fetch_list(std::string_view lines);

}  // namespace aspen::node
