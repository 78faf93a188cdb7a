// Cuts a backup's files into records that come again in the next backup.
//
// The engine's records of blobs and logs do. A store's chunks all shift when one key is added, so stores are
// cut where a rolling hash of the content says. The first 128 MiB are cut finely, because the default store
// has rows for each blob. The rest is cut coarsely, because each record costs memory.
#pragma once

#include "layers/offsite/common.hpp"

namespace offsite {

class Cutter {
 public:
  // The first record of `bytes`, the rest of a file whose name begins with `part`, such as "blobs-".
  string_view first_record(const string& part, string_view bytes);

 private:
  uint64_t store_bytes_ = 0;
};

}  // namespace offsite
