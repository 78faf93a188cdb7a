// A running backup of the cluster, read file by file from the engine's tar stream. Thread safety: none.
#pragma once

#include "layers/offsite/formats.hpp"
#include "layers/support/process.hpp"

namespace offsite {

class Archive {
 public:
  Archive(const aspen::Node& node, aspen::BackupOptions options, Stop stop);
  Archive(const Archive&) = delete;
  ~Archive();

  // Reads the next file. False after the last. Throws the backup's error.
  bool next(string& name, string& content);
  // Reads a little ahead, because the engine gives up on a reader that takes nothing for 60 s.
  void sip();
  // The engine's summary. Requires: next() has returned false.
  Json finish();

 private:
  void read(string& into, size_t bytes);

  const Stop stop_;
  layers::Fd reading_, writing_;
  std::optional<aspen::Op<string>> op_;
  string ahead_;
};

}  // namespace offsite
