#include "layers/secrets/common.hpp"

namespace secrets {
namespace {

constexpr size_t kWordBytesMax = 64;
constexpr size_t kNameBytesMax = 200;

bool is_made_of(string_view text, string_view punctuation) {
  return std::ranges::all_of(text, [&](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           punctuation.find(c) != string_view::npos;
  });
}

}  // namespace

void fail(Code code, const string& message) {
  throw aspen::Error(code, message);
}

Deadline::Deadline(aspen::Duration timeout)
    : at_(Clock::now() + (timeout <= 0s ? 10s : std::min<aspen::Duration>(timeout, 5min))) {}

const string& checked_word(const string& word, const string& of) {
  if (word.empty() || word.size() > kWordBytesMax || !is_made_of(word, "_-"))
    fail(Code::kInvalidArgument, "the name of " + of + " must be 1 to 64 letters, digits, _ or -");
  return word;
}

const string& checked_name(const string& name) {
  const string framed = '/' + name + '/';
  const auto has = [&](string_view part) { return framed.find(part) != string::npos; };
  if (name.size() > kNameBytesMax || !is_made_of(name, "_-.@+=:/") || has("//") || has("/./") ||
      has("/../")) {
    fail(Code::kInvalidArgument,
         "a name must be 1 to 200 letters, digits and _-.@+=: with single slashes between its segments, "
         "as in VAULT/db/password");
  }
  return name;
}

std::pair<string, string> split_path(string_view path) {
  const size_t slash = path.find('/');
  return {string(path.substr(0, slash)), slash == string_view::npos ? "" : string(path.substr(slash + 1))};
}

Json parse_request(string_view text) {
  if (text.size() > kRequestBytesMax)
    fail(Code::kLimitExceeded, "the request is " + std::to_string(text.size()) + " bytes; at most 1 MiB");
  Json request = text.empty() ? Json::object() : Json::parse(text, nullptr, false);
  if (!request.is_object()) fail(Code::kBadRequest, "the request must be a JSON object");
  return request;
}

string bytes_field(const Json& object, const string& name) {
  std::optional<string> bytes = layers::from_base64(field<string>(object, name));
  if (!bytes) fail(Code::kBadRequest, "`" + name + "` must be base64");
  if (bytes->size() > kValueBytesMax)
    fail(Code::kLimitExceeded,
         "`" + name + "` is " + std::to_string(bytes->size()) + " bytes; at most 256 KiB");
  return *std::move(bytes);
}

}  // namespace secrets
