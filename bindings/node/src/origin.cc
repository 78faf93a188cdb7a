#include "origin.h"

#include <aspen.h>

#include <array>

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

// newTag(handler?, lifetime?) returns the tag of the next operation, and sets its origin. JavaScript can
// remember neither, because several loads of the package share the thread. Every operation calls this
// function, so it uses Node-API directly.
napi_value new_tag(napi_env env, napi_callback_info info) {
  std::array<napi_value, 2> given{};
  size_t count = given.size();
  void* instance = nullptr;
  if (napi_get_cb_info(env, info, &count, given.data(), nullptr, &instance) != napi_ok) return nullptr;
  if (count == 0) {
    aspen_set_origin(0, 0, nullptr);
  } else {
    aspen_set_origin(get_uint64({env, given[0]}), 0, get_lifetime({env, given[1]}));
  }
  napi_value tag = nullptr;
  napi_create_int64(env, static_cast<int64_t>(static_cast<Instance*>(instance)->new_tag()), &tag);
  return tag;
}

}  // namespace

void add_origin_functions(Napi::Object exports) {
  add_function(exports, "newLifetime", new_lifetime);
  add_function(exports, "endLifetime", end_lifetime);
  const Napi::Env env = exports.Env();
  napi_value function = nullptr;
  napi_create_function(env, "newTag", NAPI_AUTO_LENGTH, new_tag, &Instance::of(env), &function);
  exports.Set("newTag", function);
}
