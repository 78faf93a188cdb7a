// The values that programs exchange with the WebAssembly module. capi/api/wasm.toml documents each field.
#pragma once

#include <string>
#include <vector>

#include "core/base/bytes.h"
#include "core/base/paths.h"
#include "core/modules/wasm/limits.h"

namespace aspen::wasm {

struct HostOptions {
  std::string pool = {};
  std::vector<std::string> allow = {};
  uint64_t memory_bytes = 0;
  uint64_t fuel = 0;
  uint32_t children = 0;
  DurationNs time_limit = 0;
  uint32_t concurrency = 0;
  uint32_t instances = 0;
  std::string library = {};
  std::vector<std::string> names = {};
  std::vector<std::string> directories = {};
  std::string cache = {};
  DurationNs compile_time_limit = 0;
  std::string base = working_directory();  // of relative paths; read on the caller's thread
};

struct RunOptions {
  std::string pool = {};
  std::vector<std::string> allow = {};
  uint64_t memory_bytes = 0;
  uint64_t fuel = 0;
  uint32_t children = 0;
  DurationNs time_limit = 0;
  std::string entry = {};
  bool local = false;
  std::vector<std::string> arguments = {}, environment = {}, directories = {};
};

struct DeployOptions {
  std::string pool = {};
  std::vector<std::string> allow = {};
  uint64_t memory_bytes = 0;
  uint64_t fuel = 0;
  uint32_t children = 0;
  DurationNs time_limit = 0;
  uint32_t version = 0;
  std::vector<std::string> arguments = {}, environment = {}, directories = {};
};

struct RunResult {
  static constexpr uint64_t kKind = 3;  // as the result of a pool's job
  Bytes output = {};
  bool json = false;
  uint64_t fuel = 0;
  std::string job = {};

  static void fields(auto& self, auto& field) {
    field("output", self.output, {.max = kDataBytesMax});
    field("json", self.json);
    field("fuel", self.fuel);
  }
};

struct DeploymentInfo {
  std::string name, role, digest, pool;
  std::vector<std::string> allow = {};
  uint64_t memory_bytes = 0;
  uint64_t fuel = 0;
  uint32_t children = 0;
  DurationNs time_limit = 0;
  std::vector<std::string> methods = {};
  uint32_t hosts = 0;
  uint32_t version = 0;
  std::vector<std::string> directories = {};
};

struct Removed {
  bool existed = false;
};

}  // namespace aspen::wasm
