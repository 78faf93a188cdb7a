// A pipeline's description, and its checks. Nickel and JSON files both arrive here as a JSON document.
#pragma once

#include "layers/ci/common.hpp"

namespace ci {

inline constexpr size_t kPipelineBytesMax = 1 << 20;

// Its message starts with FILE:LINE.
struct PipelineError : std::runtime_error {
  using std::runtime_error::runtime_error;
};

struct Step {
  string name;
  string executor = "shell";
  string run;
  string flake;
  string stage;
  Strings needs;
  Strings earlier;  // the steps of earlier stages
  Strings refs;
  Strings secrets;
  Strings artifacts;
  Headers env;
  uint32_t retries = 0;
  Duration timeout = 1h;
  bool network = false;
  bool history = false;
  bool ordered = false;  // the pipeline's setting
};

// What the user wrote. Errors are located in it.
struct PipelineFile {
  string name;
  string text;
};

// Both throw PipelineError.
Json parse_json_pipeline(const PipelineFile& file);
// Each step comes after those that it waits for.
std::vector<Step> steps_of(const Json& document, const PipelineFile& file);

// The steps that run for `ref`, with `earlier` merged into `needs`. A step that needs an omitted one is
// omitted too.
std::vector<Step> steps_for(std::vector<Step> steps, const string& ref);
// Whether one of the patterns, in which * is any text, matches.
bool ref_matches(const Strings& patterns, const string& ref);
// Relative, in UTF-8, and without empty parts, `.` or `..`.
bool is_inner_path(string_view path);

}  // namespace ci
