#include "core/modules/daemon/control.h"

#include "core/module/progress.h"
#include "core/modules/channel/pattern.h"
#include "core/modules/daemon/followed_log.h"
#include "core/modules/daemon/migration.h"
#include "core/modules/daemon/placement/placer.h"
#include "core/modules/daemon/row_access.h"
#include "core/modules/daemon/sender.h"
#include "core/modules/daemon/signing/notary.h"
#include "core/modules/daemon/trouble.h"
#include "core/modules/eventlog/event_logs.h"

namespace aspen::daemon {
namespace {

// The host gives up a little before the caller, so that its error, which names the cause, arrives in time.
DurationNs time_for_host(const rt::Cx& cx) {
  const DurationNs left = std::clamp<DurationNs>(cx.deadline() - cx.now(), 0, kControlTimeMax);
  return left - std::min(left / 4, kSecond);
}

// Losing a race against another writer means: read again.
Result<> ignore_fenced(const Result<>& result) {
  return !result && result.error().code == kFenced ? Result<>() : result;
}

}  // namespace

Info describe(const std::string& name, const Stored& stored) {
  const Record& record = stored.record;
  const Ancestor parent = record.policy.ancestry.empty() ? Ancestor{} : record.policy.ancestry.front();
  std::vector<std::string> subscriptions;
  for (const std::string& pattern : record.subscriptions) {
    std::string shown = subscription_name(pattern);
    if (std::ranges::count(subscriptions, shown) == 0) subscriptions.push_back(std::move(shown));
  }
  return {.name = name,
          .kind = record.kind,
          .host = stored.owner && is_alive(stored) ? std::optional(record.host) : std::nullopt,
          .epoch = record.epoch,
          .phase = phase_of(stored),
          .subscriptions = std::move(subscriptions),
          .target = stored.owner && record.migration != 0 ? std::optional(record.target) : std::nullopt,
          .is_volatile = record.settings.is_volatile,
          .group = record.policy.group,
          .exit_reason = record.exit.count > 0 ? exit_text(record.exit) : "",
          .parent = parent.name,
          .parent_position = parent.position,
          .version = record.notes.version,
          .problem = problem_of(name, stored),
          .life = stored.life};
}

Result<> check_spawn(const Record& record) {
  ASPEN_CHECK(module::check_name("daemon kind", record.kind));
  const Settings& settings = record.settings;
  if (settings.mailbox > kBacklogEventsMax)
    return fail(Code::LIMIT_EXCEEDED, "the mailbox size is {}; at most {}", settings.mailbox,
                kBacklogEventsMax);
  if (settings.attempts_max > kAttemptsMax)
    return fail(Code::LIMIT_EXCEEDED, "attempts_max is {}; at most {}", settings.attempts_max, kAttemptsMax);
  if (settings.checkpoint_interval > kTimerDelayMax)
    return fail(Code::LIMIT_EXCEEDED, "the checkpoint interval is over 10 years");
  return check_placement(record.policy.placement);
}

rt::Task<Result<Info>> Control::spawn(rt::Cx& cx, Record record, std::optional<NodeId> on, bool wait) {
  ASPEN_CO_CHECK(check_spawn(record));
  if (record.nonce == 0) record.nonce = cx.env().random_u64();
  std::optional<Error> failure;  // the first host's
  for (std::string awaited;;) {
    Result<Info> spawned = co_await spawn_once(cx, record, on);
    if (spawned) {
      // If this fails, the daemon also depends on the ticket of its first host.
      const mesh::Peer* host = spawned->host ? services_.mesh.peer(*spawned->host) : nullptr;
      if (host == nullptr ||
          services_.authors.author_of(host->membership) != services_.authority().principals[0].author) {
        std::ignore = co_await become_author(cx, [&](const Stored& stored, const std::string& pattern) {
          return stored.record.nonce == record.nonce && pattern.empty();
        });
      }
      if (on) co_await pin(cx, *on);
      co_return spawned;
    }
    const Error& error = spawned.error();
    if (chosen_ && !on && error.code == code::REMOTE_ERROR && tried_.size() + 1 < kHostsTriedMax) {
      tried_.insert(*chosen_);
      if (!failure) failure = error;
    } else if (error.code == Code::NOT_FOUND && failure) {
      co_return overall<Info>(std::unexpected(*failure));
    } else if (error.code == Code::NOT_FOUND && wait) {
      awaited = error.message;
      ASPEN_CO_CHECK(co_await back_off(cx, awaited));
    } else {
      if (!chosen_ && cx.cancelled() && !awaited.empty()) ASPEN_CO_CHECK(co_await back_off(cx, awaited));
      co_return spawned;
    }
  }
}

rt::Task<Result<Info>> Control::spawn_once(rt::Cx& cx, const Record& record, std::optional<NodeId> on) {
  for (;;) {
    chosen_.reset();
    ASPEN_CO_TRY(const Stored stored, overall(co_await storage_.read(cx)));
    if (stored.record.epoch != 0 && stored.record.nonce == record.nonce) {
      Info info = describe(name_, stored);
      info.identity = identity_of(services_, name_, stored);
      co_return info;
    }
    if (stored.exists())
      co_return fail(Code::ALREADY_EXISTS, "{} already exists; use it, or stop it first", label(name_));
    if (stored.life != 0 && !stored.owner)
      ASPEN_CO_CHECK(ignore_fenced(co_await storage_.erase(cx, stored.revision)));
    if (deaths_ >= deaths_max(record.settings)) {
      co_return fail(code::REMOTE_ERROR,
                     "{} hosts died while they started {}; its constructor or restore may be killing them",
                     deaths_, label(name_));
    }
    ASPEN_CO_TRY(const NodeId host,
                 overall(co_await services_.placer->choose(cx, name_, record, on, false, tried_)));
    chosen_ = host;
    ASPEN_CO_TRY(const Answer answer, co_await ask(cx, host, Spawn{record, time_for_host(cx)}));
    if (const auto* retry = std::get_if<Retry>(&answer); retry != nullptr && is_lost_connection(*retry))
      ++deaths_;
    if (const auto* started = std::get_if<Moved>(&answer)) {
      services_.senders.stall(name_);  // it knows the host of a former life
      maybe_applied_ = true;
      ASPEN_CO_TRY(const Stored current, overall(co_await storage_.read(cx)));
      const uint64_t life = current.record.nonce == record.nonce ? current.life : kEndedLife;
      Stored spawned{.record = record, .life = life, .owner = Owner{}};
      spawned.record.host = host;
      spawned.record.epoch = started->epoch;
      if (const mesh::Peer* peer = services_.mesh.peer(host))
        spawned.record.notes.version = offer_of(*peer, record.kind).version;
      Info info = describe(name_, spawned);
      if (life != kEndedLife) info.identity = identity_of(services_, name_, current);
      co_return info;
    }
  }
}

rt::Task<Result<Statistics>> Control::inspect(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_TRY(const Stored stored, co_await locate(cx));
    ASPEN_CO_TRY(const Answer answer, co_await ask(cx, stored.record.host, Inspect{stored.record.epoch}));
    if (const auto* statistics = std::get_if<Statistics>(&answer)) co_return *statistics;
  }
}

