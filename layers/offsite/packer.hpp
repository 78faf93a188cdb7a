// Turns a backup's files into a recipe, and sends the records that no claimed pack has.
//
// Memory: the packs in transfer, and 44 bytes for each record of a claimed pack. Thread safety: none.
#pragma once

#include "layers/offsite/claim.hpp"
#include "layers/offsite/cutter.hpp"

namespace offsite {

class Packer {
 public:
  // Reads the indexes of the claimed packs, and a sample of the packs. Any damage makes it read all packs.
  Packer(Repository& repository, Claim& claim);

  // These may wait for transfers.
  void add(const string& name, string_view content) { recipe_.files.push_back(store(name, content)); }
  void add(const MovedBlobs& blobs) { recipe_.outside_lists.push_back(store("", Json(blobs).dump())); }
  // The recipe has only its packs, files and lists.
  Recipe finish();

 private:
  // Adds a claimed pack's records to the stored ones, unless it is damaged. Can be called in parallel.
  bool adopt(size_t pack, bool read_back);
  File store(const string& name, string_view content);
  Extent place(string_view record);
  uint32_t number_of(const string& pack);
  void send_pack();
  void wait_until(size_t transfers);

  Repository& repository_;
  Claim& claim_;
  std::mutex adopting_;
  std::deque<Indexed> stored_;  // sorted; the extents refer to the claim's packs
  Cutter cutter_;
  Recipe recipe_;
  std::map<string, uint32_t> numbers_;  // positions in the recipe's packs
  string part_;                         // of the last file, such as "blobs-"
  string pack_name_, pack_, index_;     // of the pack that is being filled
  std::deque<std::future<void>> transfers_;
};

}  // namespace offsite
