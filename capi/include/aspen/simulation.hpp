// Tests a program on a simulated cluster: header-only over aspen_sim.h, whose comments give the rules.
//
//   aspen::simulate([](aspen::Simulation& simulation) {
//     const aspen::Host host = simulation.start("shop", [](aspen::Node node) { serve_shop(node).wait(); });
//     aspen::Node client = simulation.connect();
//     simulation.faults("all");
//     if (!buy(client)) throw std::runtime_error("the order was lost");
//   });
#pragma once

#include <list>
#include <stdexcept>

#include "../aspen_sim.h"
#include "node.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// The test (0), a member (from 1) or a program.
using Host = uint32_t;

// aspen_sim_options_t explains each field.
struct SimulationOptions {
  uint32_t members{};
  std::string name{};
  std::string seeds{};
  std::string timelines{};
  Duration busy_max{};
  bool unordered{};
  std::string defaults{};
};

// Its text is the report: the failure, the seed, the replay command and the timeline's path.
class SimulationFailed : public std::runtime_error {
 public:
  using std::runtime_error::runtime_error;
};

// One run. A fault without a duration lasts until it is undone.
class Simulation {
 public:
  using Program = std::function<void(Node)>;

  explicit Simulation(aspen_sim_t* sim) : sim_(sim) {}
  Simulation(const Simulation&) = delete;
  Simulation& operator=(const Simulation&) = delete;
  ~Simulation() { aspen_sim_end(sim_); }

  aspen_sim_t* handle() const { return sim_; }
  uint64_t seed() const { return aspen_sim_seed(sim_); }
  std::string ticket() const { return aspen_sim_ticket(sim_); }
  std::string trace() const { return aspen_sim_trace(sim_); }
  Duration now() const { return Duration(aspen_sim_now(sim_)); }
  uint64_t random() const { return aspen_sim_random(sim_); }
  void note(const std::string& text) const { aspen_sim_note(sim_, text.c_str()); }
  void sleep(Duration duration) const { check(aspen_sim_sleep(sim_, duration.count())); }
  Node connect(NodeOptions options = {}) const { return aspen::connect(ticket(), std::move(options)).get(); }

  // Runs `program` on a new host, and again after each restart. It runs until after the test's function has
  // returned, so it must not refer to that function's variables. An exception fails the test, unless the host
  // has crashed.
  Host start(const std::string& name, Program program) {
    Started& started = programs_.emplace_back(Started{sim_, name, std::move(program)});
    check(aspen_sim_start(sim_, name.c_str(), &Started::run, &started, &started.host));
    return started.host;
  }

  // 0 if there is none.
  Host leader() const { return aspen_sim_leader(sim_); }
  void faults(const std::string& kinds) const { check(aspen_sim_faults(sim_, kinds.c_str())); }
  // The host restarts after `down`; with zero it stays down.
  void crash(Host host, Duration down = std::chrono::seconds(1)) const {
    inject(ASPEN_SIM_CRASH, host, host, down);
  }
  void restart(Host host) const { inject(ASPEN_SIM_RESTART, host, host); }
  void pause(Host host, Duration duration = {}) const { inject(ASPEN_SIM_PAUSE, host, host, duration); }
  void resume(Host host) const { inject(ASPEN_SIM_RESUME, host, host); }
  void partition(Host a, Host b, Duration duration = {}) const {
    inject(ASPEN_SIM_PARTITION, a, b, duration);
  }
  void isolate(Host host, Duration duration = {}) const { partition(host, host, duration); }
  void heal() const { inject(ASPEN_SIM_HEAL, 0, 0); }
  void fill_disk(Host host, Duration duration = {}) const {
    inject(ASPEN_SIM_FILL_DISK, host, host, duration);
  }
  void free_disk(Host host) const { inject(ASPEN_SIM_FREE_DISK, host, host); }

 private:
  struct Started {
    static void run(aspen_node_t* node, void* context) {
      const Started& self = *static_cast<Started*>(context);
      const int64_t start = std::abs(aspen_sim_host_state(self.sim, self.host));
      try {
        self.program(Node::borrow(node));
      } catch (...) {
        const bool crashed = start == 0 || std::abs(aspen_sim_host_state(self.sim, self.host)) != start;
        if (!crashed) aspen_sim_fail(self.sim, (self.name + ": " + detail::exception_text()).c_str());
      }
    }

    aspen_sim_t* sim;
    std::string name;
    Program program;
    Host host = 0;
  };

  static void check(int32_t status) {
    if (status != ASPEN_OK) throw Error(static_cast<Code>(status), aspen_sim_message());
  }
  void inject(int32_t action, Host host, Host other, Duration duration = {}) const {
    check(aspen_sim_inject(sim_, action, host, other, duration.count()));
  }

  aspen_sim_t* sim_;
  std::list<Started> programs_;
};

// Calls `test` once for each run. A run fails if it throws. Throws SimulationFailed.
// Returns the summary of an exhaustive search, and an empty text after seeds.
inline std::string simulate(const std::function<void(Simulation&)>& test,
                            const SimulationOptions& options = {}) {
  aspen_sim_options_t c;
  aspen_sim_options_init(&c, sizeof c);
  c.members = options.members;
  c.name = options.name.c_str();
  c.seeds = options.seeds.c_str();
  c.timelines = options.timelines.c_str();
  c.busy_ns_max = options.busy_max.count();
  c.unordered = options.unordered ? 1 : 0;
  c.defaults = options.defaults.empty() ? nullptr : options.defaults.c_str();
  aspen_sim_t* made = nullptr;
  aspen_sim_new(&c, &made);
  const std::unique_ptr<aspen_sim_t, void (*)(aspen_sim_t*)> sim(made, aspen_sim_free);
  while (aspen_sim_next(made) != 0) {
    Simulation simulation(made);
    try {
      test(simulation);
    } catch (...) {
      aspen_sim_fail(made, detail::exception_text().c_str());
    }
  }
  if (const char* report = aspen_sim_report(made); *report != '\0') throw SimulationFailed(report);
  return aspen_sim_summary(made);
}

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
