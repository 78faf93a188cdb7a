// A runner's scratch folders. A step controls what is in them, so links there are never followed.
#pragma once

#include "layers/ci/common.hpp"
#include "layers/support/process.hpp"

namespace ci {

// A new folder, which is deleted with this object, or by sweep() after its process has died.
class Folder {
 public:
  explicit Folder(const string& parent);
  Folder(const Folder&) = delete;
  ~Folder();

  // Makes `parent`, or the default one, and returns its absolute path.
  static string prepare(string parent);
  static void sweep(const string& parent);

  const string& path() const { return path_; }
  // A regular file; an empty Fd if it is anything else, or a link leads to it.
  layers::Fd open(const string& relative) const;
  // Its first `bytes_max` bytes, or nothing.
  string read(const string& relative, size_t bytes_max) const;
  // These replace whatever is in the way. Requires: no step runs in the folder.
  layers::Fd create(const string& relative, bool executable) const;
  // Moves the files, links and folders below `from` into the folder `to`, which keeps its other entries.
  void merge(const string& from, const string& to) const;

 private:
  void make_folders(const string& relative) const;

  string path_;
  layers::Fd lock_;
};

[[noreturn]] void fail_with_errno(const string& what);
// Of the disk that holds `path`; 0 if it has no inode left.
uint64_t free_bytes(const string& path);
// Up to `bytes_max` bytes; fewer only at the end.
string read_up_to(int fd, size_t bytes_max);

}  // namespace ci
