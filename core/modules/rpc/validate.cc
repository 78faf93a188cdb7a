#include "core/modules/rpc/validate.h"

#include <nlohmann/json.hpp>

#include "core/base/json_field.h"
#include "core/base/utf8.h"
#include "core/modules/mesh/predicate.h"

namespace aspen::rpc {
namespace {

// The library's event parser neither recurses nor builds the document.
struct JsonChecker final : nlohmann::json_sax<nlohmann::json> {
  bool null() override { return true; }
  bool boolean(bool /*value*/) override { return true; }
  bool number_integer(int64_t /*value*/) override { return true; }
  bool number_unsigned(uint64_t /*value*/) override { return true; }
  bool number_float(double /*value*/, const std::string& /*text*/) override { return true; }
  bool string(std::string& /*value*/) override { return true; }
  bool binary(binary_t& /*value*/) override { return false; }
  bool key(std::string& /*name*/) override { return true; }
  bool start_array(size_t /*size*/) override { return ++depth <= kJsonDepthMax; }
  bool end_array() override { return depth-- > 0; }
  bool start_object(size_t size) override { return start_array(size); }
  bool end_object() override { return end_array(); }
  bool parse_error(size_t bytes_read, const std::string& /*token*/,
                   const nlohmann::json::exception& error) override {
    constexpr int kNumberOverflow = 406;
    overflow = error.id == kNumberOverflow;
    fault = bytes_read - 1;
    return false;
  }

  size_t depth = 0;
  size_t fault = BytesView::npos;
  bool overflow = false;
};

Result<> check_json(const char* what, BytesView text) {
  JsonChecker checker;
  nlohmann::json::sax_parse(text.begin(), text.end(), &checker);
  if (checker.depth > kJsonDepthMax) {
    return fail(Code::LIMIT_EXCEEDED, "the JSON {} is nested too deeply; at most {} levels", what,
                kJsonDepthMax);
  }
  if (checker.overflow) {
    return fail(Code::INVALID_ARGUMENT, "{} of the JSON {} is a number beyond 1.8e308; send it as text",
                json_field_at(text, checker.fault), what);
  }
  // The library skips a byte order mark and stops at a NUL. Other languages' parsers reject both.
  const size_t fault = text.starts_with("\xef\xbb\xbf") ? 0 : std::min(checker.fault, text.find('\0'));
  if (fault == BytesView::npos) return {};
  constexpr size_t kExcerptBytes = 16;
  return fail(Code::INVALID_ARGUMENT,
              "the {} is not valid JSON at byte {} ({}); correct it or send raw bytes", what, fault,
              fault < text.size() ? quoted(text.substr(fault), kExcerptBytes) : "it ends too early");
}

// W3C Trace Context, section 3.2. Later versions may append fields.
bool is_traceparent(std::string_view text) {
  constexpr std::string_view kForm = "00-00000000000000000000000000000000-0000000000000000-00";
  const auto fits = [](char c, char form) {
    return form == '-' ? c == '-' : (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f');
  };
  const auto is_zero = [&](size_t at, size_t size) {
    return text.substr(at, size) == kForm.substr(at, size);
  };
  if (!std::ranges::equal(text.substr(0, kForm.size()), kForm, fits)) return false;
  if (text.starts_with("ff") || is_zero(3, 32) || is_zero(36, 16)) return false;
  return text.size() == kForm.size() || (!text.starts_with("00") && text[kForm.size()] == '-');
}

Result<> check_at_most(const char* what, size_t value, size_t limit) {
  if (value <= limit) return {};
  return fail(Code::LIMIT_EXCEEDED, "{} is {}; at most {}", what, value, limit);
}

// Null when the options fit each other and the shape.
const char* conflict_in(const CallOptions& options, Shape shape) {
  if (!options.key.empty() && options.routing != Routing::round_robin) {
    return "a key already chooses the provider; leave out the routing";
  }
  if (options.hedge_after > 0 && shape != Shape::unary) return "only unary calls can be hedged";
  if (options.hedge_after > 0 && options.idempotency_key.empty()) {
    return "a hedged call may run twice; give it an idempotency key";
  }
  if (options.breaker_cooldown > 0 && options.breaker_failures == 0) {
    return "a breaker's cooldown needs the number of failures that opens it";
  }
  if (options.duration_max > 0 && shape == Shape::unary)
    return "only streams have a duration; use the timeout";
  return nullptr;
}

}  // namespace

std::string shown(std::string_view name) {
  return quoted(name, module::kNameBytesMax);
}

Result<Target> parse_target(std::string_view target) {
  const size_t dot = target.rfind('.');
  if (dot == std::string_view::npos || dot == 0 || dot + 1 == target.size()) {
    return fail(Code::INVALID_ARGUMENT, "call target {} is not valid; use \"service.method\"", shown(target));
  }
  const Target parts{target.substr(0, dot), target.substr(dot + 1)};
  ASPEN_CHECK(module::check_name("service name", parts.service));
  ASPEN_CHECK(check_method(parts.method));
  return parts;
}

Result<> check_method(std::string_view method) {
  ASPEN_CHECK(module::check_name("method name", method));
  if (!method.contains('.')) return {};
  return fail(Code::INVALID_ARGUMENT, "method name {} contains a dot; only service names may", shown(method));
}

Result<mesh::Offer> make_offer(const std::string& service, const std::vector<std::string>& methods) {
  ASPEN_CHECK(module::check_name("service name", service));
  if (methods.empty() || methods.size() > kMethodsMax) {
    return fail(methods.empty() ? Code::INVALID_ARGUMENT : Code::LIMIT_EXCEEDED,
                "service {} has {} methods; give 1 to {}", shown(service), methods.size(), kMethodsMax);
  }
  MethodList list;
  for (const std::string& method : methods) {
    ASPEN_CHECK(check_method(method));
    if (!list.methods.insert(method).second) {
      return fail(Code::INVALID_ARGUMENT, "service {} lists the method {} twice", shown(service),
                  shown(method));
    }
  }
  Bytes detail = codec::encode(list);
  if (detail.size() > kMethodListBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the method names of service {} take {} bytes; at most {}",
                shown(service), detail.size(), kMethodListBytesMax);
  }
  return mesh::Offer{mesh::OfferKind::service, service, std::move(detail)};
}

Result<> check_body(const char* what, const BodyView& body) {
  if (body.data.size() > kBodyBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "the {} is {} bytes; at most {}", what, body.data.size(),
                kBodyBytesMax);
  }
  if (body.encoding == Encoding::raw) return {};
  if (body.encoding == Encoding::json) return check_json(what, body.data);
  return fail(Code::INVALID_ARGUMENT, "the {} has encoding {}; use 0 (raw) or 1 (JSON)", what,
              static_cast<int>(body.encoding));
}

