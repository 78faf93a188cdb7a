#include "layers/offsite/settings.hpp"

#include <sstream>

namespace offsite {
namespace {

string setting_value(const string& text) {
  if (text.starts_with('"') || text.starts_with('\'')) return text.substr(1, text.find(text[0], 1) - 1);
  return trimmed(text.substr(0, std::min({text.find(" #"), text.find("\t#"), text.find(" ;")})));
}

struct Assignment {
  string section, name, text;
};

std::vector<Assignment> assignments_in(string_view file) {
  std::vector<Assignment> all;
  std::istringstream lines(layers::decode_text_file(file));
  for (string line, section; std::getline(lines, line);) {
    line = trimmed(line);
    if (line.starts_with("export ")) line.erase(0, 7);
    if (line.starts_with('[')) {
      section = '[' + trimmed(line.substr(1, line.find(']') - 1)) + ']';
    } else if (const size_t equals = line.find('='); equals != string::npos) {
      all.push_back({section, trimmed(line.substr(0, equals)), trimmed(line.substr(equals + 1))});
    }
  }
  return all;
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
  const std::vector<Assignment> all = assignments_in(file);
  for (const auto& [section, name, text] : all) {
    // A command line keeps its quotes.
    if (section.empty() || section == '[' + profile + ']' || section == "[profile " + profile + ']')
      add_setting(settings, name, name == "credential_process" ? text : setting_value(text));
  }
  if (!settings.contains("services")) return settings;
  string service;  // a line without a value begins its settings
  for (const auto& [section, name, text] : all) {
    if (section != "[services " + settings["services"] + ']') continue;
    if (text.empty()) service = name;
    if (service == "s3" && name == "endpoint_url")
      add_setting(settings, "endpoint_url_s3", setting_value(text));
  }
  return settings;
}

std::optional<Settings> parse_process_output(string_view output) {
  Json json = Json::parse(output, nullptr, false);
  if (!json.is_object() || json["Version"] != 1 || !json["AccessKeyId"].is_string() ||
      !json["SecretAccessKey"].is_string())
    return std::nullopt;
  Settings settings{{"access_key_id", json["AccessKeyId"].get<string>()},
                    {"secret_access_key", json["SecretAccessKey"].get<string>()}};
  if (json["SessionToken"].is_string()) settings["session_token"] = json["SessionToken"].get<string>();
  return settings;
}

}  // namespace offsite
