#include "core/node/copy_check.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "core/base/log.h"

namespace aspen::node {
namespace {

constexpr DurationNs kProbeTimeout = kSecond;
constexpr DurationNs kProbePoll = 5 * kMillisecond;
constexpr size_t kLastRunBytesMax = 1024;
constexpr const char* kLastRun = "/last-run";

std::string short_file_text(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return "";
  std::string text(kLastRunBytesMax, '\0');
  text.resize(static_cast<size_t>(std::max<ssize_t>(0, ::read(fd, text.data(), text.size()))));
  ::close(fd);
  return text;
}

std::string run_record(const std::string& dir, const std::string& address) {
  struct stat info{};
  (void)::stat(dir.c_str(), &info);
  return fmt::format("{}\n{} {} {}", address, info.st_dev, info.st_ino,
                     short_file_text("/proc/sys/kernel/random/boot_id"));
}

// Dials with a throwaway identity, which displaces none of the member's connections. The member proves its
// key in the TLS handshake, and then refuses the stranger.
rt::Task<Result<bool>> answers_at(rt::Cx& cx, Platform& platform, NodeId member, std::string address) {
  const crypto::KeyPair root = crypto::KeyPair::generate();
  const crypto::KeyPair key = crypto::KeyPair::generate();
  crypto::Grant grant{.kind = crypto::GrantKind::node, .subject = key.id(), .roles = crypto::kRoleClient};
  ASPEN_CO_TRY(grant, crypto::issue(root.id(), {}, root, std::move(grant)));
  std::optional<Code> outcome;
  net::EndpointOptions options;
  options.key = &key;
  options.network = root.id();
  options.membership = {std::move(grant)};
  options.on_disconnected = [&outcome](net::Connection&, const Error& why) { outcome = why.code; };
  ASPEN_CO_TRY(auto endpoint, platform.open_endpoint(std::move(options)));
  if (!endpoint->connect(member, address)) co_return false;
  const TimeNs until = cx.now() + std::min(kProbeTimeout, (cx.deadline() - cx.now()) / 2);
  while (!outcome && cx.now() < until) ASPEN_CO_CHECK(co_await cx.sleep(kProbePoll));
  co_return outcome == Code::NOT_A_MEMBER;
}

}  // namespace

rt::Task<Result<>> refuse_copy(rt::Cx& cx, Platform& platform, std::string dir) {
  const std::string record = short_file_text(dir + kLastRun);
  const std::string address = record.substr(0, record.find('\n'));
  if (address.empty() || record == run_record(dir, address)) co_return Result<>();
  ASPEN_CO_TRY(auto home, platform.open_home(dir));
  const std::optional<NodeFile>& file = home->node();
  if (!file) co_return Result<>();
  const NodeId member = crypto::KeyPair::from_seed(file->node_seed).id();
  ASPEN_CO_TRY(const bool running, co_await answers_at(cx, platform, member, address));
  if (!running) co_return Result<>();
  co_return fail(Code::IN_USE,
                 "{} is a copy of the data directory of member {}, which is running at {}; to add a member, "
                 "join with an empty directory; to move this one, stop it before copying",
                 dir, member.short_string(), address);
}

void record_run(const std::string& dir, const std::string& address) {
  const std::string path = dir + kLastRun;
  const std::string record = run_record(dir, address);
  if (short_file_text(path) == record) return;
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
  if (fd < 0 || ::write(fd, record.data(), record.size()) != std::ssize(record)) {
    log(LogLevel::warn, "cannot write {}: {}", path, std::strerror(errno));
  }
  if (fd >= 0) ::close(fd);
}

}  // namespace aspen::node
