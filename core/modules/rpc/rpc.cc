#include "core/modules/rpc/rpc.h"

#include "core/modules/revocation/ids.h"
#include "core/modules/rpc/client.h"
#include "core/modules/rpc/server.h"
#include "core/modules/rpc/stack.h"

namespace aspen::rpc {
namespace {

class RpcModule final : public Rpc, public module::Inspected {
 public:
  RpcModule(const module::Context& context, mesh::Mesh& mesh, ReleaseRules rules)
      : identity_(context.identity), client_(context, mesh, rules), server_(context, mesh, rules) {
    mesh.listen([this](const mesh::Change& change) { client_.on_change(change); });
  }

  std::vector<net::Subprotocol> subprotocols() override {
    return {{.id = module::kRpc,
             .version_max = kSmallWindowVersion,
             .on_stream = [this](net::Stream& stream) { server_.accept(stream); }}};
  }
  rt::Task<Result<>> stop(rt::Cx& cx) override {
    client_.stop();
    return server_.stop(cx);
  }
  module::Counters status() const override {
    module::Counters counters;
    client_.report(counters);
    server_.report(counters);
    return counters;
  }
  void list_activities(module::Activities& into) override {
    for (module::Activity& one : into) {
      if (one.name.starts_with("rpc_call") || one.name == "rpc_open")
        one.awaits = client_.knows_provider(one.object) ? "a reply" : "a provider; no node serves it";
    }
    server_.provider().list_handlers(into);
  }
  void on_liveness(net::Connection& connection) override { client_.on_liveness(connection); }
  void on_connected(net::Connection& connection) override { client_.on_connected(connection); }
  void on_disconnected(net::Connection& connection, const Error& why) override {
    client_.on_disconnected(connection.peer(), why);
  }

  rt::Task<Result<Body>> call(rt::Cx& cx, std::string target, Bytes data, Encoding encoding,
                              CallOptions options) override {
    return client_.call(cx, std::move(target), {std::move(data), encoding}, std::move(options));
  }
  rt::Task<Result<Response>> call_with_metadata(rt::Cx& cx, std::string target, Bytes data, Encoding encoding,
                                                CallOptions options) override {
    return client_.call_with_metadata(cx, std::move(target), {std::move(data), encoding}, std::move(options));
  }
  rt::Task<Result<std::vector<ProviderReply>>> call_all(rt::Cx& cx, std::string target, Bytes data,
                                                        Encoding encoding, uint32_t need,
                                                        CallOptions options) override {
    return client_.call_all(cx, std::move(target), {std::move(data), encoding}, need, std::move(options));
  }
  rt::Task<Result<uint64_t>> call_stream(rt::Cx& cx, std::string target, Bytes data, Encoding encoding,
                                         CallOptions options) override {
    return client_.open_stream(cx, std::move(target), Shape::stream, {std::move(data), encoding},
                               std::move(options));
  }
  rt::Task<Result<uint64_t>> open_call(rt::Cx& cx, std::string target, bool duplex,
                                       CallOptions options) override {
    return client_.open_stream(cx, std::move(target), duplex ? Shape::duplex : Shape::client_stream, {},
                               std::move(options));
  }
  module::Ordered<> send_part(uint64_t stream, Bytes data, Encoding encoding) override {
    return client_.send_part(stream, {std::move(data), encoding});
  }
  module::Ordered<> finish_parts(uint64_t stream) override {
    client_.finish_parts(stream);
    return module::ready(Result<>());
  }
  rt::Task<Result<std::vector<Body>>> next_parts(rt::Cx& cx, uint64_t stream) override {
    return client_.next_parts(cx, stream);
  }
  rt::Task<Result<Response>> stream_metadata(rt::Cx& cx, uint64_t stream, bool until_end) override {
    return client_.stream_metadata(cx, stream, until_end);
  }
  void close_stream(uint64_t stream) override { client_.close_stream(stream); }
  rt::Task<Result<std::vector<ServiceInfo>>> services(rt::Cx& cx) override { return client_.services(cx); }

