// The names and contents of a repository's objects (README.md, "Format"), and the headers of the engine's
// archive. The decoders give nothing if their input is not valid.
#pragma once

#include "layers/offsite/seal.hpp"

namespace offsite {

// An id is NUMBER-TIME-RANDOM. Its number is one above the newest backup's, so the order needs no clock.
string next_id(const string& newest, int64_t now_ms);
bool is_id(string_view text);
// The id that an object's name begins with, or an empty text.
string id_in(const string& name);
// Rounded down to a second.
int64_t began_ms(const string& id);

// Plain bytes of a pack.
struct Extent {
  uint32_t pack = 0;  // its position in a list of packs
  uint32_t offset = 0;
  uint32_t length = 0;
};

struct File {
  uint64_t bytes() const;

  string name;
  std::vector<Extent> extents{};
};

// Where a backup comes from. It is the first line of the recipe, so that it can be read without the rest.
struct Lineage {
  // `start` is the beginning of a recipe. Release 0.3 wrote no such line.
  static std::optional<Lineage> decode(string_view start);

  string network_id;
  uint64_t revision = 0;
  string history{};            // empty if the backup records none
  string parent_history{};     // of the backup from which the cluster was restored
  uint64_t history_since = 0;  // the revision at which the cluster got its history; 0 after a restore
};

// How to assemble the files of one backup. Releases ignore the fields that they do not know.
struct Recipe : Lineage {
  static std::optional<Recipe> decode(string_view bytes);
  string encode() const;
  uint64_t bytes() const;
  void for_each_extent(const std::function<void(const Extent&)>& visit) const;

  uint64_t omitted_count = 0;
  bool consistent = true;
  uint64_t outside_blobs = 0;
  bool confirmed = true;  // all objects of those blobs were found
  int64_t finished_ms = 0;
  int64_t period_ns = 0;  // of the repository's schedule
  aspen::Strings packs;
  std::vector<File> files;

  // Release 0.3 wrote none of these.
  std::optional<aspen::Strings> stores;  // the named stores that it has
  std::vector<File> outside_lists;       // each has MovedBlobs
  std::vector<int64_t> starts_ms;        // of the latest backups that had no schedule, up to this one
};

// The location and the size of each blob, as JSON.
using MovedBlobs = std::vector<std::pair<string, uint64_t>>;
std::optional<MovedBlobs> decode_moved_blobs(string_view bytes);

// A pack's index has the digest and length of each record, in order.
struct Indexed {
  Digest digest;
  Extent extent;
};
void append_to_index(string& index, const Digest& digest, uint32_t length);
std::optional<std::vector<Indexed>> decode_index(string_view bytes, uint32_t pack);

inline constexpr size_t kTarBlockBytes = 512;
struct TarHeader {
  static std::optional<TarHeader> decode(string_view block);

  string name;
  size_t bytes = 0;
};

}  // namespace offsite
