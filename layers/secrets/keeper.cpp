#include "layers/secrets/keeper.hpp"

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
       {std::pair("kv-read", place.root), {"kv-write", place.root}, {"log-write", place.log()}}) {
    const auto covers = [&name = name](const string& prefix) { return name.starts_with(prefix); };
    if (!std::ranges::any_of(texts_of(node.ticket_prefixes(permission).get()), covers)) {
      fail(Code::kPermissionDenied, string("a keeper's ticket needs ") + permission + ':' + name +
                                        "; `aspen secret ticket --keeper` makes one");
    }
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

struct Keeper::Call {
  // Its texts have been checked, and need no escaping.
  string record(const string& keeper, const aspen::Result<string>& outcome, const string& notes) const {
    return string(R"({"operation":")") + (operation != nullptr ? operation->name : "unknown") +
           R"(","name":")" + name + R"(","result":")" + (outcome ? "OK" : outcome.error().name()) + '"' +
           notes + R"(,"caller":")" + caller + R"(","keeper":")" + keeper + "\"}";
  }
  bool is(Traits trait) const { return operation != nullptr && operation->is(trait); }

  uint64_t id;
  bool streams;
  string caller;
  Deadline deadline;
  std::shared_ptr<const Session> session;
  string head;  // of the request, up to its nonce
  bool is_hello = false;
  const Operation* operation = nullptr;
  Json body{};
  string name{};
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
  for (aspen::RpcRequest& request : requests) {
    std::shared_ptr<Call> call = open(request, *keyring);
    if (call && call->is_hello) {
      answer(*call, snapshot ? aspen::Result<string>(id_) : snapshot.error());
    } else if (call && snapshot) {
      calls.push_back(std::move(call));
    } else {  // "not applied", so that the client may try another keeper
      service_.reject(request.call,
                      call ? snapshot.error().what() : "the request is not sealed to this keeper's vault",
                      false);
    }
  }
  find_rights(calls);

  std::vector<AccessLog::Entry> entries;
  for (const std::shared_ptr<Call>& call : calls) {
    try {
      if (call->streams || (call->is(kChanges) && !call->refusal)) throw MustWait();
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

// Null if it does not open.
std::shared_ptr<Keeper::Call> Keeper::open(aspen::RpcRequest& request, const Keyring& keyring) {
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
  if (!opened || (opened->first == kHello && streams)) return nullptr;
  auto call =
      std::make_shared<Call>(Call{request.call, streams, request.caller, Deadline(request.timeout), session,
                                  request.data.substr(0, Session::kHeaderBytes + kNonceBytes)});
  call->is_hello = opened->first == kHello;
  if (call->is_hello) return call;
  try {
    call->operation = &find_operation(opened->first);
    call->body = parse_request(opened->second);
    if (!call->is(kListing)) call->name = checked_name(field<string>(call->body, "name"));
    check_members(*call->operation, call->body);
  } catch (...) {
    call->refusal = current_error();
  }
  return call;
}

// Asks once for each caller of a batch, but keeps nothing: a node may come back with another ticket.
void Keeper::find_rights(Calls& calls) {
  using Asked = aspen::Op<std::vector<aspen::AllowedPrefix>>;
  struct Caller {
    Asked read, write;
    std::shared_ptr<const Rights> rights{};
  };
  const auto ask = [this](const Call& call) {
    return Caller{service_.caller_prefixes(call.id, "kv-read"),
                  service_.caller_prefixes(call.id, "kv-write")};
  };
  std::map<string_view, Caller> callers;
  for (const auto& call : calls) {
    if (!callers.contains(call->caller)) callers.emplace(call->caller, ask(*call));
  }
  for (const auto& call : calls) {
    Caller& caller = callers.at(call->caller);
    // The call that was asked about may have ended, unlike this one.
    if (!caller.rights && (!caller.read.result() || !caller.write.result())) caller = ask(*call);
    try {
      if (!caller.rights)
        caller.rights =
            std::make_shared<Rights>(Rights{texts_of(caller.read.get()), texts_of(caller.write.get())});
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
      snapshot = vault_.snapshot(call.deadline);
    }
    for (;; snapshot = vault_.snapshot(call.deadline)) {
      if (call.deadline.passed()) fail(Code::kDeadlineExceeded, "the keeper is busy; nothing was changed");
      View view(node_, place_, snapshot, &call.deadline);
      string record;
      aspen::Result<string> reply = attempt(call, view, record);
      if (!reply && reply.error().code == Code::kCompacted) continue;
      log_.append(std::move(record), call.is(kFreesSpace));
      if (!reply || !view.has_changes()) return reply;
      std::optional<aspen::Error> failure;
      try {
        if (view.commit()) return reply;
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
  try {
    const string sealed = call.session->seal_reply(call.head, reply);
    if (!call.streams) return service_.reply(call.id, sealed);
    for (size_t at = 0; at < sealed.size(); at += kPartBytes)
      service_.send(call.id, string_view(sealed).substr(at, kPartBytes), {}, {call.deadline.left()}).get();
    service_.finish(call.id);
  } catch (const aspen::Error& error) {
    static_cast<void>(aspen_service_fail(service_.handle(), call.id, error.what()));
  }
}

}  // namespace secrets