  rt::Task<Result<uint64_t>> serve(rt::Cx& cx, std::string name, std::vector<std::string> methods,
                                   ServeOptions options) override {
    return server_.serve(cx, std::move(name), std::move(methods), options);
  }
  rt::Task<Result<std::vector<Request>>> next_requests(rt::Cx& cx, uint64_t service) override {
    return server_.next_requests(cx, service);
  }
  rt::Task<Result<std::vector<Body>>> receive(rt::Cx& cx, uint64_t service, uint64_t call) override {
    return server_.receive(cx, service, call);
  }
  bool has_callers() override { return server_.provider().has_calls_except_from(identity_.id()); }
  bool is_running(uint64_t service, uint64_t call) override {
    return server_.provider().is_running(service, call);
  }
  rt::Task<Result<std::vector<AllowedPrefix>>> caller_prefixes(rt::Cx& /*cx*/, uint64_t service,
                                                               uint64_t call,
                                                               std::string permission) override {
    ASPEN_CO_TRY(const crypto::Membership* caller, server_.provider().caller_of(service, call));
    co_return allowed_prefixes(*caller, permission);
  }
  rt::Task<Result<std::vector<AllowedPrefix>>> own_prefixes(rt::Cx& /*cx*/, std::string permission) override {
    co_return allowed_prefixes(identity_.membership, permission);
  }
  rt::Task<Result<Bytes>> caller_ticket(rt::Cx& /*cx*/, uint64_t service, uint64_t call) override {
    ASPEN_CO_TRY(const crypto::Membership* caller, server_.provider().caller_of(service, call));
    co_return revocation::ticket_of(*caller);
  }
  rt::Task<Result<Bytes>> own_ticket(rt::Cx& /*cx*/) override {
    co_return revocation::ticket_of(identity_.membership);
  }
  void send_headers(uint64_t service, uint64_t call, module::Headers headers) override {
    server_.provider().send_headers(service, call, std::move(headers));
  }
  void set_trailers(uint64_t service, uint64_t call, module::Headers trailers) override {
    server_.provider().set_trailers(service, call, std::move(trailers));
  }
  void decline(uint64_t service, uint64_t call, std::string message) override {
    server_.provider().decline(service, call, std::move(message));
  }
  void reply(uint64_t service, uint64_t call, Bytes data, Encoding encoding) override {
    server_.provider().reply(service, call, BodyView::share(data, encoding));
  }
  void finish(uint64_t service, uint64_t call) override { server_.provider().finish(service, call); }
  void fail_with_status(uint64_t service, uint64_t call, uint32_t status, std::string message) override {
    if (status > module::kStatusMax) {
      message = fmt::format("status {} is not valid; use 1 to {} ({})", status, module::kStatusMax, message);
      status = 0;
    }
    server_.fail_call(service, call, module::with_status({code::REMOTE_ERROR, std::move(message)}, status));
  }
  void reject(uint64_t service, uint64_t call, std::string message, bool started) override {
    server_.fail_call(service, call,
                      {code::BAD_REQUEST, started ? Applied::MAYBE : Applied::NO, std::move(message)});
  }
  module::Ordered<> send(uint64_t service, uint64_t call, Bytes data, Encoding encoding) override {
    return server_.send_part(service, call, BodyView::share(data, encoding));
  }
  void close_service(uint64_t service) override { server_.close_service(service); }
  rt::Task<Result<>> drain_within(rt::Cx& cx, uint64_t service, DurationNs grace) override {
    return server_.drain_service(cx, service, grace);
  }
  rt::Task<Result<>> drain(rt::Cx& cx) override { return server_.drain(cx); }

 private:
  const module::Identity& identity_;
  Client client_;
  Server server_;
};

}  // namespace

void Rpc::fail_with_stack(uint64_t service, uint64_t call, const std::string& message,
                          const std::string& stack) {
  fail(service, call, with_stack(message, stack));
}

std::unique_ptr<Rpc> Rpc::make(const module::Context& context, mesh::Mesh& mesh, ReleaseRules rules) {
  return std::make_unique<RpcModule>(context, mesh, rules);
}

}  // namespace aspen::rpc
