// The values that options have in the release that a program was written for (capi/defaults.toml).
#pragma once

#include <string_view>

#include "core/base/error.h"

namespace aspen {

namespace defaults {
struct Option;  // defaults_gen.h has them; all of the engine includes this header
}  // namespace defaults

class Defaults {
 public:
  // Of a program that names no release.
  Defaults();
  // `source` says where the text came from, for the error. Errors: INVALID_ARGUMENT.
  static Result<Defaults> of(std::string_view release, std::string_view source = "defaults");
  // Those of `release` unless it is null or blank, or else those of $ASPEN_DEFAULTS, if that is set.
  static Result<Defaults> of_program(const char* release);

  const char* release() const;
  const char* value(const defaults::Option& option) const;
  bool is_on(const defaults::Option& flag) const { return std::string_view(value(flag)) == "true"; }
  // For stored work that names no release: it began with the unstated defaults, or with older ones.
  Defaults for_unmarked_work() const;

  bool operator==(const Defaults&) const = default;

 private:
  explicit Defaults(size_t index) : index_(index) {}

  size_t index_;
};

// An empty value stands for the default. Errors: INVALID_ARGUMENT, which lists the option's values.
Result<> check_value(const defaults::Option& option, std::string_view value);

// Reads an environment variable that is `on`, unless it says `off`. Errors: INVALID_ARGUMENT.
Result<bool> is_switched_on(const char* variable);

}  // namespace aspen
