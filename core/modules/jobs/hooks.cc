#include "core/modules/jobs/hooks.h"

#include "core/base/log.h"
#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/module/usage.h"
#include "core/modules/jobs/limits.h"

namespace aspen::jobs {
namespace {

// An idle hook's cursor follows at this distance, so that compaction does not overtake it.
constexpr uint64_t kCursorLagMax = 1000;
constexpr size_t kEventBytesMax = 32U << 10;  // as JSON
constexpr size_t kRightsJobBytes = 2048;      // stands for the further rows of a job with rights

// "key" for text, and "key_hex" for other bytes.
std::string key_member(BytesView key) {
  const bool text = is_utf8(key);
  std::string member = text ? R"("key":")" : R"("key_hex":")";
  for (const char character : key) {
    const auto byte = static_cast<uint8_t>(character);
    if (!text) {
      member += fmt::format("{:02x}", byte);
    } else if (byte < ' ' || byte == '"' || byte == '\\') {
      member += fmt::format("\\u{:04x}", byte);
    } else {
      member += character;
    }
  }
  return member + '"';
}

std::string ids_missing_from(const std::set<NodeId>& other, const std::set<NodeId>& ids) {
  std::string list;
  for (const NodeId& id : ids) {
    if (!other.contains(id)) list += fmt::format(R"({}"{}")", list.empty() ? "" : ",", id.to_string());
  }
  return "[" + list + "]";
}

// One hook on the leader. Any error ends its task, and the next one starts from the stored row.
class Hook {
 public:
  Hook(module::SystemStore& store, HookHost& host, uint64_t& submitted, Bytes key, uint64_t version,
       HookRow row)
      : store_(store),
        host_(host),
        submitted_(submitted),
        key_(std::move(key)),
        version_(version),
        row_(std::move(row)) {}

  uint64_t version() const { return version_; }
  bool writing() const { return writing_; }

  rt::Task<Result<>> run(rt::Cx& cx) {
    if (row_.members) co_return co_await report_members(cx);
    const Result<> ended = co_await report_keys(cx);
    if (ended || ended.error().code != Code::COMPACTED) co_return ended;
    payloads_ = {fmt::format(R"({{"event":"overflow","revision":{}}})", ended.error().revision)};
    row_.revision = ended.error().revision + 1;
    row_.done = 0;
    co_return co_await commit(cx);
  }

 private:
  rt::Task<Result<>> report_members(rt::Cx& cx) {
    const std::set<NodeId> members = host_.members();
    if (members == row_.known_members) co_return Result<>();
    if (!row_.known_members.empty()) {
      payloads_ = {fmt::format(R"({{"event":"members","added":{},"removed":{},"members":{}}})",
                               ids_missing_from(row_.known_members, members),
                               ids_missing_from(members, row_.known_members), ids_missing_from({}, members))};
    }
    row_.known_members = members;
    co_return co_await commit(cx);
  }

  rt::Task<Result<>> report_keys(rt::Cx& cx) {
    ASPEN_CO_TRY(HookHost::Changes next, co_await host_.watch(cx, row_.prefix, row_.revision));
    for (uint64_t stored = row_.revision;;) {
      ASPEN_CO_TRY(const std::vector<kv::ChangeSet> revisions, co_await next(cx));
      for (const kv::ChangeSet& changes : revisions) {
        if (changes.revision < row_.revision) continue;
        if (std::exchange(row_.revision, changes.revision) != changes.revision) row_.done = 0;
        while (row_.done < changes.events.size()) {
          const kv::Event& event = changes.events[row_.done++];
          bytes_ += payloads_
                        .emplace_back(fmt::format(R"({{"event":"{}",{},"revision":{}}})",
                                                  event.kind == kv::Event::Kind::put ? "put" : "delete",
                                                  key_member(event.key), changes.revision))
                        .size();
          if (row_.rights) bytes_ += kRightsJobBytes + row_.rights->bytes();
          if (payloads_.size() == board::kBatchJobsMax || bytes_ + kEventBytesMax > board::kPayloadBytesMax)
            ASPEN_CO_CHECK(co_await commit(cx));
        }
        ++row_.revision;
        row_.done = 0;
      }
      if (payloads_.empty() && row_.revision < stored + kCursorLagMax) continue;
      ASPEN_CO_CHECK(co_await commit(cx));
      stored = row_.revision;
    }
  }

  rt::Task<Result<module::Author>> read_author(rt::Cx& cx) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await store_.get(cx, {module::author_key(key_)}));
    if (!got.record) co_return module::Author();
    ASPEN_CO_TRY(const module::Author author, codec::decode<module::AuthorRow>(got.record->value, "author"));
    co_return author;
  }

  rt::Task<Result<>> commit(rt::Cx& cx) {
    ASPEN_CO_TRY(const bool stopped, host_.is_stopped(key_));
    if (stopped) co_return fail(Code::UNAVAILABLE, "the hook's author is revoked");
    const size_t count = payloads_.size();
    // The second compare marks it as progress (AreaRule::authored).
    kv::Transaction transaction{{kv::mod_revision_is(key_, version_), kv::key_present(key_)},
                                {{.key = key_, .value = codec::encode(row_)}}};
    if (count > 0) {
      board::Submit submit{std::exchange(payloads_, {}), true, row_.policy};
      if (row_.rights && !ASPEN_MUTANT("job-hook-drops-rights")) {
        submit.set_rights(*row_.rights);
        ASPEN_CO_TRY(submit.submitter.emplace(), co_await read_author(cx));
      }
      board::Batch batch{{std::move(submit)}, true};
      transaction.then.push_back(coord::to_op(board::make_step(kind_in(key_), std::move(batch))));
      if (ASPEN_MUTANT("job-hook-keeps-cursor")) transaction.then.erase(transaction.then.begin());
    }
    bytes_ = 0;
    writing_ = true;
    Result<kv::WriteReply> written = co_await store_.write(cx, std::move(transaction));
    writing_ = false;
    ASPEN_CO_TRY(const kv::WriteReply reply, std::move(written));
    if (!reply.succeeded) co_return fail(Code::UNAVAILABLE, "the hook has changed");
    version_ = reply.revision;
    submitted_ += count;
    co_return Result<>();
  }

