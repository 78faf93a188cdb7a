#include "layers/offsite/profile.hpp"

#include <unistd.h>

#include <charconv>

#include "layers/offsite/settings.hpp"
#include "layers/support/process.hpp"

namespace offsite {
namespace {

constexpr uint64_t kAttemptsByDefault = 10;
constexpr std::chrono::seconds kProcessTime(60);

string profile_name() {
  const string name = variable("AWS_PROFILE");
  return name.empty() ? "default" : name;
}

string shared_path(const char* override, const char* name) {
  const string path = variable(override);
  return path.empty() ? variable("HOME") + "/.aws/" + name : path;
}

Settings shared_settings(const string& path) {
  if (::access(path.c_str(), F_OK) != 0) return {};
  return parse_settings(layers::read_file(path, kCredentialsBytesMax), profile_name());
}

Settings environment_settings() {
  Settings settings;
  for (const char* name :
       {"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_REGION", "AWS_DEFAULT_REGION",
        "AWS_ENDPOINT_URL", "AWS_ENDPOINT_URL_S3", "AWS_CA_BUNDLE", "AWS_MAX_ATTEMPTS"})
    add_setting(settings, name, variable(name));
  return settings;
}

bool has_keys(const Settings& settings) {
  return settings.contains("access_key_id") || settings.contains("secret_access_key");
}

// No error shows the command or its output, which may have secrets in them.
Settings run_credential_process(const string& origin, const string& command) {
  const string subject = "the credential_process of " + origin;
  layers::Finished done;
  try {
    done = layers::run({.arguments = {"/bin/sh", "-c", command}, .own_group = true},
                       {.timeout = kProcessTime, .output_bytes_max = kCredentialsBytesMax});
  } catch (const aspen::Error& error) {
    fail(Code::kUnavailable, subject + " must end within 60 s, and print at most 1 MiB: " + error.what());
  }
  // Its own server may be down, so a schedule tries again.
  if (done.status != 0)
    fail(Code::kUnavailable, subject + " exited with " + std::to_string(done.status) + ": " +
                                 layers::display(trimmed(done.errors), 300));
  std::optional<Settings> credentials = parse_process_output(done.output);
  if (!credentials)
    fail(Code::kInvalidArgument,
         subject + " must print JSON with Version 1, AccessKeyId and SecretAccessKey");
  return *std::move(credentials);
}

// The three parts of the credentials must come from one place.
Profile make_profile(const string& origin, Settings credentials, Settings others) {
  if (!has_keys(credentials) && credentials.contains("credential_process"))
    credentials = run_credential_process(origin, credentials["credential_process"]);
  others.merge(shared_settings(shared_path("AWS_CONFIG_FILE", "config")));
  others.merge(Settings{{"region", "us-east-1"}, {"max_attempts", std::to_string(kAttemptsByDefault)}});
  Profile profile{origin,
                  credentials["access_key_id"],
                  credentials["secret_access_key"],
                  credentials["session_token"],
                  others["region"],
                  trimmed(others["endpoint_url"], "/"),
                  others["ca_bundle"]};
  if (profile.key_id.empty() || profile.secret.empty()) {
    fail(Code::kPermissionDenied,
         "there are no complete S3 credentials in " + origin + " (profile " + profile_name() +
             "); give AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, as variables or with --credentials. "
             "A role or a single sign-on needs a credential_process");
  }
  profile.virtual_host = others["addressing_style"] == "virtual";
  if (std::ranges::any_of(profile.key_id + profile.token, [](unsigned char c) { return c <= ' '; }))
    fail(Code::kInvalidArgument, "the access key or session token in " + origin + " has white space in it");
  if (!is_host_word(profile.region))
    fail(Code::kInvalidArgument, "AWS_REGION must be a name such as eu-west-1");
  const string& url = profile.endpoint;
  if (!url.empty() && (!(url.starts_with("http://") || url.starts_with("https://")) ||
                       url.find_first_of("@?# ") != string::npos))
    fail(Code::kInvalidArgument, "AWS_ENDPOINT_URL must be https://HOST[:PORT] or http://HOST[:PORT]");
  const string& attempts = others["max_attempts"];
  const char* end = attempts.data() + attempts.size();
  if (std::from_chars(attempts.data(), end, profile.attempts_max).ptr != end || profile.attempts_max == 0)
    fail(Code::kInvalidArgument, "AWS_MAX_ATTEMPTS must be a number of at least 1");
  return profile;
}

}  // namespace

Profile default_profile() {
  Settings settings = environment_settings();
  if (has_keys(settings)) return make_profile("the environment", settings, settings);
  const string path = shared_path("AWS_SHARED_CREDENTIALS_FILE", "credentials");
  const Settings shared = shared_settings(path);
  settings.insert(shared.begin(), shared.end());
  const auto has_credentials = [](const Settings& file) {
    return has_keys(file) || file.contains("credential_process");
  };
  const string config_path = shared_path("AWS_CONFIG_FILE", "config");
  const Settings config = shared_settings(config_path);
  if (!has_credentials(shared) && has_credentials(config)) return make_profile(config_path, config, settings);
  return make_profile(path, shared, settings);
}

Profile profile_from(const string& origin, string_view file, bool is_local) {
  const Settings given = parse_settings(file, profile_name());
  if (!is_local && !has_keys(given) && given.contains("credential_process"))
    fail(Code::kInvalidArgument, "a secret cannot have a credential_process; put that into a file");
  Settings settings = given;
  settings.merge(environment_settings());
  return make_profile(origin, given, settings);
}

bool is_host_word(const string& name) {
  return !name.empty() && name[0] != '.' &&
         lower_case(name).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789.-_") == string::npos;
}

}  // namespace offsite
