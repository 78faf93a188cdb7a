#include "core/modules/wasm/wasm.h"

#include "core/base/utf8.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/wasm/host.h"
#include "core/modules/wasm/pool_job.h"
#include "core/rt/timeout.h"

namespace aspen::wasm {
namespace {

constexpr DurationNs kRolloutPollPeriod = 5 * kMillisecond;

Result<> check_pool(std::string& pool) {
  if (pool.empty()) pool = "wasm";
  ASPEN_CHECK(module::check_name("pool name", pool));
  if (pool.size() <= kPoolNameBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED, "the pool's name is {} bytes; at most {}", pool.size(),
              kPoolNameBytesMax);
}

// In canonical form, so that equal grants compare equal.
Result<Terms> check_terms(Terms terms) {
  ASPEN_TRY(const Grant grant, parse_grant(terms));
  terms.allow.clear();
  for (const crypto::Allow& entry : grant.allow) terms.allow.push_back(crypto::format_allow(entry));
  return terms;
}

bool names_blob(BytesView code) {
  return code.size() == blob::kDigestSize && blob::parse_digest(Bytes(code)).has_value();
}

Result<> check_export(const Outline& outline, const std::string& function) {
  if (outline.exports(outline.entry_for(function))) return {};
  return fail(Code::INVALID_ARGUMENT, "the module exports no function {}; mark one with ASPEN_EXPORT",
              quoted(function, module::kNameBytesMax));
}

// Checks that the module suits the role, and completes what depends on that.
Result<> fit_role(Deployment& deployment, const Outline& outline) {
  deployment.recent_imports = outline.recent_imports;
  if (deployment.role == Role::job) {
    deployment.command = !outline.exports("run");
    return check_export(outline, "run");
  }
  if (deployment.role == Role::daemon) {
    Terms& terms = deployment.terms;
    if (terms.children != 0 || terms.time_limit != 0 || !deployment.launch.directories.empty())
      return fail(Code::INVALID_ARGUMENT,
                  "a daemon's events are replayed, so it has no children, no directories and no time limit");
    // Not each host's own default, or an event could fail on one and succeed in its replay on another.
    if (terms.memory_bytes == 0) terms.memory_bytes = kMemoryBytesDefault;
    if (terms.fuel == 0) terms.fuel = kFuelDefault;
    deployment.portable = outline.exports("snapshot") && outline.exports("restore");
    return check_export(outline, "process");
  }
  for (const std::string& function : outline.functions) {
    if (!function.starts_with('_') && !function.contains('.') && module::check_name("method", function))
      deployment.methods.push_back(function);
  }
  if (!deployment.methods.empty() && deployment.methods.size() <= kMethodsMax) return {};
  return fail(
      Code::INVALID_ARGUMENT,
      "the module exports {} functions that can be methods; a service has 1 to {}, whose names do not "
      "start with _",
      deployment.methods.size(), kMethodsMax);
}

// Whether `next` can take over the daemons of the kind `before`.
Result<> check_successor(const std::string& name, const Deployment& before, const Deployment& next) {
  if (!before.portable) {
    return fail(
        Code::ALREADY_EXISTS,
        "{} is a daemon kind whose states are its module's memory, and only a module that exports "
        "`snapshot` and `restore` can be replaced; deploy under another name, or stop its daemons and "
        "remove it first",
        name);
  }
  if (!next.portable) {
    return fail(Code::ALREADY_EXISTS,
                "{} is a daemon kind with portable states; replace it with a daemon kind that exports "
                "`snapshot` and `restore`, or stop its daemons and remove it first",
                name);
  }
  if (next.version != before.version) return {};
  return fail(Code::ALREADY_EXISTS,
              "{} is a daemon kind whose version {} has another module, grant or pool; give another version",
              name, before.version);
}

class WasmModule final : public Wasm {
 public:
  WasmModule(const module::Context& context, module::ModuleSet& modules, UserStore store, rt::Loop* loop)
      : context_(context),
        modules_(modules),
        blobs_(modules.get<blob::Blobs>()),
        mesh_(modules.get<mesh::Mesh>()),
        authors_(modules.get<module::Authors>()),
        store_(std::move(store)),
        loop_(loop) {}

