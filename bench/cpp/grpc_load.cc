// gRPC's side of bench/vs_grpc: the work of rpc_load.cc. `scripts/setup --bench` builds it.
//
//   grpc_load serve --threads N --host HOST [--certificate FILE --key FILE]
//   grpc_load echo|count --target ADDRESS --bytes N --in-flight N --seconds S [--certificate FILE]
//   grpc_load upload --target ADDRESS --bytes N --parts N --seconds S [--certificate FILE]
//
// It follows gRPC's performance guide: one reused channel, the asynchronous API, a completion queue per
// server thread, and enough calls registered in advance. Messages are raw bytes, so protobuf costs nothing.
#if __has_include(<grpcpp/grpcpp.h>)
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>

#include <fstream>
#include <optional>
#include <sstream>
#include <thread>

#include "bench/cpp/load.h"

namespace aspen::bench::theirs {
namespace {

constexpr size_t kWaitingCalls = 256;  // per method and thread

std::string read_file(const std::string& path) {
  return (std::ostringstream() << std::ifstream(path).rdbuf()).str();
}

// As with a protobuf `bytes` field, a message is copied in once and arrives in one piece.
grpc::ByteBuffer message(const std::string& bytes) {
  const grpc::Slice slice(bytes);
  return {&slice, 1};
}

grpc::Slice contiguous(const grpc::ByteBuffer& buffer) {
  grpc::Slice slice;
  require(buffer.TrySingleSlice(&slice).ok() || buffer.DumpToSingleSlice(&slice).ok(),
          "a message is missing");
  return slice;
}

bool equals(const grpc::ByteBuffer& buffer, std::string_view expected) {
  const grpc::Slice slice = contiguous(buffer);
  return std::string_view(reinterpret_cast<const char*>(slice.begin()), slice.size()) == expected;
}

// What protoc generates for raw asynchronous methods.
struct Methods : grpc::Service {
  enum { kEcho, kCount, kUpload };
  Methods() {
    using grpc::internal::RpcMethod;
    using grpc::internal::RpcServiceMethod;
    AddMethod(new RpcServiceMethod("/s0/echo", RpcMethod::NORMAL_RPC, nullptr));
    AddMethod(new RpcServiceMethod("/s0/count", RpcMethod::NORMAL_RPC, nullptr));
    AddMethod(new RpcServiceMethod("/s0/upload", RpcMethod::CLIENT_STREAMING, nullptr));
    for (const int method : {kEcho, kCount, kUpload}) MarkMethodRaw(method);
  }
  using Service::RequestAsyncClientStreaming;
  using Service::RequestAsyncUnary;
};

// A tag of the server's queue. It registers its successor and deletes itself.
struct Handler {
  Handler(Methods& methods, grpc::ServerCompletionQueue* queue) : methods(methods), queue(queue) {}
  virtual ~Handler() = default;
  virtual void proceed(bool ok) = 0;

  Methods& methods;
  grpc::ServerCompletionQueue* queue;
  grpc::ServerContext context;
  grpc::ByteBuffer request;
  bool answered = false;
};

struct Unary final : Handler {
  Unary(Methods& methods, grpc::ServerCompletionQueue* queue, int method)
      : Handler(methods, queue), method(method) {
    methods.RequestAsyncUnary(method, &context, &request, &writer, queue, queue, this);
  }
  void proceed(bool /*ok*/) override {
    if (std::exchange(answered, true)) {
      new Unary(methods, queue, method);
      delete this;
    } else if (method == Methods::kEcho) {
      writer.Finish(request, grpc::Status::OK, this);
    } else {
      writer.Finish(message(receipt(contiguous(request).size())), grpc::Status::OK, this);
    }
  }

  const int method;
  grpc::ServerAsyncResponseWriter<grpc::ByteBuffer> writer{&context};
};

struct Upload final : Handler {
  Upload(Methods& methods, grpc::ServerCompletionQueue* queue) : Handler(methods, queue) {
    methods.RequestAsyncClientStreaming(Methods::kUpload, &context, &reader, queue, queue, this);
  }
  void proceed(bool ok) override {
    if (answered) {
      new Upload(methods, queue);
      delete this;
    } else if (ok) {
      if (request.Valid()) bytes += contiguous(request).size();
      reader.Read(&request, this);
    } else {
      answered = true;
      reader.Finish(message(receipt(bytes)), grpc::Status::OK, this);
    }
  }

