// The simulation of bench/mesh_lab: `mesh_sim NODES CORES SEED` disturbs a lab::Crowd, and prints its figures
// as JSON.
#include <cstdio>
#include <nlohmann/json.hpp>

#include "core/lab/crowd/hiccups.h"

namespace aspen::bench {
namespace {

using lab::Crowd;

constexpr size_t kChanges = 10;
constexpr size_t kDeaths = 5;
constexpr DurationNs kSettleTime = 40 * kSecond;
constexpr DurationNs kIdleTime = 20 * kSecond;
constexpr DurationNs kPatience = 180 * kSecond;

class Simulation {
 public:
  Simulation(size_t cores, uint64_t seed) : world_({.seed = seed}), crowd_(world_, cores) {
    world_.network().faults = {.latency = 5 * kMillisecond, .jitter = 10 * kMillisecond, .loss = 0.05};
  }

  nlohmann::ordered_json run(size_t size) {
    crowd_.add(size);
    recover("the start");
    idle();
    for (size_t i = 0; i < kChanges; ++i) keep_worst("change_s", change());
    for (size_t i = 0; i < kDeaths; ++i) keep_worst("death_s", death());
    size_t wrongly_failed = crowd_.take_wrongly_failed();
    for (const lab::Hiccup& hiccup : lab::hiccups()) {
      hiccup.cause(world_, crowd_);
      recover(hiccup.name);
      if (const size_t count = crowd_.take_wrongly_failed(); !hiccup.cuts_nodes_off) wrongly_failed += count;
    }
    figures_["wrongly_failed"] = wrongly_failed;
    return figures_;
  }

 private:
  void recover(const char* event) {
    const double seconds = in_seconds(crowd_.recover(event, kPatience));
    if (world_.violation()) throw std::runtime_error(world_.violation()->detail);
    fmt::print(stderr, "recovered {} s after {}\n", seconds, event);
    figures_["recovery_s"][event] = seconds;
  }

  void keep_worst(const char* name, double value) {
    figures_[name] = std::max(figures_.value(name, 0.0), value);
  }

  // Means over all nodes, and over the members.
  void idle() {
    world_.run_for(kSettleTime);
    std::map<uint32_t, size_t> sent;
    world_.network().trace = [&sent](std::string_view what, uint32_t from, uint32_t, size_t bytes) {
      if (what == "send") sent[from] += bytes;
    };
    world_.run_for(kIdleTime);
    world_.network().trace = nullptr;
    for (const auto& [name, count] :
         {std::pair("node", crowd_.nodes().size()), {"member", Crowd::kMembers}}) {
      double bytes = 0;
      double connections = 0;
      for (const Crowd::Node* node : std::span(crowd_.nodes()).first(count)) {
        bytes += static_cast<double>(sent[world_.network().port_of(node->address)]) / in_seconds(kIdleTime);
        connections += static_cast<double>(node->peers->connections().size());
      }
      figures_[name] = {{"bytes_per_s", bytes / static_cast<double>(count)},
                        {"connections", connections / static_cast<double>(count)}};
    }
  }

  // The time until 99% have a new offer of a random node.
  double change() {
    Crowd::Node& node = *crowd_.nodes()[pick()];
    const std::string name = std::to_string(world_.now());
    node.host.deliver([&] { node.mesh->offer({mesh::OfferKind::service, name}).value(); });
    return wait_for_most(
        [&](mesh::Mesh& at) { return !at.providers(mesh::OfferKind::service, name).empty(); });
  }

  // The time until 99% have a node as failed that stopped without a word.
  double death() {
    const size_t place = pick();
    const NodeId node = crowd_.nodes()[place]->key.id();
    crowd_.kill(place);
    return wait_for_most([&](mesh::Mesh& at) { return !at.peer(node)->live(); });
  }

  // A storeless node, at a random time of its probe period.
  size_t pick() {
    world_.run_for(random_.between(0, kSecond));
    return Crowd::kMembers + random_.below(crowd_.nodes().size() - Crowd::kMembers);
  }

  double wait_for_most(const std::function<bool(mesh::Mesh&)>& knows) {
    const TimeNs began = world_.now();
    const auto is_behind = [&](const Crowd::Node* node) { return !knows(*node->mesh); };
    while (world_.now() - began < kPatience &&
           std::ranges::count_if(crowd_.nodes(), is_behind) * 100 > std::ssize(crowd_.nodes()))
      world_.run_for(10 * kMillisecond);
    return in_seconds(world_.now() - began);
  }

  lab::World world_;
  lab::Random random_ = world_.random("choices");
  Crowd crowd_;
  nlohmann::ordered_json figures_;
};

}  // namespace
}  // namespace aspen::bench

int main(int argc, char** argv) try {
  using namespace aspen::bench;
  if (argc != 4 || std::stoul(argv[1]) < 2 * kDeaths) {
    std::fputs("usage: mesh_sim NODES CORES SEED, with at least 10 nodes; bench/mesh_lab runs this program\n",
               stderr);
    return 2;
  }
  Simulation simulation(std::stoul(argv[2]), std::stoul(argv[3]));
  std::puts(simulation.run(std::stoul(argv[1])).dump().c_str());
} catch (const std::exception& error) {
  std::fprintf(stderr, "%s\n", error.what());
  return 1;
}
