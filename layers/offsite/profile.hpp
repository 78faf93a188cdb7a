// The credentials and address of an S3 server, from the variables and files that AWS's tools use.
// No metadata service is asked.
#pragma once

#include "layers/offsite/common.hpp"

namespace offsite {

struct Profile {
  bool operator==(const Profile&) const = default;

  string origin;  // of the credentials, for messages
  string key_id;
  string secret;
  string token;
  string region;
  string endpoint;  // empty: AWS
  string ca_bundle;
  uint64_t attempts_max = 0;
  bool virtual_host = false;  // the bucket goes into the endpoint's host name
};

inline constexpr size_t kCredentialsBytesMax = kMiB;

// From the environment, or else from the files in ~/.aws.
Profile default_profile();
// With the credentials in `file`, whose other settings override the default ones. A `credential_process` in
// it is refused unless it `is_local`: whoever may write a secret must not run commands on this machine.
Profile profile_from(const string& origin, string_view file, bool is_local);

// Whether a bucket or region of this name can be put into a URL as it is.
bool is_host_word(const string& name);

}  // namespace offsite
