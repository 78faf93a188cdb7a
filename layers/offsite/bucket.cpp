// A path in an S3 bucket as storage. Every request can be repeated, so all passing failures are retried.
#include <random>
#include <set>

#include "layers/offsite/http.hpp"
#include "layers/offsite/s3_xml.hpp"

namespace offsite {
namespace {

constexpr uint64_t kFirstBackoffMs = 100, kBackoffMaxMs = 20'000;
constexpr int kRedirectsMax = 3;
constexpr long kTemporaryRedirect = 307, kInternalError = 500;
constexpr long kPartialContent = 206, kPreconditionFailed = 412, kBeyondTheEnd = 416, kNotImplemented = 501;

bool may_pass(long status, const string& code) {
  return status == 0 || status == kTemporaryRedirect || status == 408 || status == 429 ||
         (status >= 500 && status != kNotImplemented) || code == "RequestTimeout" || code == "SlowDown" ||
         code == "IncompleteBody" || code == "OperationAborted" || code == "ConditionalRequestConflict" ||
         code == "XAmzContentSHA256Mismatch" || code == "BadDigest";
}

bool is_denial(long status, const string& code) {
  return status == 401 || status == 403 || code == "ExpiredToken" || code == "InvalidToken" ||
         code == "TokenRefreshRequired";
}

// A redirect must not take the credentials from HTTPS to HTTP.
bool may_follow(const string& from, const string& to) {
  return to.starts_with("https://") || (to.starts_with("http://") && from.starts_with("http://"));
}

// The bucket's region, if the answer names one.
string region_in(Response& response, const Refusal& refusal) {
  const string region = refusal.region.empty() ? response.headers["x-amz-bucket-region"] : refusal.region;
  return is_host_word(region) ? region : "";
}

uint64_t leading_number(const string& text) {
  return std::strtoull(text.c_str(), nullptr, 10);
}

// Exponential with jitter, and no shorter than the server asks for.
std::chrono::milliseconds backoff(uint64_t attempt, const string& retry_after) {
  const uint64_t half = std::min(kFirstBackoffMs << std::min<uint64_t>(attempt - 1, 16), kBackoffMaxMs) / 2;
  const uint64_t asked = std::min(leading_number(retry_after), kBackoffMaxMs / 1000) * 1000;
  return std::chrono::milliseconds(std::max(half + std::random_device()() % half, asked));
}

class Bucket final : public Storage {
 public:
  Bucket(const Location& location, LoadProfile load)
      : location_(location),
        prefix_(location.path.empty() ? "" : location.path + '/'),
        load_(std::move(load)),
        profile_(load_()) {}

  std::optional<string> get(const Stop& stop, const string& name, std::optional<Range> range) override {
    Response response = fetch(stop, name, range);
    if (response.status == 404) return std::nullopt;
    if (response.status == kBeyondTheEnd) return "";
    if (!range || response.status == kPartialContent) return std::move(response.body);
    return response.body.substr(std::min(range->offset, response.body.size()), range->length);
  }

  // The answer to HEAD would not tell a missing object from a missing bucket.
  std::optional<uint64_t> size(const Stop& stop, const string& name) override {
    Response response = fetch(stop, name, Range{0, 1});
    if (response.status == 404) return std::nullopt;
    if (response.status == kBeyondTheEnd) return 0;
    if (response.status != kPartialContent) return response.body.size();
    const string& range = response.headers["content-range"];
    const uint64_t total = leading_number(range.substr(range.find('/') + 1));
    if (total < response.body.size()) fail(Code::kIo, "the server does not give the size of " + name);
    return total;
  }

  void put(const Stop& stop, const string& name, string_view bytes, IfPresent if_present) override {
    if (if_present == IfPresent::kKeep) {
      const Request request{"PUT", prefix_ + name, "", {"If-None-Match: *"}, bytes};
      if (send(stop, request, {kPreconditionFailed, kNotImplemented}).status != kNotImplemented ||
          size(stop, name))
        return;
    }
    send(stop, {.method = "PUT", .key = prefix_ + name, .body = bytes});
  }

  void remove(const Stop& stop, const string& name) override {
    send(stop, {"DELETE", prefix_ + name}, {404});
  }

  std::vector<Listed> list(const Stop& stop, const string& folder) override {
    const string first = "list-type=2&prefix=" + percent_encoded(prefix_ + folder);
    std::vector<Listed> all;
    std::set<string> tokens;
    for (string query = first;;) {
      ListPage page = list_page(stop, query, prefix_ + folder);
      if (!tokens.insert(page.next).second)
        fail(Code::kIo,
             "the listing of " + location_.text() + " is not valid; the server must support ListObjectsV2");
      std::ranges::move(page.objects, std::back_inserter(all));
      if (page.next.empty()) return all;
      query = "continuation-token=" + percent_encoded(page.next) + '&' + first;
    }
  }

 private:
  // S3 may send broken XML with the status 200.
  ListPage list_page(const Stop& stop, const string& query, const string& prefix) {
    for (uint64_t attempt = 1;; ++attempt) {
      if (auto page = parse_list_page(send(stop, {"GET", "", query}).body, prefix)) return *std::move(page);
      if (attempt >= current_profile().attempts_max)
        fail(Code::kUnavailable, "the listing of " + location_.text() + " is not valid after attempt " +
                                     std::to_string(attempt) + "; check the server and AWS_ENDPOINT_URL");
      aspen::Cancellable(stop).wait_cancelled(backoff(attempt, ""));
    }
  }

