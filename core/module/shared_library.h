// An optional library, loaded when its feature is first asked for and never unloaded.
#pragma once

#include <dlfcn.h>

#include <string>

#include "core/base/error.h"

namespace aspen::discovery {

class SharedLibrary {
 public:
  explicit SharedLibrary(const std::string& name)
      : handle_(::dlopen(name.c_str(), RTLD_NOW | RTLD_LOCAL | RTLD_NODELETE)) {
    if (handle_ == nullptr) failure_ = ::dlerror();
  }

  // Null if it is missing; failure() then says so.
  template <typename T>
  T* find(const char* name) {
    void* symbol = handle_ != nullptr ? ::dlsym(handle_, name) : nullptr;
    if (symbol == nullptr && failure_.empty()) failure_ = fmt::format("the library has no {}", name);
    return reinterpret_cast<T*>(symbol);
  }
  // Empty while all is well.
  const std::string& failure() const { return failure_; }

 private:
  void* handle_;
  std::string failure_;
};

}  // namespace aspen::discovery