  rt::Task<Result<>> stop(rt::Cx& cx) override {
    std::vector<rt::Join<>> tasks;
    for (auto& [id, hosting] : hosts_) tasks.push_back(hosting.task);
    for (rt::Join<>& task : tasks) task.cancel({rt::CancelKind::shutdown, "the node is closing"});
    for (rt::Join<>& task : tasks) std::ignore = co_await task.wait(cx);
    co_return Result<>();
  }

  module::Counters status() const override {
    module::Counters counters{{"hosts", hosts_.size()}};
    if (!machine_) return counters;
    counters["instances"] = machine_->instances;
    counters["compilations_total"] = machine_->compilations;
    counters["cache_hits_total"] = machine_->disk_hits;
    machine_->runs.report(counters, "runs_total", "name");
    machine_->failures.report(counters, "failures_total", "name");
    machine_->fuel.report(counters, "fuel_total", "name");
    return counters;
  }

  rt::Task<Result<std::vector<module::Belonging>>> made_by(rt::Cx& cx, std::string ticket_id,
                                                           size_t count_max) override {
    ASPEN_CO_TRY(const Catalog catalog, co_await read_catalog(cx, *context_.store));
    std::vector<module::Belonging> found;
    for (const auto& [name, author] : catalog.authors) {
      if (std::ranges::count(author.tickets, ticket_id) > 0 && found.size() < count_max)
        found.push_back({"deployment", name, "stopped"});
    }
    co_return found;
  }

  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override {
    if (patience == 0 || authors_.revocation_count() == 0) co_return std::vector<module::Diagnosis>();
    const Result<Catalog> catalog = co_await rt::timeout(
        cx, patience, [this](rt::Cx& task) { return read_catalog(task, *context_.store); });
    if (!catalog) co_return std::vector<module::Diagnosis>();
    module::Diagnosis found{"deployments", {}};
    const crypto::Membership& who = context_.identity.membership;
    for (const auto& [name, deployment] : catalog->deployments) {
      const bool concerns =
          who.allows(crypto::Permission::admin, {}) || who.allows(crypto::Permission::job, deployment.pool);
      if (!concerns || !catalog->is_revoked(name, authors_)) continue;
      found.problems.push_back(
          {false, fmt::format("no host provides {}, because the ticket that deployed it was revoked", name),
           "deploy it again, or run `aspen wasm remove`"});
    }
    co_return found.problems.empty() ? std::vector<module::Diagnosis>() : std::vector{found};
  }

  rt::Task<Result<uint64_t>> host(rt::Cx& cx, HostOptions options) override {
    ASPEN_CO_TRY(Grant ceiling, check_host(options));
    ASPEN_CO_TRY(std::vector<Directory> directories, parse_directories(options.directories));
    for (Directory& directory : directories) directory.path = resolve_path(directory.path, options.base);
    if (options.library.contains('/')) options.library = resolve_path(options.library, options.base);
    if (options.cache != "off") options.cache = resolve_path(options.cache, options.base);
    if (!machine_) machine_.emplace(*loop_, context_.background);
    const auto made = std::make_shared<Host>(context_, modules_, store_, *machine_, options,
                                             std::move(ceiling), std::move(directories));
    const uint64_t id = ++last_host_;
    hosts_[id] = {made, context_.background.spawn("wasm host", [this, id](rt::Cx& own) -> rt::Task<Result<>> {
                    const std::shared_ptr<Host> kept = hosts_.at(id).host;
                    const Result<> ended = co_await kept->run(own);
                    hosts_.erase(id);
                    co_return ended;
                  })};
    const Result<> ready = co_await made->ready(cx);
    if (ready) co_return id;
    made->close();
    co_return std::unexpected(ready.error());
  }

  void close_host(uint64_t host) override {
    if (const auto found = hosts_.find(host); found != hosts_.end()) found->second.host->close();
  }

