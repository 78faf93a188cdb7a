// Single HTTP requests with AWS's signature, over connections that are kept. Thread safety: full.
#pragma once

#include "layers/offsite/profile.hpp"

namespace offsite {

struct Request {
  string method;
  string key{};
  string query{};  // encoded and sorted, because curl signs it as it is
  aspen::Strings headers{};
  string_view body{};
};

struct Response {
  long status = 0;  // 0: there was no complete answer
  string failure;   // why not
  string body;
  std::map<string, string> headers;  // names in lower case
};

class Http {
 public:
  Http();
  // Throws if it is stopped, or if another attempt cannot help.
  Response send(const Stop& stop, const Profile& profile, const string& url, const Request& request);

 private:
  using Handle = std::shared_ptr<void>;
  Handle take_handle();

  std::mutex mutex_;
  std::vector<Handle> idle_;
};

// As the signature needs it. The characters in `kept` are not encoded.
string percent_encoded(string_view text, string_view kept = "");

}  // namespace offsite
