// What all rules need of the engine: errors, whose texts are left out, and the log entry that is applied.
// Each file of theorems adds the methods of Object that its rules use. docs/internals/proofs.md lists these
// assumptions.
#pragma once

#include "core/module/steps/object.h"
#include "proofs/rules/proof.h"

std::string fmt::vformat(string_view /*format*/, format_args /*arguments*/) {
  return {};
}

namespace aspen {

inline constexpr WallNs kYear2200 = 7'258'118'400 * kSecond;
inline constexpr uint64_t kCountMax = uint64_t{1} << 53U;  // of log entries, rounds and items

Error::Error(Code code, std::string /*message*/) : code(code) {}
Error::Error(const Error& other) : code(other.code) {}
Error::Error(Error&& other) noexcept : code(other.code) {}
Error::~Error() = default;

std::unexpected<Error> vfail(Code code, fmt::string_view /*format*/, fmt::format_args /*arguments*/) {
  return std::unexpected(Error(code, {}));
}

struct kv::StepContext {
  WallNs now = any_between<WallNs>(1, kYear2200);
  uint64_t index = any_between<uint64_t>(1, kCountMax);
  uint32_t cluster_version = any_up_to(UINT32_MAX);
};

namespace coord {

WallNs Object::now() const {
  return context_.now;
}

uint64_t Object::index() const {
  return context_.index;
}

uint64_t Object::capacity() const {
  return any_number();
}

uint32_t Object::cluster_version() const {
  return context_.cluster_version;
}

std::string describe(Kind /*kind*/, std::string_view /*name*/) {
  return {};
}

Bytes sortable(uint64_t number) {
  return {reinterpret_cast<const char*>(&number), sizeof number};
}

uint64_t from_sortable(BytesView bytes) {
  uint64_t number = 0;
  if (!bytes.empty()) std::memcpy(&number, bytes.data(), sizeof number);
  return number;
}

// An object without a state, in any log entry.
struct AnyObject : Object {
  AnyObject() : Object(entry, "o") {}
  kv::StepContext entry;
};

Step step_of(const auto& request) {
  return {.name = "o", .body = codec::encode(request), .claim = {any_number(), any_number()}};
}

}  // namespace coord
}  // namespace aspen
