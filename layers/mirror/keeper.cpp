// One mirror on one runner: its lock, its connection to the source, its retries and its status.
#include <filesystem>
#include <fstream>

#include "layers/mirror/log_swap.hpp"
#include "layers/mirror/pull.hpp"
#include "layers/mirror/report.hpp"
#include "layers/mirror/runner.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr Duration kLockTime = 5s;
constexpr Duration kStatusPeriod = 1500ms;
constexpr Duration kRetryPauseMax = 2s, kHaltPauseMax = 1min;

// The source's members as last known. They are kept in the store, so that any runner finds the source after
// all members in the ticket were replaced.
class PeersFile {
 public:
  explicit PeersFile(string saved_bytes) : saved(std::move(saved_bytes)) {
    folder_ = std::filesystem::temp_directory_path() / "aspen-mirror-XXXXXX";
    if (mkdtemp(folder_.data()) == nullptr)
      throw Error(Code::kIo, "cannot make " + ticked(folder_) + "; set TMPDIR");
    if (!saved.empty()) std::ofstream(path(), std::ios::binary) << saved;
  }
  PeersFile(const PeersFile&) = delete;
  ~PeersFile() {
    std::error_code ignored;
    std::filesystem::remove_all(folder_, ignored);
  }

  string path() const { return folder_ + "/peers"; }
  string read() const {
    std::ifstream file(path(), std::ios::binary);
    return {std::istreambuf_iterator<char>(file), {}};
  }

  string saved;

 private:
  string folder_;
};

class Keeper {
 public:
  Keeper(const Catalog& catalog, const Definition& definition, const aspen::Held& held,
         const Announce& announce)
      : stop_(catalog.stop),
        held_(held),
        announce_(announce),
        term_{
            catalog.until(stop_.token()),
            definition,
            {.fence_name = catalog.prefix + definition.name, .fence_token = catalog.wait(held.info()).token},
            Progress(catalog.status(definition.name))},
        peers_(secret("peers")) {}

  void run() {
    term_.progress.update([&](Status& status) { status.runner = term_.catalog.node.id(); });
    set_state("connecting", "");
    const std::jthread reporter([this](const std::stop_token& ended) { report(ended); });
    for (Duration pause = 100ms;;) {
      const Clock::time_point began = Clock::now();
      Duration pause_max = kRetryPauseMax;
      try {
        attempt();
      } catch (const Halt& halt) {
        set_state("stopped", halt.what());
        pause = std::max(pause, kRetryPauseMax), pause_max = kHaltPauseMax;
      } catch (const std::exception& error) {
        if (term_.catalog.stop.stop_requested()) return;
        if (Clock::now() - began > 10s) pause = 100ms;
        set_state("retrying", error.what());
      }
      if (!rest(std::min(pause, pause_max), term_.catalog.stop)) return;
      pause = std::min(2 * pause, pause_max);
    }
  }

 private:
  string secret(const string& row) const {
    const auto entry = term_.catalog.get(term_.catalog.secret_key(term_.definition.name, row));
    return entry ? entry->value : "";
  }

  void set_state(const char* state, const string& cause) {
    term_.progress.update([&](Status& status) {
      status.state = state;
      status.cause = layers::display(layers::safe_message(cause), 1000);
    });
  }

  aspen::Node connect() {
    const Definition& definition = term_.definition;
    const string advice = "; pass a new one to `aspen mirror resume " + definition.name + " --from`";
    const string ticket = secret("ticket");
    if (ticket.empty()) throw Halt("the source's ticket is missing" + advice);
    try {
      const Json facts = Json::parse(term_.catalog.wait(aspen::ticket_inspect(ticket)));
      term_.progress.update([&](Status& status) { status.ticket_expires_ms = expiry_of_ticket_ms(facts); });
      const string store = store_of_ticket(facts);
      const aspen::Node node = term_.catalog.wait(
          aspen::connect(ticket, {.open_timeout = definition.dht_bootstrap.empty() ? 5s : 60s,
                                  .dht_bootstrap = definition.dht_bootstrap,
                                  .peers_file = peers_.path()}));
      return store.empty() ? node : node.store(store);
    } catch (const Error& error) {
      const string detail = string(" (") + error.what() + ")";
      if (error.code == Code::kPermissionDenied)
        throw Halt("the source has revoked the ticket" + advice + detail);
      if (error.code == Code::kGrantExpired) throw Halt("the source's ticket has expired" + advice + detail);
      // The node keeps dialing until its deadline, and then names the last refusal.
      if (error.code == Code::kNotAMember || detail.find("WRONG_PEER") != detail.npos) {
        throw Halt(
            "another cluster is at the source's address: the source was recreated or restored, which voids "
            "its tickets" +
            advice + detail);
      }
      throw Error(error.code, string("cannot reach the source: ") + error.what());
    }
  }

