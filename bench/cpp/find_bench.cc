// Times queries of the mesh's index over synthetic records, for bench/transport/networking.py.
//
// usage: find_bench ROUNDS RECORDS...     prints {"RECORDS": {"QUERY": [nanoseconds, matches]}}
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <deque>

#include "core/modules/mesh/peer_index.h"

namespace {

using namespace aspen;
using namespace aspen::mesh;

constexpr size_t kRare = 10;
constexpr std::pair<const char*, const char*> kQueries[] = {
    {"selective", R"(memory_gib >= 16 and gpu and models contains "rare")"},
    {"range", "serial < 10"},
    {"broad", "memory_gib >= 64"}};

struct Population {
  explicit Population(size_t size) {
    for (size_t i = 0; i < size; ++i) {
      Peer& peer = peers.emplace_back();
      for (size_t byte = 0; byte < 4; ++byte)
        peer.record.node.key.at(byte) = static_cast<uint8_t>(i >> 8 * byte);
      peer.record.tags = {fmt::format("region=r{}", i % 8), fmt::format("host=h{}", i)};
      const bool rare = i % (size / kRare) == 0;
      peer.record.capabilities =
          merge_capabilities(
              {}, fmt::format(R"({{"serial":{},"memory_gib":{},"gpu":{{"count":{}}},"models":["m{}","{}"]}})",
                              i, 16 << i % 4, rare ? 1 : i % 3, i % 50, rare ? "rare" : "common"))
              .value();
      index.update(peer);
    }
  }

  std::deque<Peer> peers;
  PeerIndex index;
};

// The mean time to parse and answer `text`, over 20 ms.
double measure(const PeerIndex& index, const char* text, size_t& matches) {
  const auto start = std::chrono::steady_clock::now();
  for (double count = 1;; ++count) {
    matches = index.find(Predicate::parse(text).value()).size();
    const std::chrono::duration<double, std::nano> spent = std::chrono::steady_clock::now() - start;
    if (spent.count() >= 2e7) return spent.count() / count;
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.size() < 2) return 2;
  std::deque<Population> populations;
  for (size_t i = 1; i < arguments.size(); ++i)
    populations.emplace_back(std::max(std::stoul(arguments[i]), kRare));
  std::vector<std::vector<std::string>> results(populations.size());
  for (const auto& [name, text] : kQueries) {
    std::vector<std::vector<double>> times(populations.size());
    std::vector<size_t> matches(populations.size());
    for (int round = std::max(std::stoi(arguments[0]), 1); round > 0; --round) {
      for (size_t i = 0; i < populations.size(); ++i)
        times[i].push_back(measure(populations[i].index, text, matches[i]));
    }
    for (size_t i = 0; i < populations.size(); ++i) {
      std::ranges::sort(times[i]);
      results[i].push_back(
          fmt::format(R"("{}":[{:.0f},{}])", name, times[i][times[i].size() / 2], matches[i]));
    }
  }
  std::vector<std::string> objects;
  for (size_t i = 0; i < populations.size(); ++i)
    objects.push_back(fmt::format(R"("{}":{{{}}})", arguments[i + 1], fmt::join(results[i], ",")));
  fmt::print("{{{}}}\n", fmt::join(objects, ","));
}
