// What the WebAssembly module stores and sends (docs/reference/wire.md).
#pragma once

#include "core/module/access.h"
#include "core/module/codec.h"
#include "core/modules/blob/digest.h"
#include "core/modules/wasm/types.h"

namespace aspen::wasm {

inline constexpr codec::Bounds kNameBounds{.max = module::kNameBytesMax, .text = true};
inline constexpr codec::Bounds kDigestBounds{.max = blob::kDigestSize, .text = true};

// What a guest may do and use. A limit of 0 is the default, but `children` 0 is none.
struct Grant {
  crypto::AllowList allow = {};
  uint64_t memory_bytes = 0;
  uint64_t fuel = 0;
  uint32_t children = 0;
  DurationNs time_limit = 0;

  bool operator==(const Grant&) const = default;
};

// A Grant as it is encoded, and as programs write it.
struct Terms {
  std::vector<std::string> allow = {};
  uint64_t memory_bytes = 0;
  uint64_t fuel = 0;
  uint32_t children = 0;
  DurationNs time_limit = 0;

  bool operator==(const Terms&) const = default;
  static void fields(auto& self, auto& field) {
    field("allow", self.allow, {.max = 512, .count = crypto::kAllowEntriesMax, .text = true});
    field("memory_bytes", self.memory_bytes);
    field("fuel", self.fuel);
    field("children", self.children);
    field("time_limit", self.time_limit);
  }
};

// What a guest asks to find through WASI.
struct Launch {
  std::vector<std::string> args = {};
  std::vector<std::string> env = {};          // NAME=VALUE
  std::vector<std::string> directories = {};  // NAME or NAME:rw

  bool operator==(const Launch&) const = default;
  bool empty() const { return args.empty() && env.empty() && directories.empty(); }
  static void fields(auto& self, auto& field) {
    field("args", self.args, {.max = kWordBytesMax, .count = kWordsMax, .text = true});
    field("env", self.env, {.max = kWordBytesMax, .count = kWordsMax, .text = true});
    field("directories", self.directories, {.max = kWordBytesMax, .count = kDirectoriesMax, .text = true});
  }
};

enum class Role : uint8_t { job = 0, service = 1, daemon = 2 };
inline constexpr std::array<std::string_view, 3> kRoleNames{"job", "service", "daemon"};

// Its key is Area::wasm and its name.
struct Deployment {
  static constexpr uint64_t kKind = 1;
  std::string pool = {};
  Role role = Role::job;
  std::string digest = {};
  Terms terms = {};
  std::vector<std::string> methods = {};
  std::string pin = {};  // of the blob; each deploy has its own, so that concurrent ones cannot unpin it
  // encode_deployment() stores the rest.
  uint32_t version = 0;   // of a daemon kind
  bool portable = false;  // its state is what the guest's `snapshot` writes, not an Image
  bool command = false;   // a job kind that runs `_start`
  Launch launch = {};
  bool recent_imports = false;  // see Outline

  bool is_extended() const {
    return version != 0 || portable || command || recent_imports || !launch.empty();
  }
  bool same_as(const Deployment& other) const {
    return pool == other.pool && role == other.role && digest == other.digest && terms == other.terms &&
           version == other.version && portable == other.portable && launch == other.launch &&
           recent_imports == other.recent_imports;
  }
  static void fields(auto& self, auto& field) {
    field("pool", self.pool, kNameBounds);
    field("role", self.role, {.max = std::to_underlying(Role::daemon)});
    field("digest", self.digest, kDigestBounds);
    field("terms", self.terms);
    field("methods", self.methods, {.max = module::kNameBytesMax, .count = kMethodsMax, .text = true});
    field("pin", self.pin, kNameBounds);
  }
};

// The payload of a pool's job. Its result is a RunResult.
struct RunRequest {
  static constexpr uint64_t kKind = 2;
  std::string digest = {};
  std::string entry = {};
  Terms terms = {};
  Bytes input = {};
  codec::Added<Launch> launch = {};

  static void fields(auto& self, auto& field) {
    field("digest", self.digest, kDigestBounds);
    field("entry", self.entry, kNameBounds);
    field("terms", self.terms);
    field("input", self.input, {.max = kDataBytesMax});
    field("launch", self.launch);
  }
};

struct Extent {
  uint64_t offset = 0;
  BytesView data = {};

  static void fields(auto& self, auto& field) {
    field("offset", self.offset, {.max = kMemoryBytesMax});
    field("data", self.data, {.max = kMemoryBytesMax});
  }
};

inline constexpr size_t kExtentUnitBytes = 4096;
inline constexpr size_t kGlobalBytes = 16;

// A daemon's snapshot. Memory outside the extents is zero.
struct Image {
  static constexpr uint64_t kKind = 4;
  std::string digest = {};
  uint64_t pages = 0;
  BytesView globals = {};  // kGlobalBytes for each mutable one of a number or vector type, in order
  std::vector<Extent> extents = {};

  static void fields(auto& self, auto& field) {
    field("digest", self.digest, kDigestBounds);
    field("pages", self.pages, {.max = kMemoryBytesMax / kPageBytes});
    field("globals", self.globals, {.max = kGlobalsMax * kGlobalBytes});
    field("extents", self.extents, {.count = kMemoryBytesMax / kExtentUnitBytes});
  }
};

}  // namespace aspen::wasm
