// Functions as the methods of an RPC service (Node::serve).
#pragma once

#include <algorithm>

#include "operations_gen.hpp"
#include "server.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// A reply, a part or a job's result. A string converts to raw bytes.
struct Body : RpcBody {
  Body() = default;
  Body(RpcBody body) : RpcBody(std::move(body)) {}
  Body(std::string bytes) : RpcBody{std::move(bytes)} {}
  Body(std::string_view bytes) : Body(std::string(bytes)) {}
  Body(const char* text) : Body(std::string(text)) {}
};

// A JSON document, which the other languages decode.
inline Body json(std::string document) {
  return RpcBody{std::move(document), Encoding::kJson};
}

// Thrown by a method, it reaches the caller as kRemoteError with this status, 1 to 65535.
struct StatusError : std::runtime_error {
  StatusError(uint16_t number, const std::string& message) : std::runtime_error(message), status(number) {}
  uint16_t status;
};

// Thrown by a method that has had no effect, it moves the call to another provider.
struct RetryElsewhere : std::runtime_error {
  using std::runtime_error::runtime_error;
};

#pragma push_macro("BadRequest")
#undef BadRequest
// Thrown by a method, it reaches the caller as kBadRequest. Pass kNo if the call has had no effect.
struct BadRequest : std::runtime_error {
  explicit BadRequest(const std::string& message, Applied effect = Applied::kMaybe)
      : std::runtime_error(message), applied(effect) {}
  Applied applied;
};
// For programs in which `BadRequest` is a macro, as with X11.
using BadRequestError = BadRequest;
#pragma pop_macro("BadRequest")

// The call that a method is running. It is cancelled when the caller gives up or its deadline passes.
class Call : public RpcRequest, public Cancellable {
 public:
  Call(RpcRequest request, const Service& service, std::stop_token token)
      : RpcRequest(std::move(request)), Cancellable(std::move(token)), service_(service) {}

  bool streams_request() const { return kind == RequestKind::kClientStream || kind == RequestKind::kDuplex; }
  bool streams_reply() const { return kind == RequestKind::kStream || kind == RequestKind::kDuplex; }

  // Sends a part of the reply, and waits while the caller is behind. Throws once the call has ended.
  void send(const Body& part) const {
    if (!streams_reply()) throw std::runtime_error("the method streams its reply; make a streaming call");
    service_.send(call, part.data, part.encoding).get();
  }

  // Gives the reply its headers: once, and before its first part.
  void send_headers(const Headers& metadata) const { service_.send_headers(call, metadata); }
  // Replaces the trailers that the caller gets with the reply's end or the error.
  void set_trailers(const Headers& metadata) const { service_.set_trailers(call, metadata); }

  // The prefixes on which the caller's ticket has a permission, such as kv-read. Throws once the call has
  // ended.
  Strings prefixes(std::string_view permission) const {
    Strings all;
    for (const AllowedPrefix& one : service_.caller_prefixes(call, permission).get())
      all.push_back(one.prefix);
    return all;
  }
  bool allows(std::string_view permission, std::string_view name) const {
    // A permission for exactly one name ends with a zero byte.
    const std::string whole = std::string(name) + std::string(permission.starts_with("kv-") ? 0 : 1, '\0');
    return std::ranges::any_of(prefixes(permission),
                               [&](const std::string& one) { return whole.starts_with(one); });
  }

 private:
  const Service& service_;
};

// The parts of a request; a request that is not streamed has one. Reading throws if it was cut short.
class Parts : public Stream<Parts, RpcBody> {
 public:
  Parts(const Call& call, const Service& service) : call_(call), service_(service) {}

 private:
  friend Stream;

  std::vector<RpcBody> fetch(Duration timeout) {
    if (call_.streams_request()) return service_.receive(call_.call, {timeout}).get();
    if (std::exchange(fetched_, true)) return {};
    return {RpcBody{call_.data, call_.encoding}};
  }

