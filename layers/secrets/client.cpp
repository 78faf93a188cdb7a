#include "layers/secrets/client.hpp"

#include "layers/secrets/keeper.hpp"

namespace secrets {
namespace {

constexpr aspen::Duration kHelloTimeout = 1s;
constexpr aspen::Duration kKeeperPatience = 3s;
constexpr aspen::Duration kProbeInterval = 250ms;

bool has(const aspen::Strings& nodes, const string& node) {
  return std::ranges::find(nodes, node) != nodes.end();
}

bool ends_the_call(const aspen::Error& error) {
  return error.code == Code::kPermissionDenied || error.code == Code::kShutdown ||
         error.code == Code::kGrantExpired || error.code == Code::kLimitExceeded;
}

}  // namespace

string Client::call(const aspen::PluginCall& caller, const Operation& operation, string_view request,
                    const string& pin) {
  const Deadline deadline(caller.timeout);
  // An operation with traits changes something or is slow, and would hold up the others.
  if (operation.traits != 0 || request.size() > kBundledBytesMax)
    return send(caller, operation, request, deadline, pin).value();
  if (!pin.empty()) link(caller, deadline, pin);  // the caller that sends it checks only its own
  const auto send_all = [&](const std::vector<string_view>& requests) {
    if (requests.size() == 1) return std::vector{send(caller, operation, request, deadline, pin)};
    string frames;
    for (const string_view each : requests) append_frame(frames, each);
    frames = send(caller, {kBundle, nullptr, {}, 0, "", ""}, frames, deadline, pin).value();
    std::vector<aspen::Result<string>> replies;
    for (const string_view each : split_frames(frames)) replies.push_back(decode_reply(each));
    if (replies.size() != requests.size()) fail(Code::kProtocol, "the keeper's reply is incomplete");
    return replies;
  };
  auto reply = bundler_.call(string(operation.name).append("\n").append(request), caller.stop_token(),
                             deadline, send_all);
  if (!reply || (!*reply && reply->error().code == Code::kBackpressure))
    reply = send(caller, operation, request, deadline, pin);
  return std::move(*reply).value();
}

aspen::Result<string> Client::send(const aspen::PluginCall& caller, const Operation& operation,
                                   string_view request, const Deadline& deadline, const string& pin) {
  for (;;) {
    const Link to = link(caller, deadline, pin);
    const string sealed = to.session->seal_request(operation.name, request);
    std::optional<aspen::Result<string>> reply;
    try {
      reply =
          to.session->open_reply(sealed, exchange(caller, to, sealed, operation.is(kLargeReply), deadline));
      if (!reply) fail(Code::kWrongPeer, "the reply of the keeper " + to.keeper + " is not authentic");
    } catch (const aspen::Error& error) {
      if (const std::unique_lock lock(mutex_, 10ms); lock && link_.keeper == to.keeper) link_.keeper.clear();
      const bool unsafe = operation.is(kChanges) && error.applied == aspen::Applied::kMaybe;
      if (ends_the_call(error) || error.code == Code::kWrongPeer || deadline.passed() || caller.cancelled())
        throw;
      if (unsafe) {
        fail(Code::kConnectionLost, "a keeper of " + place_.title() +
                                        " did not answer, and may have made the change: " + error.what());
      }
      caller.wait_cancelled(20ms);
      continue;
    }
    return *std::move(reply);
  }
}

Client::Link Client::link(const aspen::PluginCall& caller, const Deadline& deadline, const string& pin) {
  const std::unique_lock lock(mutex_, deadline.left());
  if (!lock) fail(Code::kDeadlineExceeded, "no keeper of " + place_.title() + " was reached in time");
  // The search for a keeper can outlast the keyring's lifetime.
  for (bool searched = false;; searched = true) {
    if (!link_.vault || Clock::now() - read_at_ >= kKeyringLifetime) read_vault(caller, deadline);
    if (!pin.empty() && !link_.vault->follows(pin)) {
      fail(Code::kWrongPeer, place_.title() +
                                 " does not have the expected fingerprint: it is another vault, "
                                 "an older copy, or forged");
    }
    if (!link_.keeper.empty()) return link_;
    if (searched && deadline.passed()) fail(Code::kDeadlineExceeded, place_.title() + " keeps rotating");
    link_.keeper = find_keeper(caller, deadline);
  }
}

void Client::read_vault(const aspen::PluginCall& caller, const Deadline& deadline) {
  const Clock::time_point began = Clock::now();
  const auto entry = caller.wait(node_.kv_get(place_.vault_key(), {.timeout = deadline.left()}));
  if (!entry || !link_.vault || entry->mod_revision != link_.vault->revision()) {
    const auto row = std::make_shared<const VaultRow>(place_, entry);
    if (link_.vault && !row->follows(link_.vault->fingerprint())) {
      fail(Code::kWrongPeer, place_.title() +
                                 " was replaced since this program first used it; if that is "
                                 "intended, restart the program");
    }
    link_ = {row, std::make_shared<const Session>(*row, node_.id()), ""};
  }
  read_at_ = began;
}

string Client::find_keeper(const aspen::PluginCall& caller, const Deadline& deadline) const {
  const Session& session = *link_.session;
  const Deadline patience(std::min(kKeeperPatience, deadline.left() * 3 / 4));
  const auto timeout = [&] { return std::min(kHelloTimeout, deadline.left() / 2); };
  // Any provider first, so that one which never answers delays only the clients that are routed to it.
  try {
    const string hello = session.seal_request(kHello, "");
    const aspen::RpcBody reply = caller.wait(
        node_.rpc_call(place_.service() + ".call", hello, {}, {.timeout = timeout(), .key = node_.id()}));
    if (const auto opened = session.open_reply(hello, reply.data); opened && *opened) return **opened;
  } catch (const aspen::Error& error) {
    if (ends_the_call(error) || caller.cancelled()) throw;
  }
  for (aspen::Duration limit = timeout();; limit = std::min(2 * limit, deadline.left() / 2)) {
    const Greeted greeted = greet_all(caller, session, limit);
    if (!greeted.keepers.empty()) return greeted.keepers[number_of(random_bytes(2)) % greeted.keepers.size()];
    if (!greeted.late.empty() && deadline.left() > 400ms && !caller.wait_cancelled(100ms)) continue;
    if (!greeted.forged.empty() && patience.passed()) {
      fail(Code::kWrongPeer, "the node " + greeted.forged[0] + " poses as a keeper of " + place_.title() +
                                 " without its key, and no real keeper runs; nothing was sent to it");
    }
    if (!greeted.late.empty())
      fail(Code::kUnavailable, "the keeper " + greeted.late[0] + " of " + place_.title() +
                                   " does not answer, or cannot read the store");
    if (patience.passed() || caller.wait_cancelled(100ms))
      fail(Code::kUnavailable, place_.title() + " has no keeper; start one with `aspen secret serve`");
    limit = timeout() / 2;
  }
}

Client::Greeted Client::greet_all(const aspen::PluginCall& caller, const Session& session,
                                  aspen::Duration timeout) const {
  const string hello = session.seal_request(kHello, "");
  Greeted greeted;
  try {
    for (const aspen::RpcReply& reply :
         caller.wait(node_.rpc_call_all(place_.service() + ".call", hello, {}, 0, {.timeout = timeout}))) {
      const auto code = static_cast<Code>(reply.code);
      const auto opened = session.open_reply(hello, reply.data);
      if (opened && *opened && **opened == reply.node) {
        greeted.keepers.push_back(reply.node);
      } else if ((opened && !*opened) || code == Code::kDeadlineExceeded || code == Code::kOverloaded) {
        greeted.late.push_back(reply.node);
      } else if (code != Code::kUnavailable && code != Code::kConnectionLost) {
        greeted.forged.push_back(reply.node);
      }
    }
  } catch (const aspen::Error& error) {
    if (ends_the_call(error) || caller.cancelled()) throw;
  }
  return greeted;
}

// A call to a node that has stopped serving would wait until its deadline.
bool Client::is_gone(const aspen::PluginCall& caller, const Link& link) {
  if (const std::unique_lock lock(mutex_, 10ms); !lock || link_.keeper == link.keeper) {
    if (Clock::now() - probed_at_.load() < kProbeInterval) return false;
    probed_at_ = Clock::now();
  }
  const Greeted greeted = greet_all(caller, *link.session, kHelloTimeout);
  return !has(greeted.keepers, link.keeper) && !has(greeted.late, link.keeper);
}

template <class T>
T Client::await(const aspen::PluginCall& caller, const Link& link, const aspen::Op<T>& op) {
  const std::stop_callback cancel(caller.stop_token(), [&op] { op.cancel(); });
  // Two probes, because a keeper that is stopping no longer takes calls but still completes those that it
  // has.
  for (int absences = 0; !op.wait_for(kProbeInterval);) {
    if (is_gone(caller, link) && ++absences == 2) op.cancel();
  }
  return op.get();
}

string Client::exchange(const aspen::PluginCall& caller, const Link& link, const string& request,
                        bool streams, const Deadline& deadline) {
  const string target = place_.service() + ".call";
  aspen::RpcCallOptions options{.timeout = deadline.left(), .provider = link.keeper};
  if (!streams) return await(caller, link, node_.rpc_call(target, request, {}, options)).data;
  options.duration_max = options.timeout;
  const aspen::RpcStream stream = await(caller, link, node_.rpc_call_stream(target, request, {}, options));
  for (string reply;;) {
    const std::vector<aspen::RpcBody> parts = caller.wait(stream.next());
    if (parts.empty()) return reply;
    for (const aspen::RpcBody& part : parts) reply += part.data;
    if (reply.size() > kReplyBytesMax) fail(Code::kLimitExceeded, "the reply exceeds 64 MiB");
  }
}

}  // namespace secrets
