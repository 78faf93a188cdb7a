#include "core/modules/plugin/plugins.h"

#include <fmt/ranges.h>

#include "core/base/json_field.h"
#include "core/base/log.h"

namespace aspen::plugin {
namespace {

// 0: no deadline.
DurationNs time_left(const rt::Cx& cx) {
  return cx.deadline() == kNever ? 0 : std::max<DurationNs>(cx.deadline() - cx.now(), 1);
}

Error closing_error() {
  return {Code::SHUTDOWN, "the node is closing"};
}

}  // namespace

module::Counters Plugins::status() const {
  module::Counters counters{{"loaded", instances_.size()}, {"calls_running", 0}};
  for (const auto& [name, instance] : instances_) {
    counters["calls_running"] += instance->calls.size();
    if (instance->started != 0) instance->library->add_metrics(counters);
  }
  return counters;
}

void Plugins::set_loader(Loader loader) {
  loader_ = std::move(loader);
  // Nothing waits for a thread: each call may need a second one for its cancellation.
  workers_.emplace(*loop_, kPluginsMax * 2 * kCallsMax);
}

Plugins::Shared Plugins::find(const std::string& name) const {
  const auto found = instances_.find(name);
  return found != instances_.end() ? found->second : nullptr;
}

void Plugins::run(const Shared& instance, const std::shared_ptr<Call>& call, std::function<Result<>()> code,
                  std::function<void(const Result<>&)> returned) {
  const auto result = std::make_shared<Result<>>(fail(Code::INTERNAL, "it ended with an exception"));
  auto done = [this, instance, call, result, returned = std::move(returned)] {
    instance->calls.erase(call);
    call->finish(*result);
    if (returned) returned(*result);
    if (instance->calls.empty()) changed_.notify_all();
  };
  instance->calls.insert(call);
  if (Result<> queued = workers_->submit([result, code = std::move(code)] { *result = code(); }, done);
      !queued) {
    *result = std::move(queued);
    done();
  }
}

void Plugins::end(Instance& instance) {
  instance.phase = Phase::ended;
  instances_.erase(instance.name);
}

rt::Task<Result<Info>> Plugins::load(rt::Cx& cx, std::string name, LoadOptions options) {
  const std::string key = options.alias.empty() ? name : options.alias;
  ASPEN_CO_CHECK(check_name(name));
  ASPEN_CO_CHECK(check_name(key));
  std::ranges::sort(options.settings, {}, &module::Header::name);
  Shared known;
  while ((known = find(key)) && known->phase != Phase::running) {
    if (Result<> woken = co_await changed_.wait(cx); !woken)
      co_return fail(woken.error().code, "plug-in {} is still starting or stopping; try again", key);
  }
  if (known && (known->plugin != name || known->options.path != options.path ||
                known->options.settings != options.settings)) {
    co_return fail(
        Code::ALREADY_EXISTS,
        "plug-in {} is loaded with other settings or from another file; unload it, or give an alias", key);
  }
  if (known) {
    ASPEN_CO_CHECK(check_version(known->library->info(), options.version));
    co_return known->library->info();
  }
  if (closing_) co_return std::unexpected(closing_error());
  if (!loader_) co_return fail(Code::UNSUPPORTED, "this node cannot load plug-ins");
  if (instances_.size() >= kPluginsMax) {
    co_return fail(Code::LIMIT_EXCEEDED, "cannot load plug-in {}: a node has at most {}; unload one", key,
                   kPluginsMax);
  }
  ASPEN_CO_TRY(std::unique_ptr<Library> library, loader_(name, options));
  co_return co_await start_instance(
      cx, std::make_shared<Instance>(key, name, std::move(options), std::move(library)));
}

// A start that succeeds after its caller has given up stays loaded, so that its stop runs.
rt::Task<Result<Info>> Plugins::start_instance(rt::Cx& cx, Shared instance) {
  const auto call = std::make_shared<Call>(*loop_, fmt::format("cannot load plug-in {}", instance->name),
                                           Body{}, time_left(cx), false);
  call->base = instance->options.base;
  instances_[instance->name] = instance;
  run(
      instance, call, [&library = *instance->library, &call = *call] { return library.start(call); },
      [this, instance](const Result<>& started) {
        if (!started) return end(*instance);
        instance->phase = Phase::running;
        instance->started = ++last_id_;
      });
  const Result<> started = co_await call->finished(cx);
  if (started) co_return instance->library->info();
  call->cancel(started.error(), *workers_);
  co_return std::unexpected(started.error());
}

rt::Task<Result<>> Plugins::stop_instance(rt::Cx& cx, Shared instance, Error why) {
  rt::Timer slow(context_.executor, [&instance] {
    log(LogLevel::warn, "plug-in {} is slow to stop; its code must return when it is cancelled",
        instance->name);
  });
  slow.arm(cx.after(kSlowStopTime));
  while (instance->phase != Phase::ended) {
    if (instance->phase != Phase::stopping) {
      for (const auto& call : instance->calls) call->cancel(why, *workers_);
    }
    if (instance->phase == Phase::running) instance->phase = Phase::stopping;
    if (!instance->calls.empty()) {
      ASPEN_CO_CHECK(co_await changed_.wait(cx));
      continue;
    }
    const auto call = std::make_shared<Call>(*loop_, "", Body{}, 0, false);
    run(
        instance, call, [&library = *instance->library, &call = *call] { return library.stop(call); },
        [this, instance](const Result<>& stopped) {
          end(*instance);
          if (stopped) return;
          instance->stopped =
              fail(stopped.error().code,
                   "plug-in {} is unloaded, but its stop failed: {}; check what it left unfinished",
                   instance->name, stopped.error().message);
          log(LogLevel::warn, "{}", instance->stopped.error().message);
        });
  }
  co_return instance->stopped;
}

rt::Task<Result<>> Plugins::unload(rt::Cx& cx, std::string name) {
  ASPEN_CO_CHECK(check_name(name));
  const Shared instance = find(name);
  if (!instance) co_return fail(Code::NOT_FOUND, "plug-in {} is not loaded", name);
  // It goes on if the caller gives up.
  context_.background.spawn("unload plug-in", [this, instance](rt::Cx& own) -> rt::Task<Result<>> {
    (void)co_await stop_instance(own, instance, {Code::CANCELLED, "the plug-in was unloaded"});
    co_return Result<>();
  });
  while (instance->phase != Phase::ended) {
    if (Result<> woken = co_await changed_.wait(cx); !woken)
      co_return fail(woken.error().code, "plug-in {} is still stopping; allow more time", name);
  }
  co_return instance->stopped;
}

void Plugins::stop_all(std::move_only_function<void(Result<>)> done) {
  closing_ = true;
  auto stop_each = [this, done = std::move(done)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
    Result<> first;
    while (!instances_.empty() && cx.checkpoint()) {
      // One that is still starting has 0, which wraps around: it may use those that it has loaded.
      const auto last =
          std::ranges::max_element(instances_, {}, [](const auto& one) { return one.second->started - 1; });
      Result<> stopped = co_await stop_instance(cx, last->second, closing_error());
      if (first) first = std::move(stopped);
    }
    std::exchange(done, nullptr)(std::move(first));
    co_return Result<>();
  };
  context_.background.spawn("stop plug-ins", std::move(stop_each));
}

rt::Task<Result<std::shared_ptr<Call>>> Plugins::begin_call(rt::Cx& cx, std::string target, Body request,
                                                            CallOptions options, bool as_stream) {
  if (request.json) ASPEN_CO_CHECK(check_json_depth("the request", request.data));
  const size_t dot = target.find('.');
  if (dot == std::string::npos)
    co_return fail(Code::INVALID_ARGUMENT, "the target `{}` must have the form plugin.method", target);
  const std::string name = target.substr(0, dot), method = target.substr(dot + 1);
  Shared instance;
  while ((instance = find(name)) && instance->phase == Phase::starting) {
    if (Result<> woken = co_await changed_.wait(cx); !woken)
      co_return fail(woken.error().code, "plug-in {} is still starting; try again", name);
  }
  if (!instance && options.load) {
    ASPEN_CO_CHECK(co_await load(cx, name, {.base = options.base}));
    instance = find(name);
  }
  if (!instance || instance->phase != Phase::running) {
    if (closing_) co_return std::unexpected(closing_error());
    co_return fail(Code::INVALID_ARGUMENT, "plug-in {} is not loaded; load it first", name);
  }
  const Info& info = instance->library->info();
  const auto index = static_cast<size_t>(std::ranges::find(info.methods, method) - info.methods.begin());
  if (index == info.methods.size()) {
    co_return fail(Code::UNSUPPORTED, "plug-in {} {} has no method `{}`; it has: {}", name, info.version,
                   method, fmt::join(info.methods, ", "));
  }
  const std::string subject = fmt::format("plug-in {}, method {}", name, method);
  if (info.streams[index] && !as_stream)
    co_return fail(Code::INVALID_ARGUMENT, "{} replies in parts; make a streaming call", subject);
  if (as_stream && streams_.size() >= kStreamsMax)
    co_return fail(Code::LIMIT_EXCEEDED, "{}: {} streams are open; close one", subject, kStreamsMax);
  if (instance->calls.size() >= kCallsMax)
    co_return fail(Code::OVERLOADED, "{}: {} calls are running; try again", subject, kCallsMax);
  const auto call =
      std::make_shared<Call>(*loop_, subject, std::move(request),
                             as_stream ? options.duration_max : time_left(cx), info.streams[index]);
  call->base = std::move(options.base);
  run(instance, call,
      [&library = *instance->library, &call = *call, index] { return library.run(index, call); });
  co_return call;
}

rt::Task<Result<Body>> Plugins::call(rt::Cx& cx, std::string target, Bytes request, bool json,
                                     CallOptions options) {
  ASPEN_CO_TRY(const auto call,
               co_await begin_call(cx, std::move(target), {std::move(request), json}, options, false));
  if (const Result<> finished = co_await call->finished(cx); !finished) {
    call->cancel(finished.error(), *workers_);
    co_return std::unexpected(finished.error());
  }
  ASPEN_CO_TRY(std::vector<Body> reply, co_await call->next(cx));
  co_return reply.empty() ? Body{} : std::move(reply.front());
}

rt::Task<Result<uint64_t>> Plugins::call_stream(rt::Cx& cx, std::string target, Bytes request, bool json,
                                                CallOptions options) {
  ASPEN_CO_TRY(const auto call,
               co_await begin_call(cx, std::move(target), {std::move(request), json}, options, true));
  const auto expire = [this, call] {
    call->cancel({Code::DEADLINE_EXCEEDED, "the deadline passed"}, *workers_);
  };
  Stream& stream = streams_.try_emplace(++last_id_, context_.executor, call, expire).first->second;
  if (options.duration_max > 0) stream.deadline.arm(cx.after(options.duration_max));
  co_return last_id_;
}

rt::Task<Result<std::vector<Body>>> Plugins::next_parts(rt::Cx& cx, uint64_t stream) {
  const auto found = streams_.find(stream);
  if (found == streams_.end()) co_return std::vector<Body>();
  const std::shared_ptr<Call> call = found->second.call;
  co_return co_await call->next(cx);
}

void Plugins::close_stream(uint64_t stream) {
  const auto closed = streams_.extract(stream);
  if (!closed) return;
  closed.mapped().call->cancel({Code::CANCELLED, "the stream was closed"}, *workers_);
  closed.mapped().call->discard();
}

}  // namespace aspen::plugin
