#include "layers/offsite/assemble.hpp"

namespace offsite {
namespace {

// A request costs more than a shorter run of unused bytes.
constexpr uint64_t kUnusedBytesMax = 2 * Seal::kBlockBytes;

struct Piece {
  Extent extent;
  size_t position = 0;  // in the file
};

// One request.
struct Stretch {
  uint32_t pack = 0, begin = 0, end = 0;
  std::vector<Piece> pieces{};
};

std::vector<Stretch> plan_requests(const File& file) {
  std::vector<Piece> pieces;
  size_t position = 0;
  for (const Extent& extent : file.extents)
    pieces.push_back({extent, std::exchange(position, position + extent.length)});
  std::ranges::sort(pieces, {},
                    [](const Piece& one) { return std::pair(one.extent.pack, one.extent.offset); });
  std::vector<Stretch> stretches;
  for (const Piece& piece : pieces) {
    const auto [pack, offset, length] = piece.extent;
    if (stretches.empty() || stretches.back().pack != pack || offset > stretches.back().end + kUnusedBytesMax)
      stretches.push_back({pack, offset});
    stretches.back().end = std::max(stretches.back().end, offset + length);
    stretches.back().pieces.push_back(piece);
  }
  return stretches;
}

}  // namespace

string assemble(const Repository& repository, const Recipe& recipe, const File& file) {
  const std::vector<Stretch> stretches = plan_requests(file);
  string content(file.bytes(), '\0');
  in_parallel(stretches.size(), [&](size_t i) {
    const Stretch& stretch = stretches[i];
    const string bytes = repository.read_range(kData + recipe.packs[stretch.pack] + kPackSuffix,
                                               {stretch.begin, stretch.end - stretch.begin});
    for (const auto& [extent, position] : stretch.pieces)
      bytes.copy(&content[position], extent.length, extent.offset - stretch.begin);
  });
  return content;
}

}  // namespace offsite
