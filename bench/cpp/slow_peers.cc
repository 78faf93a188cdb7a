// The peers of bench/distance's memory row. Each has its own key, socket and connection to one member, and
// asks for a large value faster than the link can deliver it.
//
//   slow_peers read --tickets TICKET,... --peers N --key KEY --seconds S
//
// They are bare endpoints that speak the store's protocol: a thousand whole nodes would not fit on one
// machine. It prints a line when all are connected, and one more after they have read for S seconds.
#include <fmt/format.h>
#include <sys/resource.h>

#include <deque>
#include <ranges>

#include "bench/cpp/load.h"
#include "core/crypto/ticket.h"
#include "core/group/protocol.h"
#include "core/kv/read.h"
#include "core/net/endpoint.h"
#include "core/rt/loop.h"

namespace aspen::bench {
namespace {

constexpr size_t kDialsMax = 32;
constexpr size_t kReadsPerPeer = 32;
constexpr DurationNs kAskPeriod = kSecond;  // refused reads are repeated only then

template <typename T>
T need(Result<T> result) {
  if (!result) require(false, result.error().to_string());
  return *std::move(result);
}

class SlowPeer {
 public:
  SlowPeer(rt::Loop& loop, const crypto::Ticket& ticket) : member_(ticket.peers.at(0)) {
    net::EndpointOptions options;
    options.key = &key_;
    options.network = ticket.network;
    options.membership = need(crypto::admit(ticket, key_.id(), crypto::kRoleClient));
    options.subprotocols.push_back({.id = node::kStore});
    options.on_disconnected = [this](net::Connection&, const Error&) { ++disconnections_; };
    endpoint_ = need(net::Endpoint::open(loop, std::move(options)));
  }

  // Dials if there is no connection. Returns it once it is connected.
  net::Connection* connect() {
    net::Connection* connection = need(endpoint_->connect(member_.node, member_.address));
    return connection->connected() ? connection : nullptr;
  }

  void ask(const node::Request& request) {
    net::Connection* connection = connect();
    if (connection == nullptr) return;
    if (stream_ == nullptr) {
      unanswered_ = 0;
      stream_ = need(connection->open_stream(node::kStore));
      stream_->on_close([this](const Error&) { stream_ = nullptr; });
      stream_->on_frame([this](const Bytes& frame) {
        --unanswered_;
        const Result<Bytes> reply = need(node::decode_response(frame)).response.body;
        if (!reply) require(reply.error().code == Code::OVERLOADED, reply.error().to_string());
      });
    }
    while (unanswered_ < kReadsPerPeer && stream_->send(node::encode_request(++requests_, request)))
      ++unanswered_;
  }

  size_t disconnections() const { return disconnections_; }

 private:
  crypto::TicketPeer member_;
  crypto::KeyPair key_ = crypto::KeyPair::generate();
  std::unique_ptr<net::Endpoint> endpoint_;
  net::Stream* stream_ = nullptr;
  uint64_t requests_ = 0;
  size_t unanswered_ = 0;
  size_t disconnections_ = 0;
};

void run_for(rt::Loop& loop, DurationNs time) {
  rt::Timer timer(loop.executor(), [&loop] { loop.stop(); });
  timer.arm(loop.executor().now() + time);
  loop.run();
}

[[noreturn]] void read_slowly(const LoadOptions& options) {
  std::vector<crypto::Ticket> tickets;
  for (const auto text : std::views::split(options.text("--tickets"), ','))
    tickets.push_back(need(crypto::parse_ticket(std::string_view(text), rt::system_env().wall_now())));
  rt::Loop loop;
  std::deque<SlowPeer> peers;
  for (size_t connected = 0, count = options.count("--peers"); connected < count;) {
    while (peers.size() < std::min(connected + kDialsMax, count))
      peers.emplace_back(loop, tickets[peers.size() % tickets.size()]);
    connected = 0;
    for (SlowPeer& peer : peers) connected += peer.connect() != nullptr ? 1 : 0;
    run_for(loop, 10 * kMillisecond);
  }
  std::puts(R"({"measuring": true})");
  std::fflush(stdout);

  const node::Request get{.kind = node::RequestKind::get,
                          .body = kv::encode(kv::GetRequest{options.text("--key")})};
  for (auto left = static_cast<DurationNs>(options.number("--seconds") * kSecond); left > 0;
       left -= kAskPeriod) {
    for (SlowPeer& peer : peers) peer.ask(get);
    run_for(loop, std::min(left, kAskPeriod));
  }
  size_t disconnections = 0;
  for (const SlowPeer& peer : peers) disconnections += peer.disconnections();
  fmt::print("{{\"disconnections\": {}}}\n", disconnections);
  std::fflush(stdout);
  std::_Exit(0);
}

}  // namespace
}  // namespace aspen::bench

int main(int argc, char** argv) try {
  rlimit files{};
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;  // a socket for each peer
  setrlimit(RLIMIT_NOFILE, &files);
  aspen::bench::read_slowly(aspen::bench::LoadOptions(argc, argv));
} catch (const std::exception& error) {
  aspen::bench::require(false, error.what());
}
