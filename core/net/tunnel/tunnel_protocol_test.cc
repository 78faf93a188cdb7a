#include "core/net/tunnel/tunnel_protocol.h"

#include <gmock/gmock.h>

#include "core/net/tunnel/tunnels.h"

namespace aspen::net {
namespace {

using namespace std::string_literals;

struct TunnelEnds {
  // Moves what `from` has written, in pieces.
  Result<> carry(TunnelProtocol& from, TunnelProtocol& to, size_t piece = SIZE_MAX) {
    const Bytes bytes = std::exchange(from.output, {});
    for (BytesView rest = bytes; !rest.empty(); rest.remove_prefix(std::min(piece, rest.size())))
      ASPEN_CHECK(give(to, rest.substr(0, piece)));
    return {};
  }
  Result<> give(TunnelProtocol& to, BytesView bytes) {
    return to.receive(bytes, [this](BytesView packet) { packets.emplace_back(packet); });
  }
  bool upgrade(size_t piece = SIZE_MAX) {
    return carry(dialer, listener, piece) && carry(listener, dialer, piece);
  }

  TunnelProtocol dialer{rt::system_env(), *parse_tunnel_url("ws://host/path"), std::nullopt};
  TunnelProtocol listener{rt::system_env(), NodeId{{7}}};
  std::vector<Bytes> packets;
};

TEST(TunnelProtocol, CarriesPacketsOfAnySizeInPiecesOfAnySize) {
  std::vector<Bytes> sent;
  for (const size_t size : {0, 1, 125, 126, 1452, 4096, 65'535})
    sent.emplace_back(size, static_cast<char>(size));
  for (size_t size = 0; size < 600; ++size) sent.emplace_back(size, 'x');
  for (const size_t piece : {1, 3, 1000, 4095, 4097, 1'000'000}) {
    TunnelEnds ends;
    ASSERT_TRUE(ends.upgrade(piece));
    EXPECT_EQ(ends.dialer.listener(), NodeId{{7}});
    for (const auto& [from, to] : {std::pair(&ends.dialer, &ends.listener), {&ends.listener, &ends.dialer}}) {
      for (const Bytes& packet : sent) from->send(packet);
      ASSERT_TRUE(ends.carry(*from, *to, piece));
      EXPECT_TRUE(std::exchange(ends.packets, {}) == sent) << piece;
    }
  }
}

TEST(TunnelProtocol, JoinsFragmentsAndAnswersAPingBetweenThem) {
  TunnelEnds ends;
  ASSERT_TRUE(ends.upgrade());
  ASSERT_TRUE(ends.give(ends.listener, "\x02\x81\0\0\0\0x\x89\x81\0\0\0\0p\x80\x81\0\0\0\0y"s));
  EXPECT_THAT(ends.packets, testing::ElementsAre("xy"));
  EXPECT_EQ(ends.listener.output, "\x8a\x01p");
}

TEST(TunnelProtocol, RefusesBadFrames) {
  const std::map<const char*, Bytes> frames = {
      {"unmasked", "\x82\x01x"},
      {"text", "\x81\x81\0\0\0\0x"s},
      {"reserved bit", "\xc2\x81\0\0\0\0x"s},
      {"unknown opcode", "\x83\x81\0\0\0\0x"s},
      {"continuation of nothing", "\x80\x81\0\0\0\0x"s},
      {"message within a message", "\x02\x81\0\0\0\0x\x82\x81\0\0\0\0x"s},
      {"length with too many bytes", "\x82\xfe\0\x01\0\0\0\0x"s},
      {"too long", "\x82\xff\0\0\0\0\0\x01\0\0\0\0\0\0x"s},
      {"too long in fragments", "\x02\xfe\xff\xff\0\0\0\0"s + Bytes(65'535, 'x') + "\x80\x81\0\0\0\0x"s},
      {"close", "\x88\x80\0\0\0\0"s}};
  for (const auto& [name, frame] : frames) {
    TunnelEnds ends;
    ASSERT_TRUE(ends.upgrade());
    EXPECT_FALSE(ends.give(ends.listener, frame)) << name;
    EXPECT_TRUE(ends.packets.empty()) << name;
  }
}

TEST(TunnelProtocol, AnswersOtherRequestsAndEnds) {
  const Bytes upgrade = "GET / HTTP/1.1\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n";
  const std::map<Bytes, std::string> statuses = {
      {"GET /health HTTP/1.0\n\n", "200"},
      {"GET /\r\n\r\n", "200"},
      {"GET  /  HTTP/2.0\r\nX : a\r\nConnection: keep-alive;x=1\r\nY: 1\r\n " + Bytes(5000, 'y') + "\r\n\r\n",
       "200"},
      {"\x16\x03\x01", "400"},
      {"GET\r\n\r\n", "400"},
      {"HTTP/1.1 200 OK\r\n\r\n", "400"},
      {"GET /" + Bytes(kHttpHeadBytesMax, 'x'), "400"},
      {upgrade + "\r\n", "400"},
      {upgrade + "Sec-WebSocket-Version: 8\r\nSec-WebSocket-Key: " + Bytes(24, 'A') + "\r\n\r\n", "426"}};
  for (const auto& [request, status] : statuses) {
    TunnelEnds ends;
    EXPECT_FALSE(ends.give(ends.listener, request));
    EXPECT_THAT(ends.listener.output, testing::StartsWith("HTTP/1.1 " + status)) << request.substr(0, 200);
  }
}

TEST(TunnelProtocol, SaysWhyAResponseIsNoUpgrade) {
  const std::map<Bytes, std::string> errors = {
      {"HTTP/1.1 502 x\r\nContent-Length: 2\r\n\r\nno", "502 Bad Gateway"},
      {"HTTP/1.1 200 OK\r\n\r\n", "must pass on the Upgrade"},
      {"HTTP/1.1 101 x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n", "wrong Sec-WebSocket-Accept"}};
  for (const auto& [response, error] : errors) {
    TunnelEnds ends;
    EXPECT_THAT(ends.give(ends.dialer, response).error().message, testing::HasSubstr(error));
  }
}

TEST(TunnelProtocol, GivesThePasswordOnlyToTheProxy) {
  const Url url = *parse_tunnel_url("wss://Host");
  TunnelProtocol dialer(rt::system_env(), url, *ProxySettings{"me:p%40ss@proxy:3128", ""}.proxy_for(url));
  EXPECT_THAT(dialer.output, testing::StartsWith("CONNECT host:443 HTTP/1.1\r\n"));
  EXPECT_THAT(std::exchange(dialer.output, {}), testing::HasSubstr("Basic bWU6cEBzcw==\r\n"));
  ASSERT_TRUE(dialer.receive("HTTP/1.0 200 Connection established\r\n\r\n", nullptr));
  EXPECT_EQ(dialer.phase(), TunnelProtocol::Phase::tls);
  dialer.secured();
  EXPECT_THAT(dialer.output, testing::StartsWith("GET / HTTP/1.1\r\nHost: host\r\n"));
  EXPECT_FALSE(dialer.output.contains("Basic"));
}

TEST(TunnelProtocol, TakesASloppyReplyOfAProxy) {
  const Url url = *parse_tunnel_url("wss://host");
  for (const char* reply : {"HTTP/1.1 200\r\n\r\n", "HTTP/1.0 200\n\n", "HTTP/2.0  200 OK\r\nVia : x\r\n\r\n",
                            "HTTP/1.1 200 OK\r\nProxy-Connection: Keep Alive\r\nContent-Length: 5\r\n\r\n"}) {
    TunnelProtocol dialer(rt::system_env(), url, *ProxySettings{"proxy:3128", ""}.proxy_for(url));
    EXPECT_TRUE(dialer.receive(reply, nullptr)) << reply;
    EXPECT_EQ(dialer.phase(), TunnelProtocol::Phase::tls) << reply;
  }
}

TEST(TunnelProtocol, TakesASloppyUpgrade) {
  const auto is_upgrade = [](const std::string& fields) {
    const Bytes text = "GET / HTTP/1.1\r\n" + fields + "\r\n\r\n";
    BytesView rest = text;
    return HttpHeadReader().read(rest).value().value().upgrade;
  };
  for (const char* connection :
       {"Connection : Upgrade", "connection:a;q=1 ,UPGRADE ", "Connection: a,\r\n upgrade"})
    EXPECT_TRUE(is_upgrade(connection + std::string("\r\nUpgrade : websocket"))) << connection;
  EXPECT_FALSE(is_upgrade("Connection: no upgrade\r\nUpgrade: websocket"));
}

TEST(TunnelUrl, IsRefusedUnlessItIsPlain) {
  for (const char* text : {"", "host:80", "https://host", "ws://", "ws://h:0", "ws://h:65536", "ws://h/a b",
                           "ws://h/\r\nX: y", "ws://u:p@h", "ws://h#a", "ws://[::1"})
    EXPECT_FALSE(parse_tunnel_url(text)) << text;
  EXPECT_EQ(parse_tunnel_url("ws://[::1]:8/a?b")->host_port(), "[::1]:8");
  EXPECT_EQ(parse_tunnel_url("ws://my_host?b")->target, "/?b");
}

TEST(TunnelUrl, SkipsTheProxyAsNoProxySays) {
  const auto direct = [](const char* url, const char* exceptions) {
    return !ProxySettings{"http://proxy:1/", exceptions}.proxy_for(*parse_tunnel_url(url))->has_value();
  };
  for (const char* list : {"*", "b.test", ".b.test", "*.B.test", "x, a.b.test", "a.b.test:80"})
    EXPECT_TRUE(direct("ws://a.b.test", list)) << list;
  for (const char* list : {"", ",", "est", "a.b.test:81", "0.0.0.0/0"})
    EXPECT_FALSE(direct("ws://a.b.test", list)) << list;
  EXPECT_TRUE(direct("ws://10.127.0.1", "10.0.0.0/9"));
  EXPECT_FALSE(direct("ws://10.128.0.1", "10.0.0.0/9"));
  EXPECT_TRUE(direct("ws://[fd00::1]", "fd00::/8"));
  const auto refused = ProxySettings{"socks5://me:secret@proxy:1", ""}.proxy_for(*parse_tunnel_url("ws://h"));
  EXPECT_FALSE(refused.error().message.contains("secret"));
}

}  // namespace
}  // namespace aspen::net
