#include "layers/offsite/backup.hpp"

#include "layers/offsite/archive.hpp"
#include "layers/offsite/outside.hpp"
#include "layers/offsite/packer.hpp"
#include "layers/offsite/progress.hpp"
#include "layers/offsite/prune.hpp"
#include "layers/offsite/report.hpp"

namespace offsite {
namespace {

constexpr aspen::Duration kTick = std::chrono::seconds(1);
constexpr aspen::Duration kRetryMax = std::chrono::minutes(5);
constexpr aspen::Duration kStatPatience = std::chrono::seconds(60);

string cell(const Json& object, const char* name) {
  const Json value = object.value(name, Json());
  return value.is_string() ? value.get<string>() : value.dump();
}

void warn_of_gaps(const Json& summary, const aspen::Strings& omitted_stores) {
  const Json omitted = summary.value("omitted", Json::array());
  for (const string& store : omitted_stores) {
    if (std::ranges::none_of(omitted, [&](const Json& one) { return cell(one, "name") == store; }))
      warn("there is no store '" + store + "' to leave out");
  }
  for (const Json& one : omitted)
    warn("the backup lacks " + cell(one, "kind") + ' ' + cell(one, "name") + ": " + cell(one, "reason"));
  if (const size_t count = summary.value("omitted_count", size_t{0}); count > omitted.size())
    warn("the backup lacks " + std::to_string(count - omitted.size()) + " more objects");
  if (!summary.value("consistent", true))
    warn(
        "the backup was made without a quorum or part by part: its parts may differ in age, and lack "
        "acknowledged writes");
}

void describe_in(Recipe& recipe, const Json& summary) {
  recipe.network_id = summary["network_id"];
  recipe.revision = summary["revision"];
  recipe.history = summary.value("history", "");
  recipe.parent_history = summary.value("parent_history", "");
  recipe.history_since = summary.value("history_since", uint64_t{0});
  recipe.omitted_count = summary.value("omitted_count", uint64_t{0});
  recipe.consistent = summary.value("consistent", true);
  recipe.stores.emplace();
  for (const Json& store : summary["stores"]) recipe.stores->push_back(store["name"]);
  recipe.finished_ms = layers::unix_ms();
}

// Empty if each object is there.
string outside_problem(const OutsideCheck& check) {
  if (check.lost() > 0)
    return "outside storage has lost " + std::to_string(check.lost()) +
           " of its blobs; bring their objects back, put them again or unpin them, and back up again";
  return check.obstacle().empty() ? "" : "its outside objects could not be checked; " + check.obstacle();
}

// A person sees a mistake in the command line at once, and it should leave no report behind.
bool is_watched() {
  return ::isatty(STDIN_FILENO) == 1 && ::isatty(STDERR_FILENO) == 1;
}

void report_mistake(const aspen::PluginCommand& command, const BackupPlan& plan, const string& mistake) try {
  Report(command.connect().store(""), plan.location, plan.period).failed(mistake);
} catch (const aspen::Error& error) {
  warn(mistake + "; health does not learn of that: " + error.what());
}

class Uploader {
 public:
  Uploader(const aspen::Node& node, const Access& access, const BackupPlan& plan)
      : node_(node), access_(access), plan_(plan), report_(node, access.location, plan.period) {}

  void run_once() try {
    stored_ = false;
    Repository repository(access_, true, interrupt_.stop_token());
    opened_ = true;
    Json summary = upload(repository);
    report_.succeeded();
    const string id = summary["id"];
    Pruned pruned;
    try {
      pruned = prune(repository, {plan_.policy, id});
      summary["pruned"] = pruned.backups;
    } catch (const aspen::Error& error) {
      // Without a policy it only tidies up, which credentials that cannot delete leave to another machine.
      if (!plan_.policy.keeps_all() || error.code != Code::kPermissionDenied) {
        print(summary);
        report_.update(repository);
        fail(error.code, string("the backup is complete, but pruning is not: ") + error.what());
      }
    }
    if (pruned.damaged.contains(id) && repository.has(kRecipes + id))
      fail(Code::kCorrupt, "backup " + id + " reuses a damaged pack; make a backup with --full");
    report_.update(repository);
    print(summary);
  } catch (const aspen::Error& error) {
    if (interrupt_.cancelled())
      fail(Code::kCancelled,
           "interrupted; earlier backups are unharmed, and the next one reuses what was sent");
    if (opened_ || !is_watched() || (plan_.repeats && !is_mistake(error))) report_.failed(error.what());
    throw;
  }

