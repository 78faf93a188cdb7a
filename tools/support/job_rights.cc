#include "tools/support/job_rights.h"

#include <fcntl.h>

#include <condition_variable>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "tools/support/bytes_text.h"
#include "tools/support/sandbox_system.h"

namespace aspen::tools {
namespace {

using JobPath = std::filesystem::path;

// In memory, and every sandbox has its own in that place.
constexpr const char* kJobTicketsDirectory = "/dev/shm";
constexpr const char* kJobTicketInside = "/run/aspen";
constexpr size_t kJobSecretBytesMax = 64U << 10;
constexpr std::chrono::seconds kJobTicketPeriod(60), kJobTicketRetryPeriod(2);

bool path_contains(const JobPath& outer, const JobPath& inner) {
  return std::ranges::mismatch(outer, inner).in1 == outer.end();
}

JobPath real_path(const JobPath& path) {
  std::error_code ignored;
  return std::filesystem::weakly_canonical(path, ignored);
}

// The ticket's file that `real` holds, or empty.
std::string ticket_file_in(const JobPath& real, const Confinement& confinement) {
  for (const std::string& file : confinement.ticket_files) {
    if (path_contains(real, real_path(file))) return file;
  }
  return {};
}

std::shared_ptr<Descriptor> open_place(const std::string& path) {
  return std::make_shared<Descriptor>(open(path.c_str(), O_PATH | O_CLOEXEC));
}

// PATH or PATH:rw.
JobPath place_of(std::string_view right) {
  return (JobPath(right.substr(0, right.size() - (right.ends_with(":rw") ? 3 : 0))) / "")
      .lexically_normal()
      .parent_path();
}

// The innermost of the worker's paths decides, as it does for a job without rights.
Result<OpenPath> open_job_path(std::string_view asked, const SandboxPermissions& worker,
                               const Confinement& confinement) {
  const auto refuse = [asked](const std::string& why) {
    return fail(ASPEN_BAD_REQUEST, "the job asks for the path {}, which {}", display(asked, 255), why);
  };
  const bool writes = asked.ends_with(":rw");
  const JobPath path = place_of(asked);
  std::string granted;
  for (const auto* paths : {&worker.readable, &worker.writable}) {
    for (const std::string& one : *paths) {
      if (path_contains(one, path) && one.size() > granted.size()) granted = one;
    }
  }
  if (granted.empty() || (writes && std::ranges::count(worker.writable, granted) == 0))
    return refuse(writes ? "its worker's --write does not allow" : "its worker's --read does not allow");
  OpenPath found{open_place(path), path, writes};
  if (found.opened->get() < 0) return refuse(fmt::format("cannot be opened: {}", std::strerror(errno)));
  std::error_code ignored;
  const JobPath real =
      std::filesystem::read_symlink(fmt::format("/proc/self/fd/{}", found.opened->get()), ignored);
  if (real.empty() ||
      real / "" != (real_path(granted) / path.lexically_relative(granted) / "").lexically_normal())
    return refuse("leads through a symbolic link; ask for its target");
  if (path_contains(real, "/proc") || path_contains("/proc", real) ||
      !ticket_file_in(real, confinement).empty())
    return refuse("would show it the worker's ticket");
  return found;
}

// What lies both in the inherited paths and in the worker's.
std::vector<std::string> granted_part(const std::vector<std::string>& inherited,
                                      const SandboxPermissions& worker, const Confinement& confinement) {
  std::vector<std::string> candidates;
  for (const std::string& right : inherited) {
    std::vector<std::string> places{place_of(right)};
    const auto is_inside = [&right](const std::string& one) { return path_contains(place_of(right), one); };
    for (const auto* paths : {&worker.readable, &worker.writable})
      std::ranges::copy_if(*paths, std::back_inserter(places), is_inside);
    for (const std::string& place : places) {
      candidates.push_back(place);
      if (right.ends_with(":rw")) candidates.push_back(place + ":rw");
    }
  }
  std::erase_if(candidates, [&](const std::string& one) { return !open_job_path(one, worker, confinement); });
  return candidates;
}

Result<> narrow_paths(const std::vector<std::string>& asked, SandboxPermissions& permissions,
                      const Confinement& confinement) {
  std::map<std::string, OpenPath> opened;
  for (const std::string& text : asked) {
    TOOLS_TRY(OpenPath path, open_job_path(text, permissions, confinement));
    if (path.writable || !opened.contains(path.inside)) opened[path.inside] = path;
  }
  // What the worker keeps read-only inside a writable path stays so.
  std::erase_if(permissions.readable, [&](const std::string& kept) {
    return std::ranges::count(permissions.writable, kept) > 0 ||
           std::ranges::none_of(opened, [&kept](const auto& one) {
             return one.second.writable && path_contains(one.first, kept);
           });
  });
  permissions.writable.clear();
  for (auto& [inside, path] : opened) permissions.opened.push_back(std::move(path));
  return {};
}

bool may_hold_ticket(const std::string& variable) {
  return variable.starts_with("ASPEN_TICKET=") || variable.starts_with("ASPEN_SECRET=") ||
         variable.starts_with("ASPEN_STORE=") || variable.contains("aspen1");
}

// For an operation that has no queue.
Result<Op> await_for_job(int32_t status, aspen_op_t* started, const std::string& purpose) {
  Op op(started);
  if (status == ASPEN_OK) aspen_op_wait(op.get(), -1);
  if (status == ASPEN_OK) status = aspen_op_status(op.get());
  if (status == ASPEN_OK) return op;
  const bool is_final = status == ASPEN_PERMISSION_DENIED || status == ASPEN_INVALID_ARGUMENT;
  return fail(is_final ? ASPEN_BAD_REQUEST : ASPEN_UNAVAILABLE, "the worker cannot {}: {}", purpose,
              op != nullptr ? aspen_op_message(op.get()) : "the call was refused");
}

}  // namespace

Confinement make_confinement(const Common& common, const std::vector<std::string>& environment) {
  const char* variable = std::getenv("ASPEN_TICKET");
  std::vector<std::string> tickets{common.ticket, variable != nullptr ? variable : ""};
  for (const std::string& given : environment) {
    if (may_hold_ticket(given)) tickets.push_back(given.substr(given.find('=') + 1));
  }
  Confinement made{common.store, {}};
  for (const std::string& ticket : tickets) {
    if (ticket.size() > 1 && ticket.starts_with('@'))
      made.ticket_files.push_back(std::filesystem::absolute(ticket.substr(1)));
  }
  return made;
}

Result<> check_tickets_hidden(const SandboxPermissions& permissions) {
  for (const auto* paths : {&permissions.readable, &permissions.writable}) {
    for (const std::string& path : *paths) {
      if (!path_contains(real_path(path), real_path(kJobTicketsDirectory))) continue;
      return fail(kUsage, "with --allow, the jobs' tickets are in {}; grant narrower paths than {}",
                  kJobTicketsDirectory, display(path, 0));
    }
  }
  return {};
}

// A running attempt changes its directory with each renewal.
void remove_stale_tickets() {
  std::error_code error, ignored;
  const auto before = std::filesystem::file_time_type::clock::now() - std::chrono::hours(1);
  for (std::filesystem::directory_iterator at(kJobTicketsDirectory, error); !error && at != end(at);
       at.increment(error)) {
    if (!at->path().filename().string().starts_with("aspen-job-") || at->is_symlink(ignored) ||
        at->last_write_time(ignored) > before)
      continue;
    std::filesystem::remove(at->path() / "ticket", ignored);
    std::filesystem::remove(at->path(), ignored);
  }
}

Result<> check_can_confine(const Confinement& confinement, SandboxPermissions permissions) {
  for (const std::string& path : system_paths(permissions.network)) {
    if (const std::string file = ticket_file_in(real_path(path), confinement); !file.empty())
      return fail(ASPEN_UNSUPPORTED, "every sandbox can read the ticket in {}; move that file",
                  display(file, 0));
  }
  permissions.readable = permissions.writable = {};
  permissions.opened.push_back({open_place("/usr"), kJobTicketInside});
  const Result<std::string> probe = run_sandboxed(permissions, {{"/bin/sh", "-c", ":"}, {}, {}, -1, {}});
  if (probe) return {};
  return fail(ASPEN_UNSUPPORTED, "it needs a bubblewrap with --bind-fd, such as 0.10: {}",
              probe.error().message);
}

JobRights::JobRights(const Confinement& confinement, const aspen_jobs_request_t& request)
    : confinement_(confinement),
      token_(request.token),
      has_permissions_(request.allow_count > 0),
      inherits_(request.inherited != 0),
      secrets_(texts(request.secrets, request.secrets_count)),
      paths_(texts(request.paths, request.paths_count)) {}

JobRights::~JobRights() {
  renewer_ = {};
  std::error_code ignored;
  if (!directory_.empty()) std::filesystem::remove_all(directory_, ignored);
}

Result<> JobRights::apply(SandboxPermissions& permissions, SandboxCommand& command) {
  TOOLS_CHECK(narrow_paths(inherits_ ? granted_part(paths_, permissions, confinement_) : paths_, permissions,
                           confinement_));
  std::erase_if(command.environment, may_hold_ticket);
  for (const std::string& secret : secrets_) TOOLS_CHECK(add_secret(secret, command));
  return has_permissions_ ? add_ticket(permissions, command) : Result<>();
}

Result<> JobRights::add_secret(const std::string& secret, SandboxCommand& command) const {
  const std::string start = secret.substr(0, secret.find('=') + 1), path = secret.substr(start.size());
  if (std::ranges::any_of(command.environment,
                          [&start](const std::string& one) { return one.starts_with(start); }))
    return fail(ASPEN_BAD_REQUEST,
                "the job asks for the secret {}, but its worker sets that variable; use another", secret);
  aspen_plugin_call_options_t options;
  aspen_plugin_call_options_init(&options, sizeof options);
  options.load = 1;
  aspen_op_t* started = nullptr;
  const int32_t status = aspen_plugin_call(confinement_.node, "secrets.read", path.data(), path.size(), 0,
                                           &options, nullptr, 0, &started);
  TOOLS_TRY(const Op op, await_for_job(status, started, "read the secret " + path));
  const std::string_view value = data_of(*aspen_op_plugin_body(op.get()));
  if (value.size() > kJobSecretBytesMax || value.contains('\0')) {
    return fail(ASPEN_BAD_REQUEST, "the secret {} must be at most {} KiB, without NUL characters", path,
                kJobSecretBytesMax >> 10U);
  }
  command.secrets.push_back(start + std::string(value));
  return {};
}

Result<> JobRights::add_ticket(SandboxPermissions& permissions, SandboxCommand& command) {
  if (!permissions.network) {
    return fail(ASPEN_BAD_REQUEST,
                "the job asks for permissions, but cannot reach the cluster; its worker needs --network");
  }
  std::string name = fmt::format("{}/aspen-job-XXXXXX", kJobTicketsDirectory);
  if (mkdtemp(name.data()) == nullptr)
    return fail(ASPEN_IO, "cannot make a directory in {}: {}", kJobTicketsDirectory, std::strerror(errno));
  directory_ = name;
  TOOLS_CHECK(write_ticket());
  std::erase_if(permissions.opened, [](const OpenPath& path) { return path.inside == kJobTicketInside; });
  permissions.opened.push_back({open_place(directory_), kJobTicketInside});
  command.environment.push_back(fmt::format("ASPEN_TICKET=@{}/ticket", kJobTicketInside));
  if (!confinement_.store.empty()) command.environment.push_back("ASPEN_STORE=" + confinement_.store);
  renewer_ = std::jthread([this](const std::stop_token& stop) { renew_ticket(stop); });
  return {};
}

// The job's nodes read the file while they run, so it is replaced in one step.
Result<> JobRights::write_ticket() const {
  aspen_op_t* started = nullptr;
  const int32_t status = aspen_jobs_worker_ticket(confinement_.worker, token_, nullptr, nullptr, 0, &started);
  TOOLS_TRY(const Op op, await_for_job(status, started, "make a ticket for the job"));
  const std::string next = directory_ + "/next";
  std::ofstream file(next);
  file << aspen_op_jobs_ticket(op.get())->text << '\n';
  file.close();
  if (file && std::rename(next.c_str(), (directory_ + "/ticket").c_str()) == 0) return {};
  return fail(ASPEN_IO, "cannot write the job's ticket to {}: {}", directory_, std::strerror(errno));
}

void JobRights::renew_ticket(const std::stop_token& stop) const {
  std::mutex mutex;
  std::unique_lock lock(mutex);
  std::condition_variable_any stopped;
  std::chrono::seconds pause = kJobTicketPeriod;
  while (!stopped.wait_for(lock, stop, pause, [&stop] { return stop.stop_requested(); }))
    pause = write_ticket() ? kJobTicketPeriod : kJobTicketRetryPeriod;
}

}  // namespace aspen::tools
