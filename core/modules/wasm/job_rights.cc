#include "core/modules/wasm/job_rights.h"

#include "core/base/codes.h"
#include "core/base/utf8.h"
#include "core/crypto/store_name.h"
#include "core/modules/plugin/plugins.h"

namespace aspen::wasm {
namespace {

constexpr size_t kSecretBytesMax = 64U << 10;

Result<> narrow_to_job(const Grant& ceiling, const jobs::Request& job, RunRequest& run) {
  // The guest's own grant is checked later, but it does not list the secrets.
  ASPEN_TRY(Grant deployed, parse_grant(run.terms));
  ASPEN_CHECK(narrow(std::move(deployed), ceiling, "the host"));
  Launch& launch = *run.launch;
  for (const std::string& path : job.paths) {
    if (std::ranges::count(launch.directories, path) + std::ranges::count(launch.directories, path + ":rw") >
        0)
      continue;
    return fail(Code::PERMISSION_DENIED,
                "the job asks for the path {}, which is not among its deployment's `directories`",
                quoted(path, module::kNameBytesMax));
  }
  for (const std::string& secret : job.secrets) {
    const std::string start = secret.substr(0, secret.find('=') + 1);
    std::erase_if(launch.env, [&start](const std::string& variable) { return variable.starts_with(start); });
  }
  run.terms.allow = job.allow;
  launch.directories = job.paths;
  return {};
}

Result<> narrow_to_inherited(const module::Rights& most, RunRequest& run) {
  ASPEN_TRY(const Grant asked, parse_grant(run.terms));
  ASPEN_TRY(const crypto::AllowList held, crypto::parse_allow(most.allow));
  run.terms.allow.clear();
  for (const auto& [entries, other] : {std::pair(&asked.allow, &held), std::pair(&held, &asked.allow)}) {
    for (const crypto::Allow& entry : *entries) {
      if (crypto::has_right(crypto::holder_of(*other), entry) && crypto::split_entry(entry).store.empty())
        run.terms.allow.push_back(crypto::format_allow(entry));
    }
  }
  ASPEN_TRY(const crypto::AllowList both, crypto::parse_allow(std::exchange(run.terms.allow, {})));
  std::ranges::transform(both, std::back_inserter(run.terms.allow), crypto::format_allow);
  if (!run.launch) return {};
  std::vector<std::string> directories;
  for (const std::string& given : run.launch->directories) {
    const std::string name = given.substr(0, given.size() - (given.ends_with(":rw") ? 3 : 0));
    if (std::ranges::count(most.paths, name + ":rw") > 0) {
      directories.push_back(given);
    } else if (std::ranges::count(most.paths, name) > 0) {
      directories.push_back(name);
    }
  }
  run.launch->directories = std::move(directories);
  return {};
}

}  // namespace

rt::Task<Result<std::vector<std::string>>> confine(rt::Cx& cx, Facilities& host, const jobs::Request& job,
                                                   RunRequest& run) {
  const Result<> narrowed =
      job.ceiling ? narrow_to_inherited(*job.ceiling, run) : narrow_to_job(host.ceiling, job, run);
  if (!narrowed) co_return fail(code::BAD_REQUEST, "{}", narrowed.error().message);
  std::vector<std::string> variables;
  for (const std::string& secret : job.secrets) {
    const size_t start = secret.find('=') + 1;
    const std::string path = secret.substr(start);
    const Result<plugin::Body> value =
        co_await host.modules.get<plugin::Plugins>().call(cx, "secrets.read", path, false, {.load = true});
    if (!value) {
      co_return fail(value.error().code == Code::PERMISSION_DENIED ? code::BAD_REQUEST : code::REMOTE_ERROR,
                     "the host cannot read the secret {}: {}", path, value.error().message);
    }
    if (value->data.size() > kSecretBytesMax || value->data.contains('\0')) {
      co_return fail(code::BAD_REQUEST, "the secret {} must be at most {} KiB, without NUL characters", path,
                     kSecretBytesMax >> 10U);
    }
    variables.push_back(secret.substr(0, start) + value->data);
  }
  co_return variables;
}

}  // namespace aspen::wasm