  void run_schedule(aspen::Duration period) {
    for (aspen::Duration retry = kTick; !interrupt_.cancelled();) {
      const Clock::time_point began = Clock::now();
      try {
        run_once();
        retry = kTick;
        interrupt_.wait_cancelled(period - (Clock::now() - began));
      } catch (const aspen::Error& error) {
        if (interrupt_.cancelled()) return;
        if (is_mistake(error)) throw;
        if (stored_) retry = period;  // each attempt would add a backup
        warn(error.what() + ("; trying again in " + std::to_string(retry / kTick) + " s"));
        interrupt_.wait_cancelled(retry);
        retry = std::min({2 * retry, period, kRetryMax});
      }
    }
  }

 private:
  // A wrong command line should end the command. Once it has worked, nobody may be watching.
  bool is_mistake(const aspen::Error& error) const {
    if (!opened_) return error.code != Code::kUnavailable;
    return !uploaded_ && (error.code == Code::kPermissionDenied || error.code == Code::kInvalidArgument);
  }

  Json upload(Repository& repository) {
    Claim claim(repository, plan_.full);
    Packer packer(repository, claim);
    aspen::BackupOptions options{.omit_stores = plan_.omitted_stores,
                                 .outside_links = report_.update(repository)};
    if (plan_.stale) options.consistency = aspen::Consistency::kStale;
    Archive archive(node_, options, interrupt_.stop_token());

    Progress progress;
    uint64_t read_bytes = 0;
    const auto attend = [&](const std::function<void()>& work) {
      for (std::future<void> done = std::async(std::launch::async, work);; archive.sip()) {
        progress.show("read " + mib_text(read_bytes) + ", sent " + mib_text(repository.sent_bytes()));
        if (done.wait_for(kTick) == std::future_status::ready) return done.get();
      }
    };
    for (string name, content; archive.next(name, content);) {
      read_bytes += content.size();
      attend([&] { packer.add(name, content); });
    }
    Json summary = archive.finish();
    OutsideCheck outside(node_, interrupt_.stop_token(), kStatPatience, [&] { claim.renew(); });
    if (options.outside_links) {
      list_moved_blobs(node_, interrupt_.stop_token(), [&](const MovedBlobs& blobs) {
        claim.renew();
        outside.add(blobs);
        if (!blobs.empty()) packer.add(blobs);
      });
    }
    Recipe recipe;
    attend([&] { recipe = packer.finish(); });

    describe_in(recipe, summary);
    recipe.outside_blobs = outside.blobs();
    recipe.confirmed = outside_problem(outside).empty();
    report_.stamp(recipe, began_ms(claim.id()));
    claim.commit(recipe);
    uploaded_ = stored_ = true;
    summary.update({{"id", claim.id()},
                    {"location", repository.place() + '/' + claim.id()},
                    {"sent_bytes", repository.sent_bytes()},
                    {"outside_blobs", outside.blobs()},
                    {"pruned", 0}});
    if (recipe.confirmed) return summary;
    warn_of_gaps(summary, plan_.omitted_stores);
    fail(Code::kNotFound,
         "backup " + claim.id() + " is stored and none was pruned, but " + outside_problem(outside));
  }

  void print(const Json& summary) const {
    warn_of_gaps(summary, plan_.omitted_stores);
    if (plan_.json) return layers::print_json(summary);
    for (const char* name : {"location", "network_id", "history", "revision", "blob_bytes", "log_bytes",
                             "total_keys", "total_bytes", "outside_blobs", "sent_bytes", "pruned"})
      std::printf("%-13s %s\n", name, layers::display(cell(summary, name)).c_str());
    if (plan_.repeats) std::puts("");
    std::fflush(stdout);
  }

  const aspen::Interrupt interrupt_;
  const aspen::Node node_;
  const Access& access_;
  const BackupPlan& plan_;
  Report report_;
  bool opened_ = false;
  bool uploaded_ = false;
  bool stored_ = false;  // the last attempt has added a backup
};

}  // namespace

void back_up(const aspen::PluginCommand& command, const std::function<Access()>& find,
             const BackupPlan& plan) {
  std::optional<Access> access;
  try {
    access.emplace(find());
  } catch (const std::runtime_error& error) {
    if (!is_watched()) report_mistake(command, plan, error.what());
    throw;
  }
  Uploader uploader(command.connect().store(""), *access, plan);
  plan.repeats ? uploader.run_schedule(*plan.period) : uploader.run_once();
}

}  // namespace offsite
