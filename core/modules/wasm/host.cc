#include "core/modules/wasm/host.h"

#include "core/base/codes.h"
#include "core/base/json_field.h"
#include "core/base/log.h"
#include "core/module/tasks.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/rpc/rpc.h"
#include "core/modules/wasm/daemon_kind.h"
#include "core/modules/wasm/job_rights.h"
#include "core/modules/wasm/pool_job.h"
#include "core/rt/timeout.h"

namespace aspen::wasm {
namespace {

constexpr DurationNs kHostRetryPause = 2 * kSecond;
constexpr DurationNs kProvideTimeMax = 5 * kSecond;

// Whether the same host, or another, could do better with the same module.
bool is_hosts_fault(const Error& error) {
  return error.code != code::REMOTE_ERROR && error.code != Code::LIMIT_EXCEEDED &&
         error.code != Code::INVALID_ARGUMENT && error.code != Code::PERMISSION_DENIED;
}

RunRequest request_for(const Deployment& deployment, std::string entry, Bytes input) {
  RunRequest request{deployment.digest, std::move(entry), deployment.terms, std::move(input)};
  request.launch.emplace(deployment.launch);
  return request;
}

}  // namespace

Host::Host(const module::Context& context, module::ModuleSet& modules, const UserStore& store,
           Machine& machine, const HostOptions& options, Grant ceiling, std::vector<Directory> directories)
    : context_(context),
      facilities_{modules,
                  store,
                  {machine, modules.get<blob::Blobs>(), options},
                  std::move(ceiling),
                  std::move(directories),
                  options.pool,
                  context.background},
      pool_(options.pool),
      concurrency_(options.concurrency),
      names_(options.names) {}

rt::Task<Result<>> Host::run(rt::Cx& cx) {
  if (const auto loaded = co_await facilities_.sandbox.runtime(cx); !loaded && !cx.cancelled())
    log(LogLevel::warn, "the guests of pool {} will fail: {}", pool_, loaded.error().message);
  rt::Region region(cx);
  rt::Join<> worker = region.spawn("wasm worker", [this](rt::Cx& own) { return work(own, pool_, {}); });
  rt::Join<> children = region.spawn(
      "wasm worker", [this](rt::Cx& own) { return work(own, pool_ + std::string(kChildrenSuffix), {}); });
  rt::Join<> follower = region.spawn("wasm catalog", [&](rt::Cx& own) { return follow(own, region); });
  while (!closed_ && co_await changed_.wait(cx)) {
  }
  close();
  const rt::CancelReason reason{rt::CancelKind::shutdown, "the host is closing"};
  worker.cancel(reason);
  children.cancel(reason);
  follower.cancel(reason);
  std::ignore = co_await follower.wait(cx);
  if (offer_) facilities_.modules.get<mesh::Mesh>().withdraw(*offer_);
  for (const auto& [name, provided] : std::exchange(provided_, {})) provided.withdraw();
  co_await region.close();
  co_return Result<>();
}

rt::Task<Result<>> Host::ready(rt::Cx& cx) {
  while (!offer_ && !closed_) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  co_return co_await facilities_.modules.get<mesh::Mesh>().sync(cx);
}

void Host::close() {
  closed_ = true;
  changed_.notify_all();
}

rt::Task<Result<RunResult>> Host::run_here(rt::Cx& cx, RunRequest request) {
  uint64_t fuel = 0;
  Result<Output> output =
      co_await run_guest(cx, facilities_, pool_, std::move(request), GuestLog(pool_), fuel);
  if (output && output->json) ASPEN_CO_CHECK(check_json_depth("the guest's output", output->data));
  if (output) co_return RunResult{std::move(output->data), output->json, fuel};
  ASPEN_CO_CHECK(cx.checkpoint());
  co_return fail(code::REMOTE_ERROR, "{}", output.error().message);
}

rt::Task<Result<>> Host::follow(rt::Cx& cx, rt::Region& region) {
  for (;;) {
    const Result<> ended = co_await follow_once(cx, region);
    if (!ended && !cx.cancelled())
      log(LogLevel::warn, "pool {} cannot follow its deployments: {}", pool_, ended.error().message);
    ASPEN_CO_CHECK(co_await cx.sleep(kHostRetryPause));
  }
}

rt::Task<Result<>> Host::follow_once(rt::Cx& cx, rt::Region& region) {
  const module::Authors& authors = facilities_.modules.get<module::Authors>();
  for (;;) {
    ASPEN_CO_TRY(Catalog catalog, co_await read_catalog(cx, *context_.store));
    const size_t revocations = authors.revocation_count();
    std::erase_if(catalog.deployments,
                  [&](const auto& entry) { return catalog.is_revoked(entry.first, authors); });
    const bool complete = co_await reconcile(cx, region, catalog);
    ASPEN_CO_CHECK(cx.checkpoint());
    announce(catalog.revision);
    if (!complete) co_return Result<>();
    const auto changed = [&](rt::Cx& task) {
      return module::await_change(task, *context_.store, all_deployments(), catalog.revision);
    };
    const auto revoked = [&](rt::Cx& task) -> rt::Task<Result<>> {
      while (authors.revocation_count() == revocations)
        ASPEN_CO_CHECK(co_await task.sleep(kRevocationCheckPeriod));
      co_return Result<>();
    };
    ASPEN_CO_CHECK(co_await module::first_of(cx, changed, revoked));
  }
}

rt::Task<bool> Host::reconcile(rt::Cx& cx, rt::Region& region, const Catalog& catalog) {
  std::erase_if(provided_, [&catalog](const auto& entry) {
    const auto wanted = catalog.deployments.find(entry.first);
    if (wanted != catalog.deployments.end() && wanted->second.same_as(entry.second.deployment)) return false;
    entry.second.withdraw();
    return true;
  });
  bool complete = true;
  for (const auto& [name, deployment] : catalog.deployments) {
    if (deployment.pool != pool_ || provided_.contains(name)) continue;
    const Result<> provided = co_await rt::timeout(
        cx, kProvideTimeMax, [&](rt::Cx& task) { return provide(task, region, name, deployment); });
    if (provided || cx.cancelled()) continue;
    log(LogLevel::warn, "pool {} cannot provide {}: {}", pool_, name, provided.error().message);
    complete = complete && provided.error().code == Code::PERMISSION_DENIED;
  }
  co_return complete;
}

rt::Task<Result<>> Host::provide(rt::Cx& cx, rt::Region& region, const std::string& name,
                                 const Deployment& deployment) {
  std::function<void()> withdraw;
  if (deployment.role == Role::job) {
    ASPEN_CO_CHECK(context_.identity.membership.require(crypto::Permission::job, name));
    auto task = region.spawn("wasm worker", [=, this](rt::Cx& own) { return work(own, name, deployment); });
    withdraw = [task]() mutable { task.cancel({rt::CancelKind::user, "the deployment was withdrawn"}); };
  } else if (deployment.role == Role::service) {
    rpc::Rpc& rpc = facilities_.modules.get<rpc::Rpc>();
    ASPEN_CO_TRY(const uint64_t service,
                 co_await rpc.serve(cx, name, deployment.methods, {.concurrency_max = concurrency_}));
    region.spawn("wasm service", [=, this](rt::Cx& own) { return serve(own, service, name, deployment); });
    withdraw = [&rpc, service] { rpc.close_service(service); };
  } else {
    daemon::Daemons& daemons = facilities_.modules.get<daemon::Daemons>();
    const daemon::KindOptions options{.version = deployment.version,
                                      .names = names_,
                                      .pool = pool_,
                                      .grant = parse_grant(deployment.terms).value_or(Grant{}).allow};
    ASPEN_CO_TRY(const uint64_t registration, co_await daemons.register_host(cx, name, options));
    region.spawn("wasm daemons", [=, this](rt::Cx& own) {
      return serve_daemons(own, facilities_, registration, name, deployment);
    });
    withdraw = [&daemons, registration] { daemons.retire(registration); };
  }
  provided_.emplace(name, Provided{deployment, std::move(withdraw)});
  co_return Result<>();
}

void Host::announce(uint64_t revision) {
  mesh::Mesh& mesh = facilities_.modules.get<mesh::Mesh>();
  if (offer_) mesh.withdraw(*offer_);
  offer_ = host_offer(pool_, revision);
  if (const Result<> offered = mesh.offer(*offer_); !offered)
    log(LogLevel::warn, "pool {} cannot announce this host: {}", pool_, offered.error().message);
  changed_.notify_all();
}

rt::Task<Result<>> Host::work(rt::Cx& cx, std::string kind, std::optional<Deployment> deployment) {
  const jobs::Handler handler = [&](rt::Cx& task, jobs::Assignment job) {
    return run_job(task, std::move(job), kind, deployment);
  };
  jobs::WorkerOptions options{.concurrency = concurrency_, .confines = deployment.has_value()};
  if (deployment) options.allow = deployment->terms.allow;
  if (kind == pool_) options.tags.emplace_back(kWasiTag);
  for (;;) {
    const Result<> ended =
        co_await jobs::run_worker(cx, facilities_.modules.get<jobs::Jobs>(), kind, options, handler);
    if (!ended && !options.tags.empty() && !is_hosts_fault(ended.error())) {
      log(LogLevel::warn,
          "this host of pool {} cannot have the tag {}, so it takes no runs of WASI commands: {}", pool_,
          kWasiTag, ended.error().message);
      options.tags.clear();
      continue;
    }
    if (!ended && !cx.cancelled())
      log(LogLevel::warn, "pool {} cannot work on {}: {}", pool_, kind, ended.error().message);
    ASPEN_CO_CHECK(co_await cx.sleep(kHostRetryPause));
  }
}

rt::Task<Result<jobs::Value>> Host::run_job(rt::Cx& cx, jobs::Assignment job, const std::string& kind,
                                            const std::optional<Deployment>& deployment) {
  Result<RunRequest> request = deployment ? request_for(*deployment, "run", std::move(job.request.payload))
                                          : codec::decode<RunRequest>(job.request.payload, "request");
  if (!request)
    co_return fail(code::BAD_REQUEST, "{} is a WebAssembly pool; submit to it with `wasm run`", kind);
  std::optional<std::vector<std::string>> secrets;
  if (job.request.confined || job.request.ceiling) {
    ASPEN_CO_TRY(secrets, co_await confine(cx, facilities_, job.request, *request));
  }
  const auto note = [&job](const std::string& line) { job.jobs.log(job.worker, job.request.token, line); };
  uint64_t fuel = 0;
  Result<Output> output = co_await run_guest(cx, facilities_, kind, *std::move(request), GuestLog(kind, note),
                                             fuel, std::move(secrets));
  if (deployment || !output) note(fmt::format("used {} units of fuel", fuel));
  if (output && output->json) {
    if (const Result<> readable = check_json_depth("the guest's output", output->data); !readable)
      co_return fail(code::BAD_REQUEST, "{}", readable.error().message);
  }
  if (output && deployment) co_return jobs::Value{std::move(output->data), output->json};
  if (output) co_return jobs::Value{codec::encode(RunResult{std::move(output->data), output->json, fuel})};
  // A deployed job's trap or `fail` is retried like any handler's exception.
  const bool retried =
      is_hosts_fault(output.error()) || (deployment && output.error().code == code::REMOTE_ERROR);
  co_return fail(retried ? code::REMOTE_ERROR : code::BAD_REQUEST, "{}", output.error().message);
}

rt::Task<Result<>> Host::serve(rt::Cx& cx, uint64_t service, std::string name, Deployment deployment) {
  rpc::Rpc& rpc = facilities_.modules.get<rpc::Rpc>();
  const auto answer = [&](rt::Cx& task, rpc::Request call) -> rt::Task<Result<>> {
    uint64_t fuel = 0;
    Result<Output> output = co_await run_guest(
        task, facilities_, name, request_for(deployment, std::move(call.method), std::move(call.data)),
        GuestLog(name), fuel);
    if (output) {
      rpc.reply(service, call.call, std::move(output->data),
                output->json ? rpc::Encoding::json : rpc::Encoding::raw);
    } else {
      rpc.fail(service, call.call, output.error().message);
    }
    co_return Result<>();
  };
  std::map<uint64_t, rt::Join<>> calls;
  rt::Region region(cx);
  Result<std::vector<rpc::Request>> requests;
  while ((requests = co_await rpc.next_requests(cx, service)) && !requests->empty()) {
    std::erase_if(calls, [](const auto& call) { return call.second.done(); });
    for (rpc::Request& request : *requests) {
      const uint64_t id = request.call;
      if (request.kind == rpc::RequestKind::unary) {
        calls[id] = region.spawn("wasm call", [&answer, request = std::move(request)](rt::Cx& own) mutable {
          return answer(own, std::move(request));
        });
      } else if (request.kind != rpc::RequestKind::cancel) {
        rpc.reject(service, id, "a WebAssembly service has only unary methods", false);
      } else if (calls.contains(id)) {
        calls[id].cancel({rt::CancelKind::user, "the caller has gone"});
      }
    }
  }
  rpc.close_service(service);
  region.cancel({rt::CancelKind::shutdown, "the service is closed"});
  co_await region.close();
  co_return Result<>();
}

}  // namespace aspen::wasm