  size_t bytes = 0;
  grpc::ServerAsyncReader<grpc::ByteBuffer, grpc::ByteBuffer> reader{&context};
};

void handle_calls(Methods& methods, grpc::ServerCompletionQueue* queue) {
  for (size_t i = 0; i < kWaitingCalls; ++i) {
    new Unary(methods, queue, Methods::kEcho);
    new Unary(methods, queue, Methods::kCount);
  }
  new Upload(methods, queue);
  void* tag = nullptr;
  for (bool ok = false; queue->Next(&tag, &ok);) static_cast<Handler*>(tag)->proceed(ok);
}

[[noreturn]] void serve(const LoadOptions& options) {
  auto credentials = grpc::InsecureServerCredentials();
  if (options.has("--certificate")) {
    grpc::SslServerCredentialsOptions tls;
    tls.pem_key_cert_pairs = {{read_file(options.text("--key")), read_file(options.text("--certificate"))}};
    credentials = grpc::SslServerCredentials(tls);
  }
  Methods methods;
  int port = 0;
  grpc::ServerBuilder builder;
  builder.AddListeningPort(options.text("--host") + ":0", credentials, &port).RegisterService(&methods);
  std::vector<std::unique_ptr<grpc::ServerCompletionQueue>> queues(options.count("--threads"));
  for (auto& queue : queues) queue = builder.AddCompletionQueue();
  const auto server = builder.BuildAndStart();
  require(server != nullptr, "cannot start the server");
  for (auto& queue : queues) std::thread(handle_calls, std::ref(methods), queue.get()).detach();
  std::printf("{\"target\": \"%s:%d\"}\n", options.text("--host").c_str(), port);
  std::fflush(stdout);
  while (std::getchar() != EOF) continue;
  std::_Exit(0);
}

std::shared_ptr<grpc::Channel> connect(const LoadOptions& options) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_RETRIES, 0);
  arguments.SetInt(GRPC_ARG_ENABLE_CHANNELZ, 0);
  arguments.SetSslTargetNameOverride("localhost");
  const auto credentials =
      options.has("--certificate")
          ? grpc::SslCredentials({.pem_root_certs = read_file(options.text("--certificate"))})
          : grpc::InsecureChannelCredentials();
  return grpc::CreateCustomChannel("ipv4:" + options.text("--target"), credentials, arguments);
}

void* next_tag(grpc::CompletionQueue& queue) {
  void* tag = nullptr;
  bool ok = false;
  require(queue.Next(&tag, &ok) && ok, "an operation failed");
  return tag;
}

[[noreturn]] void call(grpc::GenericStub& stub, const LoadOptions& options) {
  struct Slot {
    std::optional<grpc::ClientContext> context;
    grpc::ByteBuffer reply;
    grpc::Status status;
    Meter::Clock::time_point started = Meter::Clock::now();
  };
  const std::string request(options.count("--bytes"), 'x');
  const std::string expected = options.command == "echo" ? request : receipt(request.size());
  const std::string method = "/s0/" + options.command;
  grpc::CompletionQueue queue;
  Meter meter(options);
  const auto next = [&](Slot& slot) {
    const auto reader = stub.PrepareUnaryCall(&slot.context.emplace(), method, message(request), &queue);
    reader->StartCall();
    reader->Finish(&slot.reply, &slot.status, &slot);
  };
  std::vector<Slot> slots(options.count("--in-flight"));
  for (Slot& slot : slots) next(slot);
  while (true) {
    Slot& slot = *static_cast<Slot*>(next_tag(queue));
    require(slot.status.ok(), slot.status.error_message());
    require(equals(slot.reply, expected), "a reply is wrong");
    slot.started = meter.completed(slot.started);
    next(slot);
  }
}

[[noreturn]] void upload(grpc::GenericStub& stub, const LoadOptions& options) {
  const std::string part(options.count("--bytes"), 'x');
  const size_t parts = options.count("--parts");
  grpc::CompletionQueue queue;
  Meter meter(options);
  for (auto started = Meter::Clock::now();; started = meter.completed(started)) {
    grpc::ClientContext context;
    grpc::ByteBuffer reply;
    grpc::Status status;
    const auto stream = stub.PrepareCall(&context, "/s0/upload", &queue);
    stream->StartCall(&context);
    next_tag(queue);
    for (size_t sent = 0; sent < parts; ++sent) {
      stream->Write(message(part), &context);
      next_tag(queue);
    }
    stream->WritesDone(&context);
    next_tag(queue);
    stream->Read(&reply, &context);
    next_tag(queue);
    stream->Finish(&status, &context);
    next_tag(queue);
    require(status.ok() && equals(reply, receipt(parts * part.size())), "a reply is wrong");
  }
}

}  // namespace
}  // namespace aspen::bench::theirs

int main(int argc, char** argv) {
  namespace theirs = aspen::bench::theirs;
  const aspen::bench::LoadOptions options(argc, argv);
  if (options.command == "serve") theirs::serve(options);
  grpc::GenericStub stub(theirs::connect(options));
  options.command == "upload" ? theirs::upload(stub, options) : theirs::call(stub, options);
}
#endif