rt::Task<Result<Certificate>> Control::certificate(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await services_.mesh.enter(cx));
  for (const TimeNs give_up = cx.after(2 * kLeaseTtl);;) {
    ASPEN_CO_TRY(const Stored stored, co_await storage_.find(cx));
    const Record& record = stored.record;
    // A host that is about to restart it will know where its outputs end.
    if (!stored.hosted() && record.phase != Phase::exited && !record.failure &&
        !services_.placer->providers(record).empty() && cx.now() < give_up) {
      ASPEN_CO_CHECK(co_await back_off(cx, why_unhosted(stored)));
      continue;
    }
    if (!record.policy.is_signed())
      co_return fail(Code::INVALID_ARGUMENT, "{} is not signed; register its kind as `signed`", label(name_));
    std::optional<Summary> summary;
    if (stored.hosted()) {
      ASPEN_CO_TRY(const Answer answer, co_await ask(cx, record.host, Summarize{record.epoch}));
      if (!std::holds_alternative<Reply>(answer)) continue;
      ASPEN_CO_TRY(summary, codec::decode<Summary>(std::get<Reply>(answer).data, "summary"));
    }
    ASPEN_CO_TRY(Certificate certificate, co_await storage_.read_certificate(cx, record.epoch));
    ASPEN_CO_CHECK(co_await services_.storage(name_, stored.life).find(cx));  // a stop deletes the rows
    if (summary) certificate.summary = std::move(summary);
    co_return certificate;
  }
}

