#include "core/actor/self.h"

namespace aspen::actor {

Result<ActorId> Self::spawn(std::string_view label, Body body, SpawnOptions options) {
  return system_.spawn(label, std::move(body), options);
}

Result<ActorId> Self::spawn_link(std::string_view label, Body body, SpawnOptions options) {
  return system_.start(label, std::move(body), options, id());
}

}  // namespace aspen::actor
