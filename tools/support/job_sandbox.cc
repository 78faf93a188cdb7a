#include "tools/support/job_sandbox.h"

#include "tools/support/bytes_text.h"
#include "tools/support/quantity.h"

namespace aspen::tools {
namespace {

constexpr uint64_t kSandboxMemoryMin = 16U << 20;
constexpr uint64_t kSandboxProcessesDefault = 4096, kSandboxProcessesMax = 1'000'000;
constexpr double kSandboxCpusMin = 0.01, kSandboxCpusMax = 4096;

Result<> check_job_limits(const JobLimits& limits, const CgroupParents& cgroups, const char* prefix) {
  if (limits.memory_bytes < kSandboxMemoryMin) return fail(kUsage, "{}memory must be at least 16MiB", prefix);
  if (limits.processes > kSandboxProcessesMax)
    return fail(kUsage, "{}processes must be at most {}", prefix, kSandboxProcessesMax);
  const bool cpus_in_range = limits.cpus >= kSandboxCpusMin && limits.cpus <= kSandboxCpusMax;
  if (limits.cpus != 0 && !cpus_in_range)
    return fail(kUsage, "{}cpus must be {} to {}", prefix, kSandboxCpusMin, kSandboxCpusMax);
  if (limits.processes != 0 && !has_controller(cgroups, &CgroupParent::pids))
    return fail(kUsage, "{}processes needs a worker with a --cgroup that has the controller pids", prefix);
  if (limits.cpus != 0 && !has_controller(cgroups, &CgroupParent::cpu))
    return fail(kUsage, "{}cpus needs a worker with a --cgroup that has the controller cpu", prefix);
  return {};
}

Result<double> parse_cpus(const char* text) {
  char* end = nullptr;
  const double cpus = std::strtod(text, &end);
  if (*end != '\0') return fail(kUsage, "it is not a number");
  return cpus;
}

template <typename T>
Result<> lower_limit(T& limit, const Result<T>& wanted) {
  if (!wanted) return std::unexpected(wanted.error());
  if (*wanted == 0) return fail(kUsage, "it must be above 0");
  if (limit != 0 && *wanted > limit) return fail(kUsage, "the worker grants at most {}", limit);
  limit = *wanted;
  return {};
}

Result<> apply_sandbox_header(SandboxPermissions& job, std::string_view name, const char* value) {
  if (name == "memory") return lower_limit(job.limits.memory_bytes, parse_size(value));
  if (name == "processes") return lower_limit(job.limits.processes, parse_count(value));
  if (name == "cpus") return lower_limit(job.limits.cpus, parse_cpus(value));
  if (name != "network" && name != "write")
    return fail(kUsage,
                "use sandbox-memory, sandbox-processes, sandbox-cpus, sandbox-network or sandbox-write");
  if (std::string_view(value) != "off") return fail(kUsage, "it can only be `off`");
  if (name == "network") {
    job.network = false;
  } else {
    job.readable.insert(job.readable.end(), job.writable.begin(), job.writable.end());
    job.writable.clear();
  }
  return {};
}

}  // namespace

Result<std::string> settle_limits(SandboxPermissions& permissions) {
  JobLimits& limits = permissions.limits;
  TOOLS_CHECK(check_job_limits(limits, permissions.cgroups, "--"));
  if (limits.processes == 0 && has_controller(permissions.cgroups, &CgroupParent::pids))
    limits.processes = kSandboxProcessesDefault;
  return fmt::format("a job may use {} MiB of memory, {} processes and {} processors{}",
                     limits.memory_bytes >> 20U,
                     limits.processes != 0 ? std::to_string(limits.processes) : "any number of",
                     limits.cpus != 0 ? fmt::format("{}", limits.cpus) : "all",
                     permissions.cgroups.empty() ? "; limits on processes and processors need --cgroup" : "");
}

Result<SandboxPermissions> narrow_sandbox(SandboxPermissions granted,
                                          std::span<const aspen_header_t> headers) {
  constexpr std::string_view kPrefix = "sandbox-";
  for (const aspen_header_t& header : headers) {
    const std::string_view name = header.name;
    if (!name.starts_with(kPrefix)) continue;
    const Result<> applied = apply_sandbox_header(granted, name.substr(kPrefix.size()), header.value);
    if (applied) continue;
    return fail(ASPEN_BAD_REQUEST, "the header {}={} is refused: {}", display(name, 80),
                display(header.value, 80), applied.error().message);
  }
  if (const Result<> valid = check_job_limits(granted.limits, granted.cgroups, "the header sandbox-"); !valid)
    return fail(ASPEN_BAD_REQUEST, "{}", valid.error().message);
  return granted;
}

}  // namespace aspen::tools
