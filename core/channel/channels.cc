#include "core/channel/channels.h"

#include "core/channel/publisher.h"
#include "core/channel/subscriber.h"

namespace aspen::channel {
namespace {

class ChannelModule final : public Channels {
 public:
  ChannelModule(const module::Context& context, mesh::Mesh& mesh)
      : publisher_(context, mesh), subscriber_(context, mesh) {
    mesh.listen([this](const mesh::Change& change) {
      publisher_.on_change(change);
      subscriber_.on_change(change);
    });
  }

  const char* name() const override { return "channels"; }
  std::vector<net::Subprotocol> subprotocols() override {
    return {{.id = module::kChannel,
             .required_roles = crypto::kRoleClient,
             .on_stream = [this](net::Stream& stream) { accept(stream); },
             .on_datagram = nullptr}};
  }
  rt::Task<Result<>> stop(rt::Cx& cx) override {
    subscriber_.stop();
    return publisher_.stop(cx);
  }
  module::Counters status() const override {
    module::Counters counters;
    publisher_.add_status(counters);
    subscriber_.add_status(counters);
    return counters;
  }
  void on_connected(net::Connection& connection) override { publisher_.on_connected(connection.peer()); }

  module::Ordered<> publish(std::string channel, std::vector<Bytes> messages) override {
    return publisher_.publish(std::move(channel), std::move(messages));
  }
  module::Ordered<> flush() override { return publisher_.flush(); }

  rt::Task<Result<uint64_t>> subscribe(rt::Cx& cx, std::string pattern) override {
    return subscriber_.subscribe(cx, std::move(pattern), kWindowBytes);
  }
  rt::Task<Result<uint64_t>> subscribe_with_window(rt::Cx& cx, std::string pattern, size_t bytes) override {
    return subscriber_.subscribe(cx, std::move(pattern), bytes);
  }
  rt::Task<Result<std::vector<Message>>> next(rt::Cx& cx, uint64_t subscription,
                                              uint32_t count_max) override {
    return subscriber_.next(cx, subscription, count_max);
  }
  rt::Task<Result<>> barrier(rt::Cx& cx, uint64_t subscription) override {
    return subscriber_.barrier(cx, subscription);
  }
  void close(uint64_t subscription) override { subscriber_.close(subscription); }

 private:
  void accept(net::Stream& stream) {
    stream.on_frame([this, &stream](const Bytes& frame) {
      stream.on_frame(nullptr);
      if (const Result<> served = serve(stream, frame); !served)
        stream.reset(served.error().code, served.error().message);
    });
  }
  Result<> serve(net::Stream& stream, const Bytes& frame) {
    ASPEN_TRY(const FirstFrame first, codec::decode<FirstFrame>(frame, "first channel frame"));
    if (const auto* open = std::get_if<Open>(&first)) return subscriber_.accept(stream, *open);
    const uint64_t subscription = std::get<TailRequest>(first).subscription;
    ASPEN_CHECK(stream.send(codec::encode(publisher_.tail(stream.connection().peer(), subscription))));
    stream.finish();
    return {};
  }

  Publisher publisher_;
  Subscriber subscriber_;
};

}  // namespace

std::unique_ptr<Channels> Channels::make(const module::Context& context, mesh::Mesh& mesh) {
  return std::make_unique<ChannelModule>(context, mesh);
}

}  // namespace aspen::channel
