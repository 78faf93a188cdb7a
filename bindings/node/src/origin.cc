#include "origin.h"

#include <aspen.h>

#include "c_call.h"

namespace {

using Lifetime = Napi::External<aspen_lifetime_t>;

aspen_lifetime_t* get_lifetime(Napi::Value value) {
  return value.IsExternal() ? value.As<Lifetime>().Data() : nullptr;
}

// newLifetime(timeoutNs)
Napi::Value new_lifetime(Info info) {
  return Lifetime::New(info.Env(), aspen_lifetime_new(get_integer(info[0])),
                       [](Napi::Env, aspen_lifetime_t* lifetime) { aspen_lifetime_free(lifetime); });
}

// endLifetime(lifetime)
Napi::Value end_lifetime(Info info) {
  aspen_lifetime_end(get_lifetime(info[0]));
  return info.Env().Undefined();
}

// setOrigin(handler, lifetime)
Napi::Value set_origin(Info info) {
  aspen_set_origin(get_uint64(info[0]), 0, get_lifetime(info[1]));
  return info.Env().Undefined();
}

}  // namespace

void add_origin_functions(Napi::Object exports) {
  add_function(exports, "newLifetime", new_lifetime);
  add_function(exports, "endLifetime", end_lifetime);
  add_function(exports, "setOrigin", set_origin);
}