  rt::Task<Result<RunResult>> run(rt::Cx& cx, Bytes code, Bytes input, RunOptions options) override {
    ASPEN_CO_CHECK(check_pool(options.pool));
    RunRequest request{{}, options.entry.empty() ? "run" : options.entry, {}, std::move(input)};
    ASPEN_CO_CHECK(module::check_name("the guest's function", request.entry));
    ASPEN_CO_TRY(request.terms, check_terms(terms_of(options)));
    const Launch launch = launch_of(options);
    ASPEN_CO_CHECK(check_launch(launch));
    if (!launch.empty()) request.launch.emplace(launch);
    if (request.input.size() > kDataBytesMax)
      co_return fail(Code::LIMIT_EXCEEDED, "the input is {} bytes; at most {}", request.input.size(),
                     kDataBytesMax);
    const std::shared_ptr<Host> here = find_host(options.pool);
    if (options.local && !here)
      co_return fail(Code::NOT_FOUND, "this node does not host the pool {}; start a host first",
                     options.pool);

    if (names_blob(code)) {
      request.digest = *blob::parse_digest(std::move(code));
      if (!options.local) ASPEN_CO_CHECK(co_await blobs_.stat(cx, request.digest));
    } else {
      ASPEN_CO_TRY(const Outline outline, read_outline(code));
      ASPEN_CO_CHECK(check_export(outline, request.entry));
      if (!outline.exports(request.entry) || outline.recent_imports)
        request.launch.emplace(launch);  // which only a host with WASI is given
      ASPEN_CO_TRY(const blob::Info stored,
                   co_await blobs_.put(cx, std::move(code), {.pin = options.pool, .ttl = kRunPinTime}));
      request.digest = stored.digest;
    }
    if (options.local) co_return co_await here->run_here(cx, std::move(request));
    co_return co_await run_as_job(cx, context_.background, modules_.get<jobs::Jobs>(), options.pool,
                                  std::move(request));
  }

  rt::Task<Result<DeploymentInfo>> deploy(rt::Cx& cx, std::string name, Bytes code, std::string role,
                                          DeployOptions options) override {
    ASPEN_CO_CHECK(check_deployment_name(name));
    ASPEN_CO_CHECK(check_pool(options.pool));
    const auto* known = std::ranges::find(kRoleNames, role);
    if (known == kRoleNames.end())
      co_return fail(Code::INVALID_ARGUMENT, "the role {} is unknown; use job, service or daemon",
                     quoted(role, 32));
    Deployment deployment{options.pool, static_cast<Role>(known - kRoleNames.begin())};
    if (deployment.role == Role::job &&
        (name == options.pool || name == options.pool + std::string(kChildrenSuffix)))
      co_return fail(Code::INVALID_ARGUMENT, "the job kind {} is the pool's own; choose another name", name);
    if (options.version != 0 && deployment.role != Role::daemon)
      co_return fail(Code::INVALID_ARGUMENT, "only a daemon kind has a version; deploy the {} without one",
                     role);
    deployment.version = options.version;
    deployment.launch = launch_of(options);
    ASPEN_CO_CHECK(check_launch(deployment.launch));
    ASPEN_CO_TRY(deployment.terms, check_terms(terms_of(options)));
    if (names_blob(code)) {
      ASPEN_CO_TRY(code, co_await blobs_.get(cx, code, 0, kModuleBytesMax + 1));
    }
    ASPEN_CO_TRY(const Outline outline, read_outline(code));
    ASPEN_CO_CHECK(fit_role(deployment, outline));
    ASPEN_CO_CHECK(check_row(deployment));

    deployment.pin = fmt::format("{}/{:016x}", options.pool, cx.env().random_u64());
    ASPEN_CO_TRY(const blob::Info stored, co_await blobs_.put(cx, std::move(code), {.pin = deployment.pin}));
    deployment.digest = stored.digest;
    const Result<uint64_t> revision = co_await record(cx, name, deployment);
    if (!revision && revision.error().applied == Applied::NO) co_await unpin(cx, deployment);
    ASPEN_CO_CHECK(revision);
    co_return describe(name, deployment, co_await await_rollout(cx, deployment, *revision));
  }