  Response fetch(const Stop& stop, const string& name, std::optional<Range> range) {
    Request request{"GET", prefix_ + name};
    if (range)
      request.headers = {"Range: bytes=" + std::to_string(range->offset) + '-' +
                         std::to_string(range->offset + range->length - 1)};
    return send(stop, request, {404, kBeyondTheEnd});
  }

  string url_of(const Profile& profile, const Request& request) const {
    const string& bucket = location_.bucket;
    const string rest =
        '/' + percent_encoded(request.key, "/") + (request.query.empty() ? "" : '?' + request.query);
    if (!profile.endpoint.empty() && profile.virtual_host)
      return string(profile.endpoint).insert(profile.endpoint.find("//") + 2, bucket + '.') + rest;
    if (!profile.endpoint.empty()) return profile.endpoint + '/' + bucket + rest;
    const string host =
        "s3." + profile.region + ".amazonaws.com" + (profile.region.starts_with("cn-") ? ".cn" : "");
    // AWS's certificate does not cover a name with dots.
    return "https://" + (bucket.find('.') == string::npos ? bucket + '.' + host : host + '/' + bucket) + rest;
  }

  Profile current_profile() {
    const std::lock_guard lock(mutex_);
    return profile_;
  }

  // Later requests go to the bucket's region too.
  bool moves_to(const string& region, const Profile& refused) {
    if (region.empty() || region == refused.region) return false;
    const std::lock_guard lock(mutex_);
    profile_.region = learnt_region_ = region;
    return true;
  }

  bool reloads_other_than(const Profile& refused) try {
    const Profile loaded = load_();
    const std::lock_guard lock(mutex_);
    profile_ = loaded;
    if (!learnt_region_.empty()) profile_.region = learnt_region_;
    return profile_ != refused;
  } catch (const std::exception&) {
    return false;  // the server's refusal says more
  }

  // One attempt.
  Response exchange(const Stop& stop, const Profile& profile, const Request& request) {
    string url = url_of(profile, request);
    for (int redirects = 0;; ++redirects) {
      Response response = http_.send(stop, profile, url, request);
      // S3 sends the status of some slow writes before it knows their outcome.
      if (request.method != "GET" && response.status == 200 && !parse_refusal(response.body).code.empty())
        response.status = kInternalError;
      if (response.status != kTemporaryRedirect || redirects == kRedirectsMax ||
          !may_follow(url, response.headers["location"]))
        return response;
      url = response.headers["location"];
    }
  }

  // Returns a success, or one of the `expected` statuses. A 404 counts only if it is about the object.
  Response send(const Stop& stop, const Request& request, const std::set<long>& expected = {}) {
    bool reloaded = false, moved = false;
    for (uint64_t attempt = 1;; ++attempt) {
      const Profile profile = current_profile();
      Response response = exchange(stop, profile, request);
      const long status = response.status;
      if (status / 100 == 2) return response;
      const Refusal refusal = parse_refusal(response.body);
      if (expected.contains(status) && (status != 404 || refusal.code == "NoSuchKey")) return response;
      if (!moved && moves_to(region_in(response, refusal), profile)) {
        moved = true;
        continue;
      }
      if (is_denial(status, refusal.code) && !std::exchange(reloaded, true) && reloads_other_than(profile))
        continue;
      if (!may_pass(status, refusal.code) || attempt >= profile.attempts_max)
        give_up(profile, request, response, refusal);
      aspen::Cancellable(stop).wait_cancelled(backoff(attempt, response.headers["retry-after"]));
    }
  }

  [[noreturn]] void give_up(const Profile& profile, const Request& request, Response& response,
                            const Refusal& refusal) const {
    const long status = response.status;
    const string subject = request.key.empty()
                               ? "listing " + location_.text()
                               : request.method + " s3://" + location_.bucket + '/' + request.key;
    const string answer = refusal.code.empty() ? "HTTP status " + std::to_string(status)
                                               : refusal.code + " (" + refusal.message + ')';
    const string what = subject + " failed: " + (status == 0 ? response.failure : answer) + "; ";
    const string region = region_in(response, refusal);
    if (may_pass(status, refusal.code))
      fail(Code::kUnavailable,
           what + "gave up after attempt " + std::to_string(profile.attempts_max) + ", so check the server");
    if (refusal.code == "NoSuchBucket")
      fail(Code::kNotFound, what + "create the bucket, or correct its name");
    if (refusal.code == "RequestTimeTooSkewed")
      fail(Code::kPermissionDenied, what + "set this machine's clock");
    if (refusal.code == "InvalidObjectState")
      fail(Code::kIo, what + "restore the object from its archive class");
    if (is_denial(status, refusal.code))
      fail(Code::kPermissionDenied,
           what + "check the credentials in " + profile.origin + " and their rights");
    if (!region.empty() && (status == 301 || region != profile.region))
      fail(Code::kInvalidArgument, what + "set AWS_REGION=" + region + ", and check AWS_ENDPOINT_URL");
    fail(Code::kIo, what + "check AWS_ENDPOINT_URL, AWS_REGION and the bucket's settings");
  }

  const Location location_;
  const string prefix_;
  const LoadProfile load_;
  Http http_;
  std::mutex mutex_;
  Profile profile_;
  string learnt_region_;
};

}  // namespace

std::unique_ptr<Storage> open_bucket(const Location& location, const LoadProfile& load) {
  return std::make_unique<Bucket>(location, load);
}

}  // namespace offsite