rt::Task<Result<Stored>> Control::save(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_TRY(const Stored before, co_await locate(cx));
    ASPEN_CO_TRY(const Answer answer, co_await ask(cx, before.record.host, Save{time_for_host(cx)}));
    ASPEN_CO_TRY(Stored after, co_await storage_.find(cx));
    if (std::holds_alternative<Reply>(answer) && after.life == before.life) co_return after;
  }
}

rt::Task<Result<>> Control::subscribe(rt::Cx& cx, std::string pattern) {
  ASPEN_CO_CHECK(channel::check_pattern(pattern));
  ASPEN_CO_CHECK(module::authorize(services_.node.identity.membership, module::Action::subscribe, pattern));
  co_return co_await add_subscription(cx, std::move(pattern));
}

rt::Task<Result<>> Control::follow(rt::Cx& cx, std::string log_name, uint64_t start) {
  ASPEN_CO_CHECK(module::check_name("log name", log_name));
  if (log_name.size() > kFollowedNameBytesMax)
    co_return fail(Code::LIMIT_EXCEEDED, "a daemon can follow a log whose name has at most {} bytes",
                   kFollowedNameBytesMax);
  FollowedLog followed{log_name, 0, start};
  ASPEN_CO_CHECK(authorize_subscriptions(services_.node.identity.membership, {followed.pattern()}));
  if (const Result<eventlog::Info> info = co_await services_.logs.info(cx, log_name)) {
    followed.id = info->id;
    if (start == 0) followed.start = info->first;
  } else if (info.error().code != Code::NOT_FOUND) {
    co_return std::unexpected(info.error());
  }
  co_return co_await add_subscription(cx, followed.pattern());
}

rt::Task<Result<>> Control::retry(rt::Cx& cx, uint64_t id) {
  for (;;) {
    ASPEN_CO_TRY(const Stored stored, overall(co_await storage_.find(cx)));
    const Result<Quarantined> row = co_await storage_.find_quarantined(cx, id);
    if (!row && row.error().code == Code::NOT_FOUND && maybe_applied_) co_return Result<>();
    ASPEN_CO_CHECK(overall(row));
    const Result<Stored> hosted = co_await locate_recent(cx);
    if (!hosted && hosted.error().code == Code::UNSUPPORTED && !row->to) {
      // Such a host can only take the data as a new message.
      auto send = services_.senders.submit(name_, row->input.data, false, {.life = stored.life});
      ASPEN_CO_CHECK(co_await send(cx));
      co_return co_await storage_.discard(cx, id);
    }
    ASPEN_CO_CHECK(hosted);
    const Result<Answer> answer = co_await ask(cx, hosted->record.host, Redo{id, time_for_host(cx)});
    // An earlier attempt has just taken it.
    if (!answer && answer.error().code == Code::NOT_FOUND && maybe_applied_ && !row->to) continue;
    ASPEN_CO_CHECK(answer);
    if (std::holds_alternative<Reply>(*answer)) co_return Result<>();
  }
}

