#include "layers/offsite/settings.hpp"

#include <sstream>

namespace offsite {
namespace {

string setting_value(const string& text) {
  if (text.starts_with('"') || text.starts_with('\'')) return text.substr(1, text.find(text[0], 1) - 1);
  return trimmed(text.substr(0, std::min({text.find(" #"), text.find("\t#"), text.find(" ;")})));
}

}  // namespace

void add_setting(Settings& settings, const string& given, const string& value) {
  string name = lower_case(given);
  if (name.starts_with("aws_")) name.erase(0, 4);
  if (value.empty() || (name == "default_region" && settings.contains("region"))) return;
  if (name == "endpoint_url" && settings.contains("endpoint_url_s3")) return;
  if (name == "default_region") settings["region"] = value;
  if (name == "endpoint_url_s3") settings["endpoint_url"] = value;
  settings[name] = value;
}

Settings parse_settings(string_view file, const string& profile) {
  Settings settings;
  std::istringstream lines(layers::decode_text_file(file));
  bool wanted = true;
  for (string line; std::getline(lines, line);) {
    line = trimmed(line);
    if (line.starts_with("export ")) line.erase(0, 7);
    if (line.starts_with('[')) {
      const string section = trimmed(line.substr(1, line.find(']') - 1));
      wanted = section == profile || section == "profile " + profile;
    } else if (const size_t equals = line.find('='); wanted && equals != string::npos) {
      add_setting(settings, trimmed(line.substr(0, equals)), setting_value(trimmed(line.substr(equals + 1))));
    }
  }
  return settings;
}

}  // namespace offsite
