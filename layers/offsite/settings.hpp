// AWS's settings, as its credentials file or a file of shell variables has them.
#pragma once

#include "layers/offsite/common.hpp"

namespace offsite {

// By their names in lower case, without `aws_`.
using Settings = std::map<string, string>;

// The NAME=VALUE lines of a file that are in the profile's section, or before all sections.
Settings parse_settings(string_view file, const string& profile);

// Resolves the other names of the region and the endpoint. An empty value is ignored.
void add_setting(Settings& settings, const string& given, const string& value);

}  // namespace offsite