rt::Task<Result<>> Control::add_subscription(rt::Cx& cx, std::string pattern) {
  ASPEN_CO_CHECK(co_await services_.mesh.enter(cx));  // the host needs this node's tags
  for (;;) {
    auto located = FollowedLog::parse(pattern) ? locate_recent(cx) : locate(cx);
    ASPEN_CO_TRY(const Stored stored, co_await std::move(located));
    ASPEN_CO_TRY(const Answer answer, co_await ask(cx, stored.record.host, Subscribe{pattern}));
    if (!std::holds_alternative<Reply>(answer)) continue;
    maybe_applied_ = true;
    co_return overall(co_await become_author(cx, [&](const Stored& current, const std::string& one) {
      return current.life == stored.life && subscription_name(one) == subscription_name(pattern);
    }));
  }
}

rt::Task<Result<>> Control::become_author(rt::Cx& cx,
                                          std::function<bool(const Stored&, const std::string&)> wanted) {
  const Bytes key = module::system_key(module::Area::daemon_record, name_);
  const Authority own = services_.authority();
  for (uint64_t written = 0; written == 0;) {
    ASPEN_CO_TRY(Stored stored, co_await storage_.find(cx));
    std::vector<std::string> patterns = stored.record.subscriptions;
    patterns.emplace_back();
    Edit edit;
    for (const std::string& pattern : patterns) {
      if (wanted(stored, pattern) && stored.authorities[pattern] != own)
        edit.put(authority_key(key, pattern), codec::encode(own));
    }
    if (edit.empty()) break;
    ASPEN_CO_TRY(written, co_await edit.expect(key, stored.revision).commit(cx, *services_.node.store));
  }
  co_return Result<>();
}

rt::Task<Result<Migrated>> Control::migrate(rt::Cx& cx, std::optional<NodeId> to, bool or_other) {
  or_other = or_other || !to;
  for (std::optional<Error> failure;; to.reset()) {
    Result<Migrated> moved = co_await migrate_once(cx, to);
    if (moved || !or_other) co_return moved;
    if (!chosen_ && failure) co_return std::unexpected(*failure);
    if (!chosen_ || !is_fault_of_target(moved.error()) || tried_.size() + 1 >= kHostsTriedMax)
      co_return moved;
    tried_.insert(*chosen_);
    if (!failure) failure = moved.error();
  }
}

rt::Task<Result<Migrated>> Control::migrate_once(rt::Cx& cx, std::optional<NodeId> to) {
  chosen_.reset();
  for (TimeNs give_up = kNever;;) {
    ASPEN_CO_TRY(const Stored stored, co_await module::run_step(cx, std::bind_front(&Control::locate, this)));
    NodeId target = stored.record.host;
    if (to != target) {
      const auto choose = [&](rt::Cx& task) {
        return services_.placer->choose(task, name_, stored.record, to, false, tried_);
      };
      ASPEN_CO_TRY(target, overall(co_await module::run_step(cx, choose)));
    }
    to = chosen_ = target;  // a retry must not move the daemon a second time
    const auto move = [&](rt::Cx& task) {
      return ask(task, stored.record.host, Migrate{target, time_for_host(task)});
    };
    ASPEN_CO_TRY(const Answer answer, co_await module::run_step(cx, move, kControlTimeMax));
    if (const auto* moved = std::get_if<Moved>(&answer))
      co_return Migrated{target, moved->epoch, moved->pause};
    give_up = std::min(give_up, cx.after(module::kStepTimeout));
    const auto* retry = std::get_if<Retry>(&answer);
    if (retry != nullptr && module::runs_while_progressing(cx) && cx.now() >= give_up) {
      co_return overall<Migrated>(std::unexpected(
          Error(Code::DEADLINE_EXCEEDED, Applied::NO,
                fmt::format("the deadline passed, waiting for {}: {}", label(name_), retry->reason))));
    }
  }
}

