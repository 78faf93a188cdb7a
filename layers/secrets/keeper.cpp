#include "layers/secrets/keeper.hpp"

#include "layers/secrets/bundle.hpp"
#include "layers/secrets/health.hpp"

namespace secrets {
namespace {

constexpr uint32_t kRequestsMax = 1024;
constexpr size_t kWorkersMax = 64;
constexpr size_t kSessionsMax = 16384;
constexpr size_t kPartBytes = size_t{1} << 20U;
constexpr aspen::Duration kSnapshotTimeout = 3s;

aspen::Strings texts_of(const std::vector<aspen::AllowedPrefix>& allowed) {
  aspen::Strings texts;
  for (const aspen::AllowedPrefix& each : allowed) texts.push_back(each.prefix);
  return texts;
}

aspen::Service serve_if_allowed(const aspen::Node& node, const Place& place, const Deadline& deadline) {
  for (const auto& [permission, name] :
       {std::pair("kv-read", place.root), {"kv-write", place.root}, {"log-write", place.root + "access"}}) {
    const auto covers = [&name = name](const string& prefix) { return name.starts_with(prefix); };
    if (!std::ranges::any_of(texts_of(node.ticket_prefixes(place.in_store(permission)).get()), covers)) {
      fail(Code::kPermissionDenied, string("a keeper's ticket needs ") + permission + ':' +
                                        place.in_store(name) + "; `aspen secret ticket --keeper` makes one");
    }
  }
  // Earlier releases logged a named store's vault in the default store's log, so it may have none yet.
  if (!place.store.empty()) {
    const auto log = node.event_log_get(place.log(), {.timeout = deadline.left()}).result();
    if (!log && log.error().code == Code::kNotFound) create_access_log(node, place, deadline).get();
  }
  const aspen::ServeOptions options{
      .timeout = deadline.left(), .concurrency_max = kRequestsMax, .queue_max = kRequestsMax};
  return node.rpc_serve(place.service(), {"call"}, options).get();
}

// Requires: an exception is being handled.
aspen::Error current_error() {
  try {
    throw;
  } catch (const aspen::Error& error) {
    return error;
  } catch (const aspen::BadRequest& error) {
    return {Code::kBadRequest, error.what()};
  } catch (const std::exception&) {
    // Its text is left out, because a JSON error can quote a value.
    return {Code::kInternal, "the keeper cannot process this request, or a row that it needs; upgrade it"};
  }
}

}  // namespace

struct Keeper::Rpc {
  uint64_t id;
  bool streams;
  string caller;
  Deadline deadline;
  std::shared_ptr<const Session> session;
  string head;  // of the request, up to its nonce
  // Of a bundle: a slot for each call's reply, and how many are still empty.
  aspen::Strings replies{};
  std::atomic<size_t> unanswered{};
};

// One operation: all of an RPC, or a part of a bundle.
struct Keeper::Call {
  Call(std::shared_ptr<Rpc> of, size_t at, string_view operation_name, string_view json)
      : rpc(std::move(of)), index(at) {
    try {
      operation = &find_operation(operation_name);
      body = parse_request(json);
      if (!is(kListing)) name = checked_name(field<string>(body, "name"));
      check_members(*operation, body);
    } catch (...) {
      refusal = current_error();
    }
  }

  bool is_bundled() const { return !rpc->replies.empty(); }
  // Its texts have been checked, and need no escaping.
  string record(const string& keeper, const aspen::Result<string>& outcome, const string& notes) const {
    return string(R"({"operation":")") + (operation != nullptr ? operation->name : "unknown") +
           R"(","name":")" + name + R"(","result":")" + (outcome ? "OK" : outcome.error().name()) + '"' +
           notes + R"(,"caller":")" + rpc->caller + R"(","ticket":)" + ticket + R"(,"keeper":")" + keeper +
           "\"}";
  }
  bool is(Traits trait) const { return operation != nullptr && operation->is(trait); }

  const std::shared_ptr<Rpc> rpc;
  const size_t index;
  const Operation* operation = nullptr;
  Json body{};
  string name{};
  string ticket = "null";  // its id, as JSON
  std::optional<aspen::Error> refusal{};
  std::shared_ptr<const Rights> rights{};
};

Keeper::Keeper(const aspen::Node& node, const Place& place, const HolderKey& key, const Deadline& deadline)
    : node_(node),
      place_(place),
      id_(node.id()),
      vault_(node, place, key, deadline),
      service_(serve_if_allowed(node, place, deadline)),
      log_(node, place.log()),
      workers_(kWorkersMax),
      thread_([this] { run(); }) {}

Keeper::~Keeper() {
  service_.close();
  thread_.join();
}

void Keeper::wait(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, stop, [this] { return failure_.has_value(); });
  if (failure_) throw *failure_;
}

bool Keeper::has_ended() {
  const std::lock_guard lock(mutex_);
  return failure_.has_value();
}