  const Call& call_;
  const Service& service_;
  bool fetched_ = false;
};

namespace detail {

// What `function` returns, as a Body; nothing for void.
template <class Function>
std::optional<Body> returned_body(Function function) {
  if constexpr (std::is_void_v<decltype(function())>) {
    return function(), std::nullopt;
  } else {
    return Body(function());
  }
}

}  // namespace detail

// A function that takes (const std::string& request), (Call&), or (Call&, Parts&) for a streamed request. It
// returns the reply, or nothing. Calls run concurrently, and an exception reaches the caller as kRemoteError.
class Method {
 public:
  template <class Function>
    requires std::is_invocable_v<Function&, const std::string&> || std::is_invocable_v<Function&, Call&> ||
             std::is_invocable_v<Function&, Call&, Parts&>
  Method(Function function)
      : run_([function = std::move(function)](Call& call, [[maybe_unused]] Parts& parts) mutable {
          return detail::returned_body([&] {
            if constexpr (std::is_invocable_v<Function&, Call&, Parts&>) {
              return function(call, parts);
            } else {
              if (call.streams_request())
                throw BadRequestError("the method takes one request, not a stream", Applied::kNo);
              if constexpr (std::is_invocable_v<Function&, const std::string&>) {
                return function(std::as_const(call.data));
              } else {
                return function(call);
              }
            }
          });
        }) {}

  void answer(Call& call, const Service& service) const {
    try {
      if (call.cancelled()) throw std::runtime_error("the call ended before its method started");
      Parts parts(call, service);
      const std::optional<Body> reply = run_(call, parts);
      if (!call.streams_reply()) {
        return reply ? service.reply(call.call, reply->data, reply->encoding) : service.reply(call.call, "");
      }
      if (reply) call.send(*reply);
      // A stream that was cut short must not look complete.
      if (call.cancelled()) throw std::runtime_error("the call was cancelled");
      service.finish(call.call);
    } catch (const StatusError& error) {
      service.fail_with_status(call.call, error.status, error.what());
    } catch (const RetryElsewhere& error) {
      service.decline(call.call, error.what());
    } catch (const BadRequestError& error) {
      service.reject(call.call, error.what(), error.applied == Applied::kMaybe);
    } catch (...) {
      service.fail(call.call, detail::exception_text());
    }
  }

 private:
  std::function<std::optional<Body>(Call&, Parts&)> run_;
};

using Methods = std::map<std::string, Method>;

struct MethodOptions {
  // Every operation of a method gets its call's deadline, and is cancelled when the call ends. See
  // detached(). False leaves it to the node's defaults.
  bool inherit_lifetime = false;
  // Turns that off, whatever the defaults.
  bool outlive_call = false;
};

namespace detail {

struct ServiceDispatcher {
  void operator()(const Service& service, Pool& pool, RpcRequest request) const {
    const uint64_t id = request.call;
    if (request.kind == RequestKind::kCancel) return pool.cancel(id);
    Origin origin{request.handler};
    if (options.inherit_lifetime && !options.outlive_call) {
      origin.lifetime.reset(aspen_lifetime_new(request.timeout.count()), aspen_lifetime_free);
    } else if (stops_reads &&
               (request.kind == RequestKind::kStream || request.kind == RequestKind::kDuplex)) {
      origin.lifetime.reset(aspen_lifetime_new_for_reads(), aspen_lifetime_free);
    }
    pool.post(id, [this, &service, origin, request = std::move(request)](std::stop_token token) mutable {
      const OriginScope scope(origin);
      const auto end = [&] { aspen_lifetime_end(origin.lifetime.get()); };
      const std::stop_callback on_cancel(origin.lifetime ? token : std::stop_token(), end);
      Call call(std::move(request), service, std::move(token));
      methods.at(call.method).answer(call, service);
      end();
    });
  }

  Methods methods;
  MethodOptions options{};
  bool stops_reads = true;  // of a streaming method whose caller has gone
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
