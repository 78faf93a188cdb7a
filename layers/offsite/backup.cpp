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

string cell(const Json& object, const char* name) {
  const Json value = object.value(name, Json());
  return value.is_string() ? value.get<string>() : value.dump();
}

void warn_of_gaps(const Json& summary) {
  const Json omitted = summary.value("omitted", Json::array());
  for (const Json& one : omitted)
    warn("the backup lacks " + cell(one, "kind") + ' ' + cell(one, "name") + ": " + cell(one, "reason"));
  if (const size_t count = summary.value("omitted_count", size_t{0}); count > omitted.size())
    warn("the backup lacks " + std::to_string(count - omitted.size()) + " more objects");
  if (!summary.value("consistent", true))
    warn(
        "the backup was made without a quorum or part by part: its parts may differ in age, and lack "
        "acknowledged writes");
}

class Uploader {
 public:
  Uploader(const aspen::Node& node, const Access& access, const BackupPlan& plan)
      : node_(node), access_(access), plan_(plan), report_(node, access.location, plan.period) {}

  void run_once() try {
    unconfirmed_ = false;
    Repository repository(access_, true, interrupt_.stop_token());
    opened_ = true;
    Json summary = upload(repository);
    report_.succeeded();
    try {
      summary["pruned"] = prune(repository, plan_.keep, summary["network_id"]).backups;
    } catch (const aspen::Error& error) {
      print(summary);
      report_.update(repository);
      fail(error.code, string("the backup is complete, but pruning is not: ") + error.what());
    }
    report_.update(repository);
    print(summary);
  } catch (const aspen::Error& error) {
    if (interrupt_.cancelled())
      fail(Code::kCancelled,
           "interrupted; earlier backups are unharmed, and the next one reuses what was sent");
    if (opened_ || (plan_.repeats() && !is_mistake(error))) report_.failed(error.what());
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
        if (unconfirmed_) retry = period;  // each attempt adds a backup, and prunes none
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
    Recipe recipe;
    attend([&] { recipe = packer.finish(); });

    const Outside outside =
        options.outside_links ? check_outside(node_, claim, interrupt_.stop_token()) : Outside();
    recipe.outside_blobs = outside.blobs;
    recipe.confirmed = outside.problem.empty();
    recipe.network_id = summary["network_id"];
    recipe.revision = summary["revision"];
    recipe.omitted_count = summary.value("omitted_count", uint64_t{0});
    recipe.consistent = summary.value("consistent", true);
    recipe.finished_ms = layers::unix_ms();
    recipe.period_ns = report_.period().count();
    claim.commit(recipe);
    uploaded_ = true;
    summary.update({{"id", claim.id()},
                    {"location", repository.place() + '/' + claim.id()},
                    {"sent_bytes", repository.sent_bytes()},
                    {"outside_blobs", outside.blobs},
                    {"pruned", 0}});
    if (recipe.confirmed) return summary;
    unconfirmed_ = true;
    warn_of_gaps(summary);
    fail(Code::kNotFound, "backup " + claim.id() + " is stored and none was pruned, but " + outside.problem);
  }

  void print(const Json& summary) const {
    warn_of_gaps(summary);
    if (plan_.json) return layers::print_json(summary);
    for (const char* name : {"location", "network_id", "revision", "blob_bytes", "log_bytes", "total_keys",
                             "total_bytes", "outside_blobs", "sent_bytes", "pruned"})
      std::printf("%-13s %s\n", name, layers::display(cell(summary, name)).c_str());
    if (plan_.repeats()) std::puts("");
    std::fflush(stdout);
  }

  const aspen::Interrupt interrupt_;
  const aspen::Node node_;
  const Access& access_;
  const BackupPlan& plan_;
  Report report_;
  bool opened_ = false;
  bool uploaded_ = false;
  bool unconfirmed_ = false;  // the last attempt has stored such a backup
};

}  // namespace

void back_up(const aspen::PluginCommand& command, const Access& access, const BackupPlan& plan) {
  Uploader uploader(command.connect().store(""), access, plan);
  plan.repeats() ? uploader.run_schedule(*plan.period) : uploader.run_once();
}

}  // namespace offsite