void Keeper::run() {
  aspen::Error reason(Code::kShutdown, "the keeper was stopped");
  try {
    const std::jthread reporter(
        [this](const std::stop_token& stop) { report_keeper(stop, node_, place_, vault_); });
    for (;;) {
      const auto next = service_.next();
      // An idle keeper also notices that its key was removed.
      while (!next.wait_for(1s)) static_cast<void>(refresh());
      std::vector<aspen::RpcRequest> requests = next.get();
      if (requests.empty()) break;
      take(std::move(requests));
    }
  } catch (...) {
    reason = current_error();
    service_.close();
  }
  const std::lock_guard lock(mutex_);
  failure_ = vault_.lost().value_or(reason);
  changed_.notify_all();
}

aspen::Result<Snapshot> Keeper::refresh() {
  try {
    Snapshot snapshot = vault_.snapshot(Deadline(kSnapshotTimeout));
    if (snapshot.cache->changed_revision == 0 && !enabling_cache_.exchange(true)) {
      workers_.post([this, snapshot] {
        vault_.enable_cache(snapshot);
        enabling_cache_ = false;
      });
    }
    return snapshot;
  } catch (const aspen::Error& error) {
    if (vault_.lost()) service_.close();
    return error;
  }
}

void Keeper::take(std::vector<aspen::RpcRequest> requests) {
  std::erase_if(requests,
                [](const aspen::RpcRequest& each) { return each.kind == aspen::RequestKind::kCancel; });
  if (requests.empty()) return;
  const aspen::Result<Snapshot> snapshot = refresh();
  const std::shared_ptr<const Keyring> keyring = vault_.keyring();
  Calls calls;
  for (const aspen::RpcRequest& request : requests) open(request, *keyring, snapshot, calls);
  find_rights(calls);

  std::vector<AccessLog::Entry> entries;
  for (const std::shared_ptr<Call>& call : calls) {
    try {
      if (call->rpc->streams || (call->is(kChanges) && !call->refusal)) throw MustWait();
      View view(node_, place_, *snapshot, nullptr);
      string record;
      aspen::Result<string> reply = attempt(*call, view, record);
      auto send = [this, call, reply = std::move(reply)](const aspen::Result<>& logged) {
        logged || !reply ? answer(*call, reply) : answer(*call, logged.error());
      };
      entries.push_back({std::move(record), call->is(kFreesSpace) && !call->refusal, std::move(send)});
    } catch (const MustWait&) {
      workers_.post([this, call, state = *snapshot] { answer(*call, complete(*call, state)); });
    }
  }
  log_.submit(std::move(entries));
}

// Adds the request's calls, or answers it.
void Keeper::open(const aspen::RpcRequest& request, const Keyring& keyring,
                  const aspen::Result<Snapshot>& snapshot, Calls& calls) {
  const string header = request.data.substr(0, Session::kHeaderBytes);
  std::shared_ptr<const Session> session;
  if (const auto known = sessions_.find(request.caller + header); known != sessions_.end()) {
    session = known->second;
  } else if (std::optional<Session> made = Session::accept(keyring, header, request.caller)) {
    if (sessions_.size() == kSessionsMax) sessions_.erase(sessions_.begin());
    session = sessions_[request.caller + header] = std::make_shared<const Session>(*std::move(made));
  }
  const bool streams = request.kind == aspen::RequestKind::kStream;
  const auto opened = session ? session->open_request(request.data) : std::nullopt;
  if (!opened || (streams && (opened->first == kHello || opened->first == kBundle)))
    return service_.reject(request.call, "the request is not sealed to this keeper's vault", false);
  const auto& [operation, body] = *opened;
  const std::shared_ptr<Rpc> rpc(new Rpc{request.call, streams, request.caller, Deadline(request.timeout),
                                         session,
                                         request.data.substr(0, Session::kHeaderBytes + kNonceBytes)});
  if (operation == kHello) return answer(*rpc, snapshot ? aspen::Result<string>(id_) : snapshot.error());
  // This says "not applied", so the client may try another keeper.
  if (!snapshot) return service_.reject(request.call, snapshot.error().what(), false);
  if (operation != kBundle) return calls.push_back(std::make_shared<Call>(rpc, 0, operation, body));

  const std::vector<string_view> frames = split_frames(body);
  if (frames.empty()) return service_.reject(request.call, "the bundle is malformed", false);
  rpc->replies.resize(frames.size());
  rpc->unanswered = frames.size();
  for (size_t i = 0; i < frames.size(); ++i) {
    const size_t end = frames[i].find('\n');
    calls.push_back(std::make_shared<Call>(rpc, i, frames[i].substr(0, end), frames[i].substr(end + 1)));
  }
}