  rt::Task<Result<Removed>> remove(rt::Cx& cx, std::string name) override {
    ASPEN_CO_CHECK(check_deployment_name(name));
    ASPEN_CO_TRY(const Catalog catalog, co_await read_catalog(cx, *context_.store));
    if (catalog.deployments.contains(name) && catalog.deployments.at(name).role == Role::daemon)
      ASPEN_CO_CHECK(co_await require_no_daemons(cx, name));
    kv::Transaction erase;
    erase.then.push_back({.kind = kv::Op::Kind::erase, .key = deployment_key(name), .previous = true});
    ASPEN_CO_TRY(const kv::WriteReply written, co_await context_.store->write(cx, std::move(erase)));
    const std::optional<kv::Record>& row = written.results.at(0).record;
    if (!row) co_return Removed{false};
    ASPEN_CO_TRY(const Deployment removed, decode_deployment(row->value));
    co_await await_rollout(cx, removed, written.revision);
    co_await unpin(cx, removed);
    co_return Removed{true};
  }

  rt::Task<Result<std::vector<DeploymentInfo>>> deployments(rt::Cx& cx) override {
    ASPEN_CO_TRY(const Catalog catalog, co_await read_catalog(cx, *context_.store));
    ASPEN_CO_CHECK(co_await mesh_.sync(cx));
    std::vector<DeploymentInfo> all;
    for (const auto& [name, deployment] : catalog.deployments) {
      const uint32_t hosts = rollout(mesh_, deployment, catalog.changed_at.at(name)).current;
      all.push_back(describe(name, deployment, catalog.is_revoked(name, authors_) ? 0 : hosts));
    }
    co_return all;
  }

 private:
  struct Hosting {
    std::shared_ptr<Host> host;
    rt::Join<> task;
  };

  static DeploymentInfo describe(const std::string& name, const Deployment& deployment, uint32_t hosts) {
    const Terms& terms = deployment.terms;
    return {name,
            std::string(kRoleNames[std::to_underlying(deployment.role)]),
            deployment.digest,
            deployment.pool,
            terms.allow,
            terms.memory_bytes,
            terms.fuel,
            terms.children,
            terms.time_limit,
            deployment.methods,
            hosts,
            deployment.version,
            deployment.launch.directories};
  }

  std::shared_ptr<Host> find_host(std::string_view pool) const {
    for (const auto& [id, hosting] : hosts_) {
      if (hosting.host->serves(pool)) return hosting.host;
    }
    return nullptr;
  }

  Result<> check_deployment_name(std::string_view name) const {
    ASPEN_CHECK(module::check_name("deployment name", name));
    return context_.identity.membership.require(crypto::Permission::admin, {});
  }

  // Fills in the defaults, and returns the most that a guest can be granted.
  Result<Grant> check_host(HostOptions& options) const {
    ASPEN_CHECK(check_pool(options.pool));
    ASPEN_CHECK(context_.identity.membership.require(crypto::Permission::job, options.pool));
    ASPEN_CHECK(daemon::check_kind_names(options.names));
    ASPEN_TRY(Grant ceiling, parse_grant(terms_of(options)));
    const auto or_default = []<typename T>(T& value, T usual) { value = value != 0 ? value : usual; };
    or_default(ceiling.memory_bytes, kHostMemoryBytesDefault);
    or_default(ceiling.fuel, kHostFuelDefault);
    or_default(ceiling.children, kHostChildrenDefault);
    or_default(ceiling.time_limit, kHostTimeLimitDefault);
    or_default(options.concurrency, kConcurrencyDefault);
    or_default(options.instances, kInstancesDefault);
    or_default(options.compile_time_limit, kCompileTimeDefault);
    if (options.concurrency > kConcurrencyMax || options.instances > kInstancesMax) {
      return fail(Code::LIMIT_EXCEEDED, "a host has a concurrency of at most {}, and at most {} instances",
                  kConcurrencyMax, kInstancesMax);
    }
    if (loop_ == nullptr) return fail(Code::UNSUPPORTED, "a simulated node cannot run WebAssembly");
    if (find_host(options.pool))
      return fail(Code::ALREADY_EXISTS, "this node hosts the pool {} already; close that host first",
                  options.pool);
    if (hosts_.size() >= kHostsMax)
      return fail(Code::LIMIT_EXCEEDED, "a node hosts at most {} pools", kHostsMax);
    return ceiling;
  }

