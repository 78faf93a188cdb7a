#include "core/modules/wasm/sandbox.h"

#include "core/modules/blob/blobs.h"
#include "core/rt/limits.h"

namespace aspen::wasm {

// A cancelled slice stays in the pool's queue after it has given its place back, hence the margin.
Machine::Machine(rt::Loop& loop, rt::Region& region)
    : loop(loop),
      guests(loop, std::clamp<size_t>(std::thread::hardware_concurrency(), 1, kGuestThreadsMax)),
      queue_places(region, limits::kBlockingQueueMax / 4, "places for guests' slices"),
      cleaner(loop) {}

void Sandbox::Dispose::operator()(Instance* instance) const {
  sandbox->instances_.remove(share);
  --sandbox->machine_.instances;
  std::unique_ptr<Instance> owned(instance);
  if (owned->released()) return;
  // If the lane refuses, it is freed here.
  std::ignore =
      sandbox->machine_.cleaner.submit([owned = std::move(owned)]() mutable { owned.reset(); }, [] {});
}

rt::Task<Result<const Runtime*>> Sandbox::runtime(rt::Cx& cx) {
  return loader_.run(cx, [this] { return Runtime::open(library_); });
}

rt::Task<Result<std::shared_ptr<const Compiled>>> Sandbox::compile(rt::Cx& cx, std::string digest) {
  std::shared_ptr<Cached>& slot = cache_[digest];
  if (!slot) slot = std::make_shared<Cached>();
  const std::shared_ptr<Cached> cached = slot;
  cached->last_use = ++uses_;
  if (cached->code) co_return cached->code;
  trim_cache();
  ASPEN_CO_TRY(const auto* started, co_await cached->compilation.get_or_init(
                                        cx, [&](rt::Cx& task) { return fetch(task, digest, *cached); }));
  ASPEN_CO_TRY(auto code, co_await compiler_.wait(cx, *started));
  if (!std::exchange(cached->code, code) && code->from_disk) ++machine_.disk_hits;
  co_return code;
}

rt::Task<Result<Compiler::Started>> Sandbox::fetch(rt::Cx& cx, const std::string& digest, Cached& into) {
  ASPEN_CO_TRY(const Runtime* loaded, co_await runtime(cx));
  ASPEN_CO_TRY(Bytes binary, co_await blobs_.get(cx, digest, 0, kModuleBytesMax + 1));
  into.bytes = binary.size();
  trim_cache();
  ++machine_.compilations;
  co_return co_await compiler_.start(cx, *loaded, digest, std::move(binary));
}

void Sandbox::trim_cache() {
  size_t bytes = 0;
  for (const auto& [digest, cached] : cache_) bytes += cached->bytes;
  while (cache_.size() > kCachedModulesMax || bytes > kCachedModuleBytesMax) {
    const auto oldest =
        std::ranges::min_element(cache_, {}, [](const auto& entry) { return entry.second->last_use; });
    bytes -= oldest->second->bytes;
    cache_.erase(oldest);
  }
}

Result<Sandbox::Guest> Sandbox::admit(std::shared_ptr<const Compiled> code, uint64_t memory_max, bool lasting,
                                      Share share) {
  if (instances_.total() >= instances_max_) {
    return fail(Code::OVERLOADED, "the host runs {} instances, which is its limit; raise `instances`",
                instances_max_);
  }
  ASPEN_CHECK(check_share(share, instances_.use(share, instances_max_), "the host's instances"));
  instances_.add(share);
  ++machine_.instances;
  return Guest(new Instance(std::move(code), memory_max, lasting), Dispose{this, share});
}

rt::Task<Result<Output>> Sandbox::drive(rt::Cx& cx, Instance& guest, Tank& tank, const Answer& answer) {
  for (uint64_t counted = 0;;) {
    bool ran = false;
    Result<Instance::Stop> stop = co_await offload(cx, [&] {
      ran = true;
      return guest.resume();
    });
    tank.used += guest.fuel_used() - std::exchange(counted, guest.fuel_used());
    if (!ran && stop.error().code == Code::OVERLOADED) {
      // The host's load must not fail a daemon's event, or its replay would differ.
      ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
      continue;
    }
    for (Bytes& line : guest.wasi().take_lines()) {
      HostCall call{&kLogCall, {std::move(line)}};
      std::ignore = co_await answer(cx, std::move(call));
    }
    ASPEN_CO_CHECK(stop);
    if (*stop == Instance::Stop::finished) co_return guest.take_output();
    if (tank.used > tank.size) {
      guest.abandon({Code::LIMIT_EXCEEDED,
                     fmt::format("the guest and its children ran out of fuel after {} units; raise `fuel`",
                                 tank.size)});
    } else if (*stop == Instance::Stop::called) {
      Result<HostReply> reply = co_await answer(cx, guest.take_call());
      reply ? guest.answer(*std::move(reply)) : guest.abandon(std::move(reply).error());
    }
  }
}

void Sandbox::count(std::string_view name, uint64_t fuel, bool ok) {
  ++machine_.runs[name];
  machine_.failures[name] += ok ? 0 : 1;
  machine_.fuel[name] += fuel;
}

}  // namespace aspen::wasm
