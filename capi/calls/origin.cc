// aspen_set_origin, and the lifetimes that operations inherit.
#include "capi/calls/origin.h"

#include "capi/op.h"
#include "capi/process/simulated.h"

using aspen::node::Lifetime;

struct aspen_lifetime {
  std::shared_ptr<Lifetime> state;
  uint32_t process = aspen::capi::this_process();
};

aspen_lifetime_t* aspen_lifetime_new(int64_t timeout_ns) {
  aspen::capi::lifetimes_in_use.store(true, std::memory_order_relaxed);
  return new aspen_lifetime{std::make_shared<Lifetime>(aspen::capi::program_env(), timeout_ns)};
}

aspen_lifetime_t* aspen_lifetime_new_for_reads(void) {
  return new aspen_lifetime{
      std::make_shared<Lifetime>(aspen::capi::program_env(), 0, Lifetime::Reach::reads)};
}

void aspen_lifetime_end(aspen_lifetime_t* lifetime) {
  if (lifetime != nullptr && lifetime->process == aspen::capi::this_process()) lifetime->state->end();
}

void aspen_lifetime_free(aspen_lifetime_t* lifetime) {
  aspen_lifetime_end(lifetime);
  delete lifetime;
}

void aspen_set_origin(uint64_t handler, uint64_t task, const aspen_lifetime_t* lifetime) {
  aspen::node::Submitter& own = aspen::node::Submitter::here();
  own.origin = {handler, task};
  own.lifetime = lifetime != nullptr ? lifetime->state : nullptr;
}