// Asks once for each caller of a batch, but keeps nothing: a node may come back with another ticket.
void Keeper::find_rights(Calls& calls) {
  using Asked = aspen::Op<std::vector<aspen::AllowedPrefix>>;
  struct Caller {
    Asked read, write;
    aspen::Op<string> ticket;
    string ticket_json{};
    std::shared_ptr<const Rights> rights{};
  };
  const auto ask = [this](const Call& call) {
    return Caller{service_.caller_prefixes(call.rpc->id, place_.in_store("kv-read")),
                  service_.caller_prefixes(call.rpc->id, place_.in_store("kv-write")),
                  service_.caller_ticket(call.rpc->id)};
  };
  std::map<string_view, Caller> callers;
  for (const auto& call : calls) {
    if (!callers.contains(call->rpc->caller)) callers.emplace(call->rpc->caller, ask(*call));
  }
  for (const auto& call : calls) {
    Caller& caller = callers.at(call->rpc->caller);
    // The call that was asked about may have ended, unlike this one.
    if (!caller.rights && (!caller.read.result() || !caller.write.result() || !caller.ticket.result()))
      caller = ask(*call);
    try {
      if (!caller.rights) {
        caller.ticket_json = Json(caller.ticket.get()).dump();
        caller.rights =
            std::make_shared<Rights>(Rights{texts_of(caller.read.get()), texts_of(caller.write.get())});
      }
      call->ticket = caller.ticket_json;
      call->rights = caller.rights;
    } catch (const aspen::Error& error) {
      call->refusal = error;
    }
  }
}

aspen::Result<string> Keeper::attempt(Call& call, View& view, string& record) const {
  aspen::Result<string> reply = call.refusal ? aspen::Result<string>(*call.refusal) : string();
  string notes;
  if (reply) {
    Request request{place_, *call.rights, call.body, call.name, view};
    try {
      if (!call.is(kListing)) request.require(call.operation->right, call.name);
      reply = call.operation->run(request).dump();
      if (call.is_bundled() && reply->size() > kBundledBytesMax)
        fail(Code::kBackpressure, "ask for it alone");
    } catch (const std::exception&) {
      reply = current_error();
    }
    notes = std::move(request.notes);
  }
  record = call.record(id_, reply, notes);
  return reply;
}

aspen::Result<string> Keeper::complete(Call& call, Snapshot snapshot) {
  try {
    std::unique_lock turn(names_.at(std::hash<string>()(call.name) % names_.size()), std::defer_lock);
    if (call.is(kOneAtATime) && !call.refusal && !turn.try_lock()) {
      turn.lock();
      snapshot = vault_.snapshot(call.rpc->deadline);
    }
    for (;; snapshot = vault_.snapshot(call.rpc->deadline)) {
      if (call.rpc->deadline.passed())
        fail(Code::kDeadlineExceeded, "the keeper is busy; nothing was changed");
      View view(node_, place_, snapshot, &call.rpc->deadline);
      string record;
      aspen::Result<string> reply = attempt(call, view, record);
      if (!reply && reply.error().code == Code::kCompacted) continue;
      log_.append(std::move(record), call.is(kFreesSpace));
      if (!reply || !view.has_changes()) return reply;
      std::optional<aspen::Error> failure;
      try {
        if (view.commit()) {
          if (string_view(call.operation->name).starts_with("ca_"))
            report_ca(node_, place_, vault_, call.name);
          return reply;
        }
      } catch (const aspen::Error& error) {
        failure = error;
      }
      const bool unknown = failure && failure->applied == aspen::Applied::kMaybe;
      record = call.record(id_, failure.value_or(aspen::Error(Code::kFenced, "")),
                           unknown ? R"(,"committed":null)" : R"(,"committed":false)");
      log_.submit({{std::move(record), true, [](const aspen::Result<>&) {}}});
      if (failure) return *failure;
      std::this_thread::sleep_for(std::chrono::microseconds(number_of(random_bytes(2)) % 4000));
    }
  } catch (const std::exception&) {
    return current_error();
  }
}

void Keeper::answer(const Call& call, const aspen::Result<string>& reply) const {
  Rpc& rpc = *call.rpc;
  if (!call.is_bundled()) return answer(rpc, reply);
  rpc.replies[call.index] = encode_reply(reply);
  if (--rpc.unanswered > 0) return;
  string frames;
  for (const string& each : rpc.replies) append_frame(frames, each);
  answer(rpc, frames);
}

void Keeper::answer(const Rpc& rpc, const aspen::Result<string>& reply) const {
  try {
    const string sealed = rpc.session->seal_reply(rpc.head, reply);
    if (!rpc.streams) return service_.reply(rpc.id, sealed);
    for (size_t at = 0; at < sealed.size(); at += kPartBytes)
      service_.send(rpc.id, string_view(sealed).substr(at, kPartBytes), {}, {rpc.deadline.left()}).get();
    service_.finish(rpc.id);
  } catch (const aspen::Error& error) {
    static_cast<void>(aspen_service_fail(service_.handle(), rpc.id, error.what()));
  }
}

}  // namespace secrets
