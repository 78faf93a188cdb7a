// What is done to a cluster beside the clients of its history, and judged by oracles of its own.
//
//   LeaseLoad load(world, cluster);                     // before the cluster forms
//   load.start();                                       // clients have begun
//   load.visit(random);                                 // again and again, as often as the scenario says
//   load.stop();                                        // faults are over, nothing new begins
//   load.finish();                                      // the cluster has settled
//
// Keys that a load writes, and that are there in the end, begin with kLoadPrefix: the history, which knows
// nothing of them, ends before it.
//
// Thread safety: none.
#pragma once

#include "core/lab/world/random.h"

namespace aspen::lab {

inline constexpr const char* kLoadPrefix = "~";

class Load {
 public:
  Load() = default;
  virtual ~Load() = default;
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  virtual void start() {}
  virtual void visit(Random& random) { (void)random; }
  virtual void stop() {}
  // What is wrong becomes the world's violation.
  virtual void finish() = 0;
};

// Two loads in one scenario.
template <typename First, typename Second>
class BothLoads final : public Load {
 public:
  BothLoads(auto& world, auto& cluster) : first_(world, cluster), second_(world, cluster) {}

  void start() override {
    first_.start();
    second_.start();
  }
  void visit(Random& random) override {
    first_.visit(random);
    second_.visit(random);
  }
  void stop() override {
    first_.stop();
    second_.stop();
  }
  void finish() override {
    first_.finish();
    second_.finish();
  }

 private:
  First first_;
  Second second_;
};

}  // namespace aspen::lab
