#include "core/modules/bus/nats_connection.h"

#ifdef ASPEN_HAS_NATS

#include <nats/nats.h>

#include <csignal>
#include <cstring>

#include "core/base/fork.h"
#include "core/modules/bus/broker.h"
#include "core/modules/bus/limits.h"
#include "core/modules/bus/nonce_file.h"

namespace aspen::bus {
namespace {

struct Nats : SharedLibrary {
  ASPEN_BUS_FUNCTION(nats_Open);
  ASPEN_BUS_FUNCTION(natsStatus_GetText);
  ASPEN_BUS_FUNCTION(natsOptions_Create);
  ASPEN_BUS_FUNCTION(natsOptions_Destroy);
  ASPEN_BUS_FUNCTION(natsOptions_SetURL);
  ASPEN_BUS_FUNCTION(natsOptions_SetUserInfo);
  ASPEN_BUS_FUNCTION(natsOptions_SetToken);
  ASPEN_BUS_FUNCTION(natsOptions_SetSecure);
  ASPEN_BUS_FUNCTION(natsOptions_SetTimeout);
  ASPEN_BUS_FUNCTION(natsOptions_SetWriteDeadline);
  ASPEN_BUS_FUNCTION(natsOptions_SetAllowReconnect);
  ASPEN_BUS_FUNCTION(natsOptions_SetSendAsap);
  ASPEN_BUS_FUNCTION(natsOptions_SetErrorHandler);
  ASPEN_BUS_FUNCTION(natsConnection_Connect);
  ASPEN_BUS_FUNCTION(natsConnection_Destroy);
  ASPEN_BUS_FUNCTION(natsConnection_GetMaxPayload);
  ASPEN_BUS_FUNCTION(natsConnection_SubscribeSync);
  ASPEN_BUS_FUNCTION(natsConnection_PublishMsg);
  ASPEN_BUS_FUNCTION(natsConnection_FlushTimeout);
  ASPEN_BUS_FUNCTION(natsConnection_GetLastError);
  ASPEN_BUS_FUNCTION(natsSubscription_AutoUnsubscribe);
  ASPEN_BUS_FUNCTION(natsSubscription_NextMsg);
  ASPEN_BUS_FUNCTION(natsSubscription_Destroy);
  ASPEN_BUS_FUNCTION(natsMsg_Create);
  ASPEN_BUS_FUNCTION(natsMsg_Destroy);
  ASPEN_BUS_FUNCTION(natsMsg_GetSubject);
  ASPEN_BUS_FUNCTION(natsMsg_GetData);
  ASPEN_BUS_FUNCTION(natsMsg_GetDataLength);
  ASPEN_BUS_FUNCTION(natsMsgHeader_Set);
  ASPEN_BUS_FUNCTION(natsMsgHeader_Get);
  uint32_t generation = fork_generation();
};

Nats load_nats() {
  void* handle = ::dlopen("libnats.so", RTLD_NOW | RTLD_LOCAL);
  for (int minor = 30; handle == nullptr && minor >= 4; --minor)  // the file's name has the minor version
    handle = ::dlopen(fmt::format("libnats.so.3.{}", minor).c_str(), RTLD_NOW | RTLD_LOCAL);
  Nats library{{handle}};
  // nats_Open ignores SIGPIPE for the whole process. Its threads, like this one, block all signals anyway.
  struct sigaction before{};
  ::sigaction(SIGPIPE, nullptr, &before);
  if (library.complete) library.nats_Open(-1);
  ::sigaction(SIGPIPE, &before, nullptr);
  return library;
}

template <typename T>
using NatsOwned = std::unique_ptr<T, void (*)(T*)>;

class NatsClient final : public NatsConnection {
 public:
  explicit NatsClient(const Nats& nats)
      : nats_(nats),
        connection_(nullptr, nats.natsConnection_Destroy),
        replies_(nullptr, nats.natsSubscription_Destroy),
        watched_(nullptr, nats.natsSubscription_Destroy) {}