  module::SystemStore& store_;
  HookHost& host_;
  uint64_t& submitted_;
  const Bytes key_;
  uint64_t version_;
  HookRow row_;
  std::vector<Bytes> payloads_;
  size_t bytes_ = 0;
  bool writing_ = false;
};

class HookRunner final : public module::Module {
 public:
  HookRunner(const module::Context& context, std::unique_ptr<HookHost> host)
      : context_(context), host_(std::move(host)) {}

  module::Counters status() const override {
    module::Counters counters{
        {"active", running_.size()}, {"submitted_total", submitted_}, {"errors_total", errors_}};
    module::note_use(counters, "hooks", running_.size(), kHooksMax);
    return counters;
  }
  rt::Task<Result<>> start(rt::Cx& /*cx*/) override {
    task_ = context_.background.spawn("job hooks", [this](rt::Cx& cx) { return run(cx); });
    co_return Result<>();
  }
  rt::Task<Result<>> stop(rt::Cx& cx) override {
    task_.cancel({rt::CancelKind::shutdown, "the node is closing"});
    std::ignore = co_await task_.wait(cx);
    co_return Result<>();
  }

 private:
  struct Running {
    std::shared_ptr<Hook> hook;
    rt::Join<> task;
  };

  rt::Task<Result<>> run(rt::Cx& cx) {
    while (co_await cx.sleep_until(next_multiple(cx.now(), kHookPeriod))) {
      if (host_->leads()) std::ignore = co_await lead(cx);
    }
    co_return cx.checkpoint();
  }

  // Each period also restarts the hooks that failed, and compares the members.
  rt::Task<Result<>> lead(rt::Cx& cx) {
    module::Mirror hooks(*context_.store, all_hooks(), {.local = true});
    ASPEN_CO_CHECK(co_await hooks.refresh(cx, /*local=*/true));
    rt::Region region(cx);
    region.spawn("job hook rows", [&hooks](rt::Cx& task) { return hooks.run(task); });
    region.spawn("revoked jobs", [this](rt::Cx& task) { return host_->enforce_revocations(task); });
    do {
      reconcile(region, hooks.rows());
    } while (co_await cx.sleep_until(next_multiple(cx.now(), kHookPeriod)) && host_->leads());
    running_.clear();
    region.cancel({rt::CancelKind::user, "the leader has changed"});
    co_await region.close();
    co_return Result<>();
  }

  void reconcile(rt::Region& region, const std::map<Bytes, kv::Record>& rows) {
    std::map<Bytes, Running> before = std::exchange(running_, {});
    for (const auto& [key, stored] : rows) {
      const auto known = before.find(key);
      if (known != before.end() && !known->second.task.done() &&
          (known->second.hook->writing() || known->second.hook->version() >= stored.mod_revision)) {
        running_.insert(before.extract(known));
      } else if (Result<HookRow> row = codec::decode<HookRow>(stored.value, "hook");
                 row && !host_->is_stopped(key).value_or(true)) {
        auto hook = std::make_shared<Hook>(*context_.store, *host_, submitted_, key, stored.mod_revision,
                                           *std::move(row));
        auto task =
            region.spawn("job hook", [this, hook, kind = kind_in(key)](rt::Cx& cx) -> rt::Task<Result<>> {
              const Result<> ended = co_await hook->run(cx);
              if (!ended && !cx.cancelled() && !ended.error().retryable() &&
                  errors_++ % kErrorsPerWarning == 0)
                log(LogLevel::warn, "a hook of job kind {} will try again: {}", kind,
                    ended.error().to_string());
              if (!ended && ended.error().code == Code::QUOTA_EXCEEDED)
                co_return co_await cx.sleep(kQuotaPauseMax);
              co_return Result<>();
            });
        running_[key] = {std::move(hook), std::move(task)};
      }
    }
    for (auto& [key, old] : before) old.task.cancel({rt::CancelKind::user, "the hook has changed"});
  }

  static constexpr uint64_t kErrorsPerWarning = 100;

  const module::Context context_;
  const std::unique_ptr<HookHost> host_;
  rt::Join<> task_;
  std::map<Bytes, Running> running_;
  uint64_t submitted_ = 0;
  uint64_t errors_ = 0;
};

}  // namespace

Bytes hook_key(std::string_view kind, std::string_view name) {
  return (module::system_key(module::Area::job_hook, kind) + '\0').append(name);
}

module::Span all_hooks() {
  return module::Span::prefix(module::Area::job_hook, {});
}

std::string kind_in(BytesView key) {
  return std::string(key.substr(1, key.find('\0') - 1));
}

std::string name_in(BytesView key) {
  return std::string(key.substr(key.find('\0') + 1));
}

std::unique_ptr<module::Module> make_hook_runner(const module::Context& context,
                                                 std::unique_ptr<HookHost> host) {
  return std::make_unique<HookRunner>(context, std::move(host));
}

}  // namespace aspen::jobs
