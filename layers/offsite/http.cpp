#include "layers/offsite/http.hpp"

#include <curl/curl.h>
#include <gnutls/crypto.h>
#include <unistd.h>

namespace offsite {
namespace {

constexpr long kConnectSecondsMax = 10;
constexpr long kSilentSecondsMax = 30;
// A bundled curl knows only Debian's path.
constexpr const char* kRedHatCertificates = "/etc/pki/tls/certs/ca-bundle.crt";

struct Exchange {
  static size_t read(char* into, size_t, size_t size, Exchange* self) {
    const size_t copied = self->body.copy(into, size, self->sent);
    self->sent += copied;
    return copied;
  }
  static int seek(Exchange* self, curl_off_t offset, int) {
    self->sent = std::min(static_cast<size_t>(offset), self->body.size());
    return CURL_SEEKFUNC_OK;
  }
  static size_t write(const char* data, size_t, size_t size, Exchange* self) {
    if (self->response.body.size() + size > kObjectBytesMax) return 0;
    self->response.body.append(data, size);
    return size;
  }
  static int progress(Exchange* self, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
    return self->stop.stop_requested() ? 1 : 0;
  }

  void attach(CURL* curl) {
    curl_easy_setopt(curl, CURLOPT_READFUNCTION, read);
    curl_easy_setopt(curl, CURLOPT_SEEKFUNCTION, seek);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, write);
    curl_easy_setopt(curl, CURLOPT_XFERINFOFUNCTION, progress);
    for (const CURLoption data :
         {CURLOPT_READDATA, CURLOPT_SEEKDATA, CURLOPT_WRITEDATA, CURLOPT_XFERINFODATA})
      curl_easy_setopt(curl, data, this);
    curl_easy_setopt(curl, CURLOPT_NOPROGRESS, 0L);
    curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, error.data());
  }

  Stop stop;
  string_view body;
  size_t sent = 0;
  Response response{};
  std::array<char, CURL_ERROR_SIZE> error{};
};

// The server checks the body against these hashes. GnuTLS uses the processor's SHA instructions; libsodium
// does not. A bucket with Object Lock refuses an upload without the second.
std::shared_ptr<curl_slist> header_list(const Profile& profile, const Request& request) {
  string hash(32, '\0');
  gnutls_hash_fast(GNUTLS_DIG_SHA256, request.body.data(), request.body.size(), hash.data());
  aspen::Strings lines = request.headers;
  lines.push_back("x-amz-content-sha256: " + layers::to_hex(hash));
  string md5(16, '\0');
  if (request.method == "PUT" &&
      gnutls_hash_fast(GNUTLS_DIG_MD5, request.body.data(), request.body.size(), md5.data()) == 0)
    lines.push_back("Content-MD5: " + layers::to_base64(md5));
  if (!profile.token.empty()) lines.push_back("x-amz-security-token: " + profile.token);
  curl_slist* list = nullptr;
  for (const string& line : lines) list = curl_slist_append(list, line.c_str());
  return {list, curl_slist_free_all};
}

void configure(CURL* curl, const Profile& profile) {
  curl_easy_setopt(curl, CURLOPT_AWS_SIGV4, ("aws:amz:" + profile.region + ":s3").c_str());
  curl_easy_setopt(curl, CURLOPT_USERNAME, profile.key_id.c_str());
  curl_easy_setopt(curl, CURLOPT_PASSWORD, profile.secret.c_str());
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "aspen");
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, kConnectSecondsMax);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_LIMIT, 1L);
  curl_easy_setopt(curl, CURLOPT_LOW_SPEED_TIME, kSilentSecondsMax);
  if (!profile.ca_bundle.empty()) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, profile.ca_bundle.c_str());
    curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);
  } else if (::access(kRedHatCertificates, R_OK) == 0) {
    curl_easy_setopt(curl, CURLOPT_CAINFO, kRedHatCertificates);
  }
}

}  // namespace

Http::Http() {
  static const CURLcode started = curl_global_init(CURL_GLOBAL_DEFAULT);
  if (started != CURLE_OK) fail(Code::kIo, string("cannot start libcurl: ") + curl_easy_strerror(started));
}

Http::Handle Http::take_handle() {
  const std::lock_guard lock(mutex_);
  if (idle_.empty()) return {curl_easy_init(), curl_easy_cleanup};
  Handle handle = std::move(idle_.back());
  idle_.pop_back();
  return handle;
}

Response Http::send(const Stop& stop, const Profile& profile, const string& url, const Request& request) {
  check_stop(stop);
  Exchange exchange{stop, request.body};
  const auto headers = header_list(profile, request);
  const Handle handle = take_handle();
  CURL* curl = handle.get();
  exchange.attach(curl);
  configure(curl, profile);
  curl_easy_setopt(curl, CURLOPT_URL, url.c_str());
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers.get());
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, request.method.c_str());
  if (request.method == "PUT") {
    curl_easy_setopt(curl, CURLOPT_UPLOAD, 1L);
    curl_easy_setopt(curl, CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request.body.size()));
  }
  const CURLcode result = curl_easy_perform(curl);
  Response response = std::move(exchange.response);
  if (result != CURLE_OK) {
    check_stop(stop);
    response.failure = exchange.error[0] != '\0' ? exchange.error.data() : curl_easy_strerror(result);
    if (result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE)
      fail(Code::kPermissionDenied, "cannot trust " + url + ": " + response.failure +
                                        "; AWS_CA_BUNDLE names the file of a private authority");
    if (result == CURLE_URL_MALFORMAT)
      fail(Code::kInvalidArgument, url + " is not a URL; check AWS_ENDPOINT_URL");
    if (result == CURLE_WRITE_ERROR) fail(Code::kCorrupt, url + " is larger than 256 MiB");
    return response;
  }
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &response.status);
  for (curl_header* each = nullptr; (each = curl_easy_nextheader(curl, CURLH_HEADER, -1, each)) != nullptr;)
    response.headers[lower_case(each->name)] = each->value;
  curl_easy_reset(curl);
  const std::lock_guard lock(mutex_);
  idle_.push_back(handle);
  return response;
}

string percent_encoded(string_view text, string_view kept) {
  constexpr string_view kDigits = "0123456789ABCDEF", kUnreserved = "-._~";
  string encoded;
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if ((byte < 128 && std::isalnum(byte) != 0) || kUnreserved.find(c) != string::npos ||
        kept.find(c) != string::npos) {
      encoded += c;
    } else {
      encoded.append({'%', kDigits[byte >> 4U], kDigits[byte & 15U]});
    }
  }
  return encoded;
}

}  // namespace offsite
