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

// How to assemble the files of one backup.
struct Recipe {
  static std::optional<Recipe> decode(string_view bytes);
  string encode() const;
  uint64_t bytes() const;

  string network_id;
  uint64_t revision = 0;
  uint64_t omitted_count = 0;
  bool consistent = true;
  uint64_t outside_blobs = 0;
  bool confirmed = true;  // all objects of those blobs were found
  int64_t finished_ms = 0;
  int64_t period_ns = 0;  // of the repository's schedule
  aspen::Strings packs;
  std::vector<File> files;
};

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
