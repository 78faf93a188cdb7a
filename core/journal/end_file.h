// The file END says up to which record a journal is durable.
//
// A lost block can take the last frames together with the mark that follows them. The rest then looks like a
// journal whose last write was torn. END is written after each sync and is not synced itself, so it may be
// behind, but never ahead. One that is damaged, missing or of another journal says nothing.
//
//   END := u64 journal, u64 sequence, u32 CRC-32C of both
//
// Thread safety: one call at a time.
#pragma once

#include "core/journal/directory.h"

namespace aspen::journal {

class EndFile {
 public:
  // The sequence of a durable record of that journal, or 0.
  static uint64_t read(Directory& directory, uint64_t journal);

  // Makes the file if it is missing. Without it, the journal works as well.
  void open(Directory& directory, uint64_t journal);
  void write(uint64_t sequence);

 private:
  std::unique_ptr<File> file_;
  uint64_t journal_ = 0;
};

}  // namespace aspen::journal