bool drop_malformed_trace(module::Headers& headers) {
  const auto is_malformed = [](const module::Header& header) {
    return header.name == "traceparent" && !is_traceparent(header.value);
  };
  if (std::ranges::none_of(headers, is_malformed)) return false;
  std::erase_if(headers, [](const module::Header& header) {
    return header.name == "traceparent" || header.name == "tracestate";
  });
  return true;
}

Result<> check_options(const CallOptions& options, Shape shape) {
  ASPEN_CHECK(module::check_headers(options.headers));
  ASPEN_CHECK(check_at_most("the key's size", options.key.size(), kCallKeyBytesMax));
  ASPEN_CHECK(check_at_most("the idempotency key's size", options.idempotency_key.size(), kCallKeyBytesMax));
  ASPEN_CHECK(check_at_most("the number of attempts", options.attempts_max, kAttemptsMax));
  ASPEN_CHECK(check_at_most("the number of tags", options.tags.size(), mesh::kTagsMax));
  for (const std::string& tag : options.tags) {
    ASPEN_CHECK(module::check_name("tag", tag));
  }
  ASPEN_CHECK(mesh::Predicate::parse(options.where));
  if (const char* conflict = conflict_in(options, shape)) return fail(Code::INVALID_ARGUMENT, "{}", conflict);
  return {};
}

Result<> check_options(const ServeOptions& options) {
  if (options.queue_max > 0 && options.concurrency_max == 0) {
    return fail(Code::INVALID_ARGUMENT, "a queue limit needs a concurrency limit; give both");
  }
  ASPEN_CHECK(check_at_most("the grace period in seconds", static_cast<size_t>(options.grace / kSecond),
                            kGraceTimeMax / kSecond));
  return check_at_most("the sum of the concurrency and queue limits",
                       size_t{options.concurrency_max} + options.queue_max, kServiceCallsMax);
}

}  // namespace aspen::rpc