  void attempt() {
    const Subject subject = term_.definition.subject(term_.definition.into);
    term_.catalog.check(subject);
    term_.catalog.require(term_.catalog.to_write(subject));
    finish_swap(term_);
    const aspen::Node remote = connect();
    const auto follow = subject.kind == "log"       ? pull_log
                        : subject.kind == "docs"    ? pull_docs
                        : subject.kind == "channel" ? pull_channel
                        : subject.kind == "service" ? pull_service
                                                    : pull_set;
    for (Clock::time_point reset_at;; reset_at = Clock::now()) {
      try {
        Pull pull(term_, remote, reset_at != Clock::time_point());
        follow(pull);
      } catch (const Reset&) {
        rest(reset_at + 1s - Clock::now(), term_.catalog.stop);
      }
    }
  }

  void report(const std::stop_token& ended) {
    const aspen::Op<aspen::HeldState> lost = held_.wait_lost({aspen::kForever});
    Status last;
    do {
      if (lost.done()) return stop_.request();
      Status now = term_.progress.get();
      now.written_ms = layers::unix_ms();
      const bool changed = now.state != last.state || now.cause != last.cause;
      if (changed) announce_({{"mirror", term_.definition.name}, {"state", now.state}, {"cause", now.cause}});
      if (!changed && now.synced_ms == last.synced_ms &&
          std::abs(now.written_ms - last.written_ms) < kStatusPeriod / 1ms)
        continue;
      last = now;
      write(now);
    } while (rest(200ms, ended));
  }

  void write(const Status& status) {
    const string peers = peers_.read();
    aspen::Batch batch = term_.batch();
    batch.put(term_.catalog.status_key(term_.definition.name), layers::json_text(status));
    if (peers != peers_.saved) batch.put(term_.catalog.secret_key(term_.definition.name, "peers"), peers);
    try {
      term_.commit(batch);
      peers_.saved = peers;
      tell_health(status);
    } catch (const Error& error) {
      if (error.code == Code::kFenced) stop_.request();  // otherwise the next one may succeed
    }
  }

  // An expired ticket stops the mirror, which the method `health` reports.
  void tell_health(const Status& status) {
    const int64_t expires_ms = status.ticket_expires_ms > status.written_ms ? status.ticket_expires_ms : 0;
    if (status.ticket_expires_ms == 0 || expires_ms == told_ms_ || Clock::now() < tell_at_) return;
    const Catalog catalog = term_.catalog.until({});
    const string& name = term_.definition.name;
    if (announce_expiry(catalog, name, expires_ms)) {
      told_ms_ = expires_ms;
    } else {
      tell_at_ = Clock::now() + 1min;
    }
    // A report has no fence, and must not outlast its mirror or its ticket.
    const std::optional<aspen::Entry> row = catalog.get(catalog.definition_key(name));
    if (!row || row->mod_revision != term_.definition.revision) announce_expiry(catalog, name, 0);
  }

  ChildStop stop_;
  const aspen::Held& held_;
  const Announce& announce_;
  Term term_;
  PeersFile peers_;
  int64_t told_ms_ = -1;
  Clock::time_point tell_at_;
};

}  // namespace

void keep_mirror(const Catalog& catalog, const Definition& definition, const Announce& announce) {
  string last_cause;
  do {
    try {
      const aspen::Held held = catalog.wait(catalog.node.lock_acquire(
          {catalog.prefix + definition.name}, {.timeout = aspen::kForever, .ttl = kLockTime}));
      Keeper(catalog, definition, held, announce).run();
      static_cast<void>(held.release({1s}).result());
    } catch (const std::exception& error) {
      if (!catalog.stop.stop_requested() && std::exchange(last_cause, error.what()) != error.what())
        announce({{"mirror", definition.name}, {"state", "waiting"}, {"cause", last_cause}});
    }
  } while (rest(1s, catalog.stop));
}

}  // namespace mirror
