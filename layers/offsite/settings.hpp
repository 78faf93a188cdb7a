// AWS's settings, as its credentials file or a file of shell variables has them.
#pragma once

#include "layers/offsite/common.hpp"

namespace offsite {

// By their names in lower case, without `aws_`.
using Settings = std::map<string, string>;

// The NAME=VALUE lines of a file that are in the profile's section, or before all sections. The endpoint of
// S3 may also be in the `[services NAME]` section that the profile names.
Settings parse_settings(string_view file, const string& profile);

// The credentials that a `credential_process` has printed. Nothing unless it is JSON of version 1 with both
// keys.
std::optional<Settings> parse_process_output(string_view output);

// Resolves the other names of the region and the endpoint. An empty value is ignored.
void add_setting(Settings& settings, const string& given, const string& value);

}  // namespace offsite