  Result<> open(const Url& url) {
    natsOptions* options = nullptr;
    ASPEN_CHECK(check(nats_.natsOptions_Create(&options)));
    const NatsOwned<natsOptions> owned(options, nats_.natsOptions_Destroy);
    ASPEN_CHECK(check(nats_.natsOptions_SetURL(options, ("nats://" + url.address()).c_str())));
    if (!url.password.empty()) {
      nats_.natsOptions_SetUserInfo(options, url.user.c_str(), url.password.c_str());
    } else if (!url.user.empty()) {
      nats_.natsOptions_SetToken(options, url.user.c_str());
    }
    if (url.tls && nats_.natsOptions_SetSecure(options, true) != NATS_OK)
      return fail(Code::UNSUPPORTED, "this libnats was built without TLS; install one that has it");
    nats_.natsOptions_SetTimeout(options, kConnectTimeout / kMillisecond);
    nats_.natsOptions_SetWriteDeadline(options, kReplyTimeout / kMillisecond);
    nats_.natsOptions_SetAllowReconnect(options, false);
    nats_.natsOptions_SetSendAsap(options, true);
    // The default handler prints to standard error.
    nats_.natsOptions_SetErrorHandler(
        options, [](natsConnection*, natsSubscription*, natsStatus, void*) {}, nullptr);
    natsConnection* connection = nullptr;
    const natsStatus status = nats_.natsConnection_Connect(&connection, options);
    if (status == NATS_CONNECTION_AUTH_FAILED)
      return fail(Code::PERMISSION_DENIED, "the server refused the user, password or token; check the URL");
    if (status == NATS_SECURE_CONNECTION_WANTED)
      return fail(Code::UNAVAILABLE, "the server offers no TLS; configure it, or use nats://");
    if (status == NATS_SSL_ERROR || status == NATS_SECURE_CONNECTION_REQUIRED) {
      return fail(
          Code::UNAVAILABLE,
          "the TLS handshake failed; use tls:// with the name in the server's certificate, and put a private "
          "authority's certificate in the file that SSL_CERT_FILE names");
    }
    if (status != NATS_OK) {
      return fail(Code::UNAVAILABLE, "cannot connect: {}; check the URL, and that nats-server is running",
                  nats_.natsStatus_GetText(status));
    }
    connection_.reset(connection);
    natsSubscription* replies = nullptr;
    ASPEN_CHECK(check(nats_.natsConnection_SubscribeSync(&replies, connection, (inbox_ + "*").c_str())));
    replies_.reset(replies);
    return {};
  }

  Result<std::vector<NatsMessage>> exchange(const std::vector<NatsMessage>& requests,
                                            const std::vector<const char*>& wanted) override {
    const uint64_t first = sent_;
    for (const NatsMessage& request : requests) ASPEN_CHECK(send(request));
    std::vector<NatsMessage> replies(requests.size());
    for (size_t missing = replies.size(); missing > 0;) {
      natsMsg* message = nullptr;
      ASPEN_CHECK(check(receive(replies_.get(), kReplyTimeout, message)));
      const NatsOwned<natsMsg> owned(message, nats_.natsMsg_Destroy);
      const char* subject = nats_.natsMsg_GetSubject(message);
      const uint64_t index = std::strtoull(subject + inbox_.size(), nullptr, 10) - first;
      if (index >= replies.size() || !replies[index].subject.empty()) continue;
      --missing;
      NatsMessage& reply = replies[index];
      reply.subject = subject;
      if (const int size = nats_.natsMsg_GetDataLength(message); size > 0)
        reply.data.assign(nats_.natsMsg_GetData(message), static_cast<size_t>(size));
      const char* value = nullptr;
      if (nats_.natsMsgHeader_Get(message, "Status", &value) == NATS_OK && std::strcmp(value, "503") == 0)
        ASPEN_CHECK(check(NATS_NO_RESPONDERS));
      for (const char* name : wanted) {
        if (nats_.natsMsgHeader_Get(message, name, &value) == NATS_OK) reply.headers[name] = value;
      }
    }
    return replies;
  }

