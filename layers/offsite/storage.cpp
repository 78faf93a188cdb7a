#include "layers/offsite/storage.hpp"

#include <filesystem>

namespace offsite {
namespace {

Location folder_at(const string& given) {
  string path = std::filesystem::absolute(given).string();
  while (path.size() > 1 && (path.ends_with('/') || path.ends_with("/."))) path.pop_back();
  return {"", path};
}

string percent_decoded(const string& text) {
  string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    const auto byte = text[i] == '%' ? layers::from_hex(text.substr(i + 1, 2)) : std::nullopt;
    const bool escaped = byte && byte->size() == 1 && byte->front() != '\0';
    plain += escaped ? byte->front() : text[i];
    if (escaped) i += 2;
  }
  return plain;
}

}  // namespace

bool is_plain_path(const string& path) {
  const auto has = [closed = '/' + path + '/'](const char* part) {
    return closed.find(part) != string::npos;
  };
  return !has("//") && !has("/./") && !has("/../") && layers::is_utf8(path) &&
         std::ranges::none_of(path, [](unsigned char c) { return c < ' '; });
}

Location Location::parse(const string& text) {
  const size_t colon = text.find(':');
  const string scheme = colon < text.find('/') ? lower_case(text.substr(0, colon)) : "";
  const string rest = text.substr(colon + 1);
  if (scheme == "file" && rest.starts_with("///")) return folder_at(percent_decoded(rest.substr(2)));
  if (scheme == "s3" && rest.starts_with("//")) {
    const size_t slash = std::min(rest.find('/', 2), rest.size());
    Location location{rest.substr(2, slash - 2), trimmed(rest.substr(slash), "/")};
    if (is_host_word(location.bucket) && (location.path.empty() || is_plain_path(location.path)))
      return location;
  }
  if (!text.empty() && scheme != "s3" && (scheme.empty() || !rest.starts_with('/'))) return folder_at(text);
  fail(Code::kInvalidArgument, "`" + layers::safe_message(text) +
                                   "` is not s3://BUCKET/PATH, file:///PATH or a folder; a server's address "
                                   "belongs in AWS_ENDPOINT_URL");
}

string Location::text() const {
  return bucket.empty() ? path : "s3://" + bucket + (path.empty() ? "" : '/' + path);
}

string Location::last_part() const {
  return path.empty() ? bucket : path.substr(path.rfind('/') + 1);
}

std::unique_ptr<Storage> open_storage(const Location& location, const LoadProfile& load, bool create) {
  return location.bucket.empty() ? open_folder(location.path, create) : open_bucket(location, load);
}

}  // namespace offsite