  // A daemon without a checkpoint is only its events, which another module or grant would replay differently.
  rt::Task<Result<>> require_no_daemons(rt::Cx& cx, const std::string& kind) {
    for (std::string after;;) {
      ASPEN_CO_TRY(const std::vector<daemon::Info> page,
                   co_await modules_.get<daemon::Daemons>().list(cx, after));
      if (page.empty()) co_return Result<>();
      if (const auto found = std::ranges::find(page, kind, &daemon::Info::kind); found != page.end()) {
        co_return fail(Code::ALREADY_EXISTS,
                       "the daemon {} is of the kind {}, and its state depends on that code; "
                       "stop the kind's daemons first",
                       found->name, kind);
      }
      after = page.back().name;
    }
  }

  // Returns the revision.
  rt::Task<Result<uint64_t>> record(rt::Cx& cx, const std::string& name, Deployment& deployment) {
    for (;;) {
      ASPEN_CO_TRY(Catalog catalog, co_await read_catalog(cx, *context_.store));
      const auto before = catalog.deployments.extract(name);
      if (catalog.deployments.size() >= kDeploymentsMax)
        co_return fail(Code::LIMIT_EXCEEDED, "there are {} deployments; remove some", kDeploymentsMax);
      if (before && before.mapped().role == Role::daemon) {
        const Deployment& kind = before.mapped();
        // An earlier release kept images, whatever the module exported.
        if (kind.digest == deployment.digest && !kind.portable) deployment.portable = false;
        if (!kind.same_as(deployment)) ASPEN_CO_CHECK(check_successor(name, kind, deployment));
      } else if (deployment.role == Role::daemon) {
        ASPEN_CO_CHECK(co_await require_no_daemons(cx, name));
      }
      kv::Transaction change{
          .compares = {kv::mod_revision_is(deployment_key(name), catalog.changed_at[name])}};
      change.then.push_back({.key = deployment_key(name), .value = encode_deployment(deployment)});
      ASPEN_CO_TRY(const kv::WriteReply written, co_await context_.store->write(cx, std::move(change)));
      if (!written.succeeded) continue;
      if (before) co_await unpin(cx, before.mapped());
      co_return written.revision;
    }
  }

  // A blob outlasts its last pin by a day, so hosts that are behind can still fetch it.
  rt::Task<void> unpin(rt::Cx& cx, const Deployment& deployment) {
    std::ignore = co_await rt::timeout(cx, kTidyTimeMax, [&](rt::Cx& task) {
      return blobs_.unpin(task, deployment.digest, deployment.pin);
    });
  }

  // Returns how many hosts are at the revision. A slow host is no error: it catches up by itself.
  rt::Task<uint32_t> await_rollout(rt::Cx& cx, const Deployment& deployment, uint64_t revision) {
    std::ignore = co_await rt::timeout(cx, kRolloutTimeMax, [&](rt::Cx& task) -> rt::Task<Result<>> {
      ASPEN_CO_CHECK(co_await mesh_.sync(task));
      for (Rollout counts; counts = rollout(mesh_, deployment, revision), counts.current < counts.hosts;)
        ASPEN_CO_CHECK(co_await task.sleep(kRolloutPollPeriod));
      co_return Result<>();
    });
    co_return rollout(mesh_, deployment, revision).current;
  }

  const module::Context context_;
  module::ModuleSet& modules_;
  blob::Blobs& blobs_;
  mesh::Mesh& mesh_;
  const module::Authors& authors_;
  const UserStore store_;
  rt::Loop* const loop_;
  std::optional<Machine> machine_;  // from the first host on
  std::map<uint64_t, Hosting> hosts_;
  uint64_t last_host_ = 0;
};

}  // namespace

std::unique_ptr<Wasm> Wasm::make(const module::Context& context, module::ModuleSet& modules, UserStore store,
                                 rt::Loop* loop) {
  return std::make_unique<WasmModule>(context, modules, std::move(store), loop);
}

}  // namespace aspen::wasm