  Result<bool> await_message(const std::string& subject) override {
    if (watched_ == nullptr) {
      natsSubscription* made = nullptr;
      ASPEN_CHECK(check(nats_.natsConnection_SubscribeSync(&made, connection_.get(), subject.c_str())));
      watched_.reset(made);
      ASPEN_CHECK(check(nats_.natsSubscription_AutoUnsubscribe(made, 1)));
      ASPEN_CHECK(check(nats_.natsConnection_FlushTimeout(connection_.get(), kReplyTimeout / kMillisecond)));
      return true;
    }
    natsMsg* message = nullptr;
    const natsStatus status = receive(watched_.get(), kChangeWaitTime, message);
    if (status == NATS_TIMEOUT) return false;
    ASPEN_CHECK(check(status));
    nats_.natsMsg_Destroy(message);
    watched_.reset();
    return true;
  }

  size_t payload_bytes_max() const override {
    return static_cast<size_t>(nats_.natsConnection_GetMaxPayload(connection_.get()));
  }

 private:
  // The server does not answer a request that it refuses. It reports that for the whole connection.
  natsStatus receive(natsSubscription* from, DurationNs time, natsMsg*& message) const {
    constexpr DurationNs kSlice = 250 * kMillisecond;
    natsStatus status = NATS_TIMEOUT;
    for (; status == NATS_TIMEOUT && time > 0; time -= kSlice) {
      status = nats_.natsSubscription_NextMsg(&message, from, kSlice / kMillisecond);
      const char* text = nullptr;
      if (status == NATS_TIMEOUT &&
          nats_.natsConnection_GetLastError(connection_.get(), &text) == NATS_NOT_PERMITTED)
        return NATS_NOT_PERMITTED;
    }
    return status;
  }

  Result<> check(natsStatus status) const {
    if (status == NATS_OK) return {};
    if (status == NATS_NOT_PERMITTED) {
      const char* text = nullptr;
      nats_.natsConnection_GetLastError(connection_.get(), &text);
      return fail(Code::PERMISSION_DENIED, "{:.255}; allow that subject for the user",
                  text != nullptr ? text : "the server refused a request");
    }
    if (status == NATS_NO_RESPONDERS)
      return fail(Code::UNAVAILABLE, "JetStream does not answer; start nats-server with --jetstream");
    if (status == NATS_TIMEOUT) {
      return fail(Code::UNAVAILABLE,
                  "no reply within {} s; check the server, whether its disk is full, and the user's "
                  "permissions",
                  kReplyTimeout / kSecond);
    }
    return fail(Code::UNAVAILABLE, "{}; check the server", nats_.natsStatus_GetText(status));
  }

  Result<> send(const NatsMessage& request) {
    natsMsg* message = nullptr;
    ASPEN_CHECK(check(nats_.natsMsg_Create(&message, request.subject.c_str(),
                                           (inbox_ + std::to_string(sent_++)).c_str(), request.data.data(),
                                           static_cast<int>(request.data.size()))));
    const NatsOwned<natsMsg> owned(message, nats_.natsMsg_Destroy);
    for (const auto& [name, value] : request.headers)
      ASPEN_CHECK(check(nats_.natsMsgHeader_Set(message, name.c_str(), value.c_str())));
    return check(nats_.natsConnection_PublishMsg(connection_.get(), message));
  }

  const Nats& nats_;
  const std::string inbox_ = fmt::format("_INBOX.{}.", random_nonce());
  uint64_t sent_ = 0;
  NatsOwned<natsConnection> connection_;
  NatsOwned<natsSubscription> replies_;
  NatsOwned<natsSubscription> watched_;
};

}  // namespace

Result<std::unique_ptr<NatsConnection>> NatsConnection::connect(const Url& url) {
  static const Nats nats = load_nats();
  if (!nats.complete)
    return fail(Code::UNSUPPORTED,
                "cannot load libnats; install nats.c 3.4 or newer (on Debian, libnats-dev)");
  if (nats.generation != fork_generation())
    return fail(Code::UNSUPPORTED, "nats.c does not work after a fork; start the process with spawn or exec");
  auto client = std::make_unique<NatsClient>(nats);
  ASPEN_CHECK(client->open(url));
  return client;
}

}  // namespace aspen::bus

#else

auto aspen::bus::NatsConnection::connect(const Url& /*url*/) -> Result<std::unique_ptr<NatsConnection>> {
  return fail(Code::UNSUPPORTED, "aspen was built without nats.c's header; install it, and build again");
}

#endif
