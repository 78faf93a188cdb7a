// What the operator of a runner grants to its steps, and where their programs are.
#pragma once

#include "layers/ci/common.hpp"

namespace ci {

struct Host {
  Headers readable;  // the host's paths, by their paths in the sandbox
  Headers env;
  bool network = false;
  uint64_t memory_bytes = uint64_t{4} << 30U;  // of each step; 0: no limit
  string vault;
  string nickel;   // a folder with py-nickel
  string nix_key;  // the secret key of the cache, as Nix writes it
  string kernel = "/";
  uint64_t vm_memory_bytes = uint64_t{1} << 30U;
  Duration boot_timeout = 2min;
  bool emulate = false;
};

}  // namespace ci