rt::Task<void> Control::pin(rt::Cx& cx, NodeId host) {
  const Result<> pinned =
      co_await module::run_step(cx, [&](rt::Cx& task) { return storage_.pin(task, host); });
  if (!pinned)
    log(LogLevel::warn, "{} is not pinned to its host: {:?}", label(name_), pinned.error().message);
}

// Needs no host: removing the owner fences the instance, and its host then destroys it.
rt::Task<Result<>> Control::stop(rt::Cx& cx) {
  ASPEN_CO_TRY(Stored stored, co_await storage_.read(cx));
  if (stored.life == 0) co_return fail(Code::NOT_FOUND, "{} does not exist", label(name_));
  for (const uint64_t life = stored.life; stored.life == life;) {
    const bool marked =
        std::exchange(stored.record.phase, Phase::stopping) == Phase::stopping && !stored.owner;
    stored.record.subscriptions.clear();  // the caller may lack the permission to write them
    stored.record.policy.relations.clear();
    auto step = marked ? storage_.erase(cx, stored.revision) : storage_.release(cx, stored);
    ASPEN_CO_CHECK(overall(ignore_fenced(co_await std::move(step))));
    maybe_applied_ = true;
    services_.senders.stall(name_);
    // A successor means that this one is gone.
    ASPEN_CO_TRY(stored, overall(co_await services_.storage(name_).read(cx)));
  }
  co_return Result<>();
}

rt::Task<Result<Stored>> Control::locate(rt::Cx& cx) {
  for (const TimeNs began = cx.now();;) {
    ASPEN_CO_TRY(Stored stored, overall(co_await storage_.find(cx)));
    if (stored.hosted()) co_return stored;
    ASPEN_CO_CHECK(overall(check_not_exited(name_, stored.record)));
    // Hosts have had the time to try it again.
    if (stored.record.failure && cx.now() - began >= kRestartDelayMin / 2 && phase_of(stored) == "diverged")
      co_return overall<Stored>(std::unexpected(*failure_of(stored.record)));
    const std::string conflict =
        (co_await services_.placer->version_conflict(cx, name_, stored.record)).value_or("");
    ASPEN_CO_CHECK(co_await back_off(cx, conflict.empty() ? why_unhosted(stored) : conflict));
  }
}

rt::Task<Result<Stored>> Control::locate_recent(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_TRY(Stored stored, co_await locate(cx));
    const NodeId host = stored.record.host;
    if (const Result<> connected = co_await services_.links.connect(cx, host); !connected) {
      ASPEN_CO_CHECK(co_await back_off(cx, connected.error().message));
      continue;
    }
    if (services_.links.takes(host, kKeptWorkVersion)) co_return stored;
    co_return fail(Code::UNSUPPORTED, "the host {} of {} runs an older release; upgrade it",
                   host.short_string(), label(name_));
  }
}

rt::Task<Result<Answer>> Control::ask(rt::Cx& cx, NodeId host, Command command) {
  ASPEN_CO_TRY(Answer answer,
               overall(co_await services_.links.ask(cx, host, name_, std::move(command), storage_.life())));
  if (const auto* retry = std::get_if<Retry>(&answer)) {
    maybe_applied_ = maybe_applied_ || retry->maybe_applied;
    ASPEN_CO_CHECK(co_await back_off(cx, retry->reason));
  }
  co_return answer;
}

rt::Task<Result<>> Control::back_off(rt::Cx& cx, std::string reason) {
  const Result<> slept = co_await cx.sleep(backoff_.next());
  if (slept) co_return slept;
  co_return std::unexpected(
      Error(slept.error().code, maybe_applied_ ? Applied::MAYBE : Applied::NO,
            fmt::format("{}, waiting for {}: {}", slept.error().message, label(name_), reason)));
}

}  // namespace aspen::daemon
