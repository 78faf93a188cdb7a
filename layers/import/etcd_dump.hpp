// Reads the output of `etcdctl get -w json`, a key at a time, so that memory does not depend on its size.
//
// A dump is one or more JSON documents, called pages. A page with "more" is continued by the next, which may
// repeat its last key. Errors are aspen::Error with kInvalidArgument, and name the position.
#pragma once

#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>

namespace layers::etcd {

struct Record {
  std::string key;
  std::string value;
  bool leased = false;
};

class Dump {
 public:
  // `revision` is the --rev with which all pages were read, or 0. A page's header does not show that.
  explicit Dump(uint64_t revision) : revision_(revision), pinned_(revision != 0) {}

  // Reads a file to its end.
  void read(std::FILE* file, const std::string& name, const std::function<void(Record)>& take);
  // After the last file: refuses a dump that is empty or cut short.
  void finish() const;

  uint64_t revision() const { return revision_; }

 private:
  friend class PageReader;

  uint64_t revision_;
  const bool pinned_;
  uint64_t cluster_ = 0;
  uint64_t pages_ = 0;
  // Of the pages that continue one another.
  bool more_ = false;
  uint64_t expected_ = 0;
  uint64_t seen_ = 0;
  std::string last_key_;
};

}  // namespace layers::etcd
