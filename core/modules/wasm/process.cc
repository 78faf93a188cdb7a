#include "core/modules/wasm/process.h"

#include <cstring>
#include <ranges>

#include "core/base/codes.h"

namespace aspen::wasm {
namespace {

constexpr int64_t kSpawnLinked = 1, kSpawnMaySpawn = 2, kSpawnRemote = 4;
constexpr int64_t kExitTag = -1;
constexpr uint64_t kResultTag = INT32_MAX;

}  // namespace

actor::SpawnOptions Process::spawn_options() {
  return {.mailbox = {kMailboxMessagesMax, kDataBytesMax}};
}

rt::Task<Result<Output>> Process::execute(actor::Self& self, Sandbox::Guest guest, std::string entry,
                                          Bytes input) {
  self_ = &self;
  guest->begin(std::move(entry), std::move(input), grant_.fuel);
  const Sandbox::Answer answers = [this](rt::Cx& cx, HostCall call) { return answer(cx, std::move(call)); };
  Result<Output> output = co_await run_.facilities.sandbox.drive(self.cx(), *guest, run_.tank, answers);
  handles_.clear();
  co_return output;
}

// A denial ends the guest. It sees any other error as a negative code, with the message in its buffer.
rt::Task<Result<HostReply>> Process::answer(rt::Cx& cx, HostCall call) {
  ASPEN_CO_CHECK(authorize(call));
  Result<HostReply> reply = co_await perform(cx, std::move(call));
  if (reply || reply.error().code == Code::PERMISSION_DENIED) co_return reply;
  co_return HostReply{-std::to_underlying(reply.error().code), std::move(reply).error().message};
}

Result<> Process::authorize(const HostCall& call) const {
  using crypto::Permission;
  const BytesView name = call.bytes[0];
  switch (call.function->import) {
    case Import::get:
    case Import::range:
      return require(grant_, Permission::kv_read, name);
    case Import::put:
    case Import::erase:
      return require(grant_, Permission::kv_write, name);
    case Import::publish:
      return require(grant_, Permission::publish, name);
    case Import::call:
      return require(grant_, Permission::call, name.substr(0, name.rfind('.')));
    case Import::post:
      return require(grant_, Permission::daemon, name);
    case Import::lock:
    case Import::enqueue:
    case Import::dequeue:
      return require(grant_, Permission::coordinate, name);
    case Import::append:
      return require(grant_, Permission::log_write, name);
    case Import::read_log:
      return require(grant_, Permission::log_read, name);
    case Import::blob_put:
      return require(grant_, Permission::blob_write, name);
    case Import::spawn:
      if (grant_.children > 0) return {};
      return fail(Code::PERMISSION_DENIED, "the guest was denied `spawn`; grant it `children`");
    case Import::source:
    case Import::set_timer:
    case Import::cancel_timer:
    case Import::exit:
      return fail(Code::PERMISSION_DENIED, "only a daemon can call `{}`", call.function->name);
    default:  // transact() and use_jobs() check the names that they find
      return {};
  }
}

rt::Task<Result<HostReply>> Process::perform(rt::Cx& cx, HostCall call) {
  switch (call.function->import) {
    case Import::log:
      run_.log.add(call.bytes[0]);
      co_return HostReply{};
    case Import::info:
      co_return info(call.numbers[0]);
    case Import::spawn:
      co_return spawn(std::move(call));
    case Import::link:
      ASPEN_CO_CHECK(self_->link({static_cast<uint64_t>(call.numbers[0])}));
      co_return HostReply{};
    case Import::trap_exits:
      self_->trap_exits(call.numbers[0] != 0);
      co_return HostReply{};
    case Import::send:
      co_return send(std::move(call));
    case Import::receive:
      co_return co_await receive(std::move(call));
    case Import::token:
    case Import::blob_read:
    case Import::close:
      co_return co_await use_handle(cx, std::move(call));
    case Import::sleep:
      ASPEN_CO_CHECK(co_await cx.sleep(call.numbers[0]));
      co_return HostReply{};
    case Import::range:
      co_return co_await read_range(cx, std::move(call));
    case Import::transact:
      co_return co_await transact(cx, std::move(call));
    case Import::enqueue:
    case Import::dequeue:
    case Import::ack:
      co_return co_await use_queue(cx, std::move(call));
    case Import::submit:
    case Import::result:
      co_return co_await use_jobs(cx, std::move(call));
    case Import::append:
    case Import::read_log:
      co_return co_await use_log(cx, std::move(call));
    default:
      co_return co_await use_cluster(cx, std::move(call));
  }
}

Result<HostReply> Process::info(int64_t fact) const {
  const std::array facts{static_cast<int64_t>(self_->id().value), static_cast<int64_t>(parent_.value),
                         received_.sender, received_.tag, received_.handle};
  if (fact >= 0 && fact < std::ssize(facts)) return HostReply{facts[static_cast<size_t>(fact)]};
  if (fact == std::to_underlying(Fact::time_ms))
    return HostReply{self_->cx().env().wall_now() / kMillisecond};
  return fail(Code::INVALID_ARGUMENT, "a job or a call has no fact {}", fact);
}

Result<HostReply> Process::spawn(HostCall call) {
  auto& [entry, input, allow] = call.bytes;
  const auto [memory_bytes, fuel, flags] = call.numbers;
  ASPEN_CHECK(module::check_name("the child's function", entry));
  if (allow.size() > 2 * crypto::kAllowPrefixBytesMax)
    return fail(Code::LIMIT_EXCEEDED, "the child's permissions are {} bytes long", allow.size());
  Terms terms{.memory_bytes = memory_bytes != 0 ? static_cast<uint64_t>(memory_bytes) : grant_.memory_bytes,
              .fuel = fuel != 0 ? static_cast<uint64_t>(fuel) : grant_.fuel,
              .children = (flags & kSpawnMaySpawn) != 0 ? grant_.children : 0};
  for (const auto word : std::views::split(allow, ' ')) {
    if (!word.empty()) terms.allow.emplace_back(word.begin(), word.end());
  }
  ASPEN_TRY(Grant grant, parse_grant(terms));
  ASPEN_TRY(grant, narrow(std::move(grant), grant_, "its parent"));
  if (run_.children >= run_.children_max)
    return fail(Code::LIMIT_EXCEEDED, "the run has {} children, which is its limit", run_.children);
  const bool remote = (flags & kSpawnRemote) != 0;
  if (remote && fuel == 0)
    terms.fuel = std::clamp<uint64_t>(run_.tank.size / (run_.children_max + 1), 1, grant_.fuel);
  ASPEN_TRY(actor::Body body, remote ? child_elsewhere({run_.code->digest, std::move(entry), std::move(terms),
                                                        std::move(input)})
                                     : child_here(std::move(grant), std::move(entry), std::move(input)));
  ASPEN_TRY(const actor::ActorId id, (flags & kSpawnLinked) != 0
                                         ? self_->spawn_link("guest", std::move(body), spawn_options())
                                         : self_->spawn("guest", std::move(body), spawn_options()));
  ++run_.children;
  if (remote) run_.remote.insert(id.value);
  return HostReply{static_cast<int64_t>(id.value)};
}

Result<actor::Body> Process::child_here(Grant grant, std::string entry, Bytes input) {
  ASPEN_TRY(Sandbox::Guest guest, run_.facilities.sandbox.admit(run_.code, grant.memory_bytes, false));
  guest->wasi().surround(run_.inherited);
  return actor::Body([&run = run_, grant = std::move(grant), parent = self_->id(), guest = std::move(guest),
                      entry = std::move(entry),
                      input = std::move(input)](actor::Self& self) mutable -> rt::Task<Result<>> {
    Process child(run, std::move(grant), parent);
    const Result<Output> output =
        co_await child.execute(self, std::move(guest), std::move(entry), std::move(input));
    --run.children;
    co_return output ? Result<>() : std::unexpected(output.error());
  });
}

// The other host cannot draw on the run's tank. So the child's fuel is taken now, and what it leaves is
// returned.
Result<actor::Body> Process::child_elsewhere(RunRequest request) {
  Sandbox::Tank& tank = run_.tank;
  if (request.terms.children != 0) return fail(Code::INVALID_ARGUMENT, "a remote child cannot spawn");
  if (run_.confined) {
    return fail(
        Code::PERMISSION_DENIED,
        "a job with rights has no remote children, which could outlast its attempt; spawn a local one");
  }
  if (tank.used + request.terms.fuel > tank.size) {
    return fail(Code::LIMIT_EXCEEDED,
                "a remote child needs {} units of fuel, and the run has {} left; give it less",
                request.terms.fuel, tank.size - tank.used);
  }
  tank.used += request.terms.fuel;
  request.terms.time_limit = run_.time_limit;
  request.launch.emplace(
      Launch{{run_.inherited.args.begin() + 1, run_.inherited.args.end()}, run_.inherited.env});
  return actor::Body([&run = run_, parent = self_->id(),
                      request = std::move(request)](actor::Self& self) mutable -> rt::Task<Result<>> {
    Facilities& host = run.facilities;
    const uint64_t fuel = request.terms.fuel;
    Result<RunResult> result =
        co_await run_as_job(self.cx(), host.background, host.modules.get<jobs::Jobs>(),
                            host.pool + std::string(kChildrenSuffix), std::move(request));
    --run.children;
    run.remote.erase(self.id().value);
    ASPEN_CO_CHECK(result);
    run.tank.used -= fuel - std::min(fuel, result->fuel);
    co_return self.send(parent, {kResultTag, std::move(result->output), {}});
  });
}

Result<HostReply> Process::send(HostCall call) {
  const auto [to, tag, handle] = call.numbers;
  if (tag < 0) return fail(Code::INVALID_ARGUMENT, "the tag {} is negative", tag);
  if (run_.remote.contains(static_cast<uint64_t>(to)))
    return fail(Code::UNSUPPORTED, "a remote child takes no messages; give it its work as its input");
  actor::Payload payload{static_cast<uint64_t>(tag), std::move(call.bytes[0]), {}};
  if (handle != 0 && !handles_.contains(handle))
    return fail(Code::INVALID_ARGUMENT, "the guest has no handle {}", handle);
  // A copy, so that the sender keeps it if the message is refused.
  if (handle != 0) payload.attachment = actor::Attachment::of(handles_.at(handle));
  ASPEN_CHECK(self_->send({static_cast<uint64_t>(to)}, std::move(payload)));
  handles_.erase(handle);
  return HostReply{};
}

rt::Task<Result<HostReply>> Process::receive(HostCall call) {
  const Bytes& tags = call.bytes[0];
  if (tags.size() % sizeof(uint64_t) != 0 || tags.size() > kReceiveTagsMax * sizeof(uint64_t))
    co_return fail(Code::INVALID_ARGUMENT, "give up to {} tags of 8 bytes each", kReceiveTagsMax);
  actor::Match match;
  match.tags.resize(tags.size() / sizeof(uint64_t));
  if (!tags.empty()) std::memcpy(match.tags.data(), tags.data(), tags.size());
  if (std::erase(match.tags, static_cast<uint64_t>(kExitTag)) > 0) {
    if (!match.tags.empty()) co_return fail(Code::INVALID_ARGUMENT, "select exits alone, or give no tags");
    match.kinds = actor::kExits;
  }
  ASPEN_CO_CHECK(check_handles());
  const int64_t timeout_ms = call.numbers[0];
  const bool endless = timeout_ms < 0 || timeout_ms > kTimeLimitMax / kMillisecond;
  ASPEN_CO_TRY(std::optional<actor::Message> message,
               co_await self_->receive_until(
                   std::move(match), endless ? kNever : self_->cx().after(timeout_ms * kMillisecond)));
  if (!message) co_return fail(Code::DEADLINE_EXCEEDED, "no message came within {} ms", timeout_ms);

  received_ = {static_cast<int64_t>(message->from.value), static_cast<int64_t>(message->tag), 0};
  if (auto resource = message->attachment.take<Resource>()) received_.handle = keep(*std::move(resource));
  if (message->is_user()) co_return HostReply::of(std::move(message->body));
  received_.tag = kExitTag;
  const actor::ExitReason& reason = message->reason;
  co_return HostReply::of(reason.cascades() && reason.text.empty() ? reason.to_string() : reason.text);
}

}  // namespace aspen::wasm
