// Keeps a forked child from holding the engine's descriptors. O_CLOEXEC covers only a child that calls exec;
// any other would keep the parent's locks, ports and deleted files for as long as it lives.
//
//   int fd = open_private([] { return ::eventfd(0, EFD_CLOEXEC); });
//   close_private(fd);
//
// Requires: a child never uses or destroys an inherited owner of such a descriptor.
// Thread safety: any thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

namespace aspen {

// Differs between a process and all its forked descendants. Makes no system call.
uint32_t fork_generation();

// Returns the result of `open`, and its errno. A forked child closes the descriptor. Forks wait for `open`.
int open_private(const std::function<int()>& open);
void close_private(int fd);

// A child also closes the descriptors of the directory `path` and its files, including those that a library
// opened, until the private descriptor `owner` is closed. Has no effect without /proc.
void make_files_private(int owner, const std::string& path);

}  // namespace aspen
