// An actor's restore() forgets what its snapshot() has written.
// 0.3: refused
// 0.4: refused
// none: stored
// warns: ASPEN_DEFAULTS=0.3
#include <aspen.hpp>
#include <iostream>

struct Visits : aspen::Actor {
  int total = 0;
  std::string call(const aspen::ActorCall& /*call*/) override { return std::to_string(++total); }
  std::string snapshot() override { return std::to_string(total); }
  void restore(const std::string& /*state*/, uint32_t /*version*/) override {}
};

int main() {
  const aspen::Node node = aspen::open("data").get();
  const aspen::Server host = node.host_actors<Visits>("visits");
  try {
    node.actor_call("visits", "home", "count", "[]").get();
    std::cout << "stored\n";
  } catch (const aspen::Error&) {
    std::cout << "refused\n";
  }
}
