#include "core/lab/crowd/hiccups.h"

namespace aspen::lab {
namespace {

void pause_nodes(World& world, std::span<Crowd::Node* const> nodes, DurationNs time) {
  for (Crowd::Node* node : nodes) node->host.pause();
  world.run_for(time);
  for (Crowd::Node* node : nodes) node->host.resume();
}

void restart_members(World& /*world*/, Crowd& crowd) {
  for (size_t place = 0; place < Crowd::kMembers; ++place) crowd.restart(place);
}

void starve_crowd(World& world, Crowd& crowd) {
  crowd.hog(crowd.nodes().size(), 60 * kSecond);
  world.run_for(60 * kSecond);
}

void split_crowd(World& world, Crowd& crowd) {
  std::array<std::vector<std::string>, 2> sides;
  for (size_t place = 0; const Crowd::Node* node : crowd.nodes())
    sides.at(place++ % 2).push_back(node->address);
  world.network().partition(sides[0], sides[1]);
  world.run_for(40 * kSecond);
  world.network().heal();
}

void replace_quarter(World& world, Crowd& crowd) {
  for (size_t left = crowd.nodes().size() / 4; left > 0; --left) {
    crowd.kill(Crowd::kMembers);
    crowd.add(1);
    world.run_for(100 * kMillisecond);
  }
}

void kill_quarter(World& /*world*/, Crowd& crowd) {
  for (size_t left = crowd.nodes().size() / 4; left > 0; --left) crowd.kill(Crowd::kMembers);
}

constexpr Hiccup kHiccups[] = {
    {"a pause of 6 s", [](World& world, Crowd& crowd) { pause_nodes(world, crowd.nodes(), 6 * kSecond); }},
    {"a pause of 60 s", [](World& world, Crowd& crowd) { pause_nodes(world, crowd.nodes(), 60 * kSecond); }},
    {"a restart of the members", restart_members},
    {"a minute of busy loops", starve_crowd},
    {"a pause of the members",
     [](World& world, Crowd& crowd) {
       pause_nodes(world, std::span(crowd.nodes()).first(Crowd::kMembers), 40 * kSecond);
     },
     true},
    {"a split into halves", split_crowd, true},
    {"a quarter replaced", replace_quarter},
    {"a quarter killed", kill_quarter},
};

}  // namespace

std::span<const Hiccup> hiccups() {
  return kHiccups;
}

}  // namespace aspen::lab
