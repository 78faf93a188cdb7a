#include "layers/fuse/store.hpp"

#include <cstdio>

#include "layers/support/basics.hpp"
#include "layers/support/text.hpp"

namespace layers::fuse {
namespace {

bool is_disk_full(const aspen::Error& error) {
  return error.code == aspen::Code::kOverloaded && error.reason() == "disk_full";
}

int error_number(const aspen::Error& error) {
  if (is_disk_full(error)) return ENOSPC;
  switch (error.code) {
    case aspen::Code::kPermissionDenied:
    case aspen::Code::kNotAMember:
    case aspen::Code::kGrantExpired:
      return EACCES;
    case aspen::Code::kQuotaExceeded:
      return error.reason() == "quota" ? EDQUOT : ENOSPC;
    default:
      return EIO;
  }
}

}  // namespace

bool is_out_of_space(const aspen::Error& error) {
  return error.code == aspen::Code::kQuotaExceeded || is_disk_full(error);
}

void warn(const std::string& text) {
  static std::mutex mutex;
  static Clock::time_point second;
  static int lines = 0;
  const std::lock_guard lock(mutex);
  if (Clock::now() - second > 1s) second = Clock::now(), lines = 0;
  if (++lines <= 10) std::fprintf(stderr, "aspen mount: %s\n", safe_message(text).c_str());
}

int report_failure(const std::function<std::string()>& subject) {
  const auto logged = [&](const std::exception& error, int number) {
    if (*error.what() != '\0') warn(subject() + ": " + error.what());
    return number;
  };
  try {
    throw;
  } catch (const Errno& error) {
    return logged(error, error.number);
  } catch (const aspen::Error& error) {
    return logged(error, error_number(error));
  } catch (const std::exception& error) {
    return logged(error, EIO);
  }
}

aspen::KvOptions Store::options() const {
  if (Clock::now() < unreachable_until_.load())
    throw Errno(EIO, "the cluster did not answer the previous call; see `aspen health`");
  return {.timeout = timeout};
}

void Store::note(const aspen::Error& error) {
  if (error.code == aspen::Code::kDeadlineExceeded || error.code == aspen::Code::kUnavailable)
    unreachable_until_ = Clock::now() + 1s;
  if (is_disk_full(error)) disk_full_until_ = Clock::now() + 1min;
}

aspen::Page Store::range(aspen::RangeOptions range) {
  range.timeout = options().timeout;
  return wait(node.kv_range(range));
}

uint64_t Store::scan(aspen::RangeOptions range, const std::function<void(aspen::Entry&)>& visit) {
  for (bool more = true; more;) {
    aspen::Page page = this->range(range);
    for (aspen::Entry& entry : page.entries) visit(entry);
    if (range.revision == 0) range.revision = page.revision;
    range.continuation = page.continuation;
    more = page.more;
  }
  return range.revision;
}

std::optional<std::string> Store::value_after(const std::string& key, uint64_t revision) {
  try {
    aspen::Watch watch =
        wait(node.watch_open({.timeout = options().timeout, .key = key, .revision = revision + 1}));
    if (const std::optional<aspen::WatchEvent> event = watch.read(timeout)) return event->entry.value;
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kCompacted) throw;
  }
  return std::nullopt;
}

bool Store::any(const std::string& prefix) {
  aspen::RangeOptions first{.prefix = prefix, .limit = 1, .keys_only = true};
  for (;;) {
    const aspen::Page page = range(first);
    if (!page.entries.empty() || !page.more) return !page.entries.empty();
    first.continuation = page.continuation;
  }
}

aspen::Outcome Store::apply_unless_full(const aspen::Batch& batch, const aspen::Batch& probe) {
  const aspen::Op<aspen::Outcome> applying = node.kv_apply(batch, options());
  for (std::optional<aspen::Op<aspen::Outcome>> probing; !applying.wait_for(250ms);) {
    if (probing && !probing->done()) continue;
    if (probing && !probing->result() && is_disk_full(probing->result().error())) {
      applying.cancel();
      if (!applying.result()) return wait(*probing);
    } else {
      probing = node.kv_apply(probe, {.timeout = 1s});
    }
  }
  return wait(applying);
}

void Store::retry(const std::function<bool()>& attempt) const {
  if (attempt()) return;
  const Clock::time_point deadline = Clock::now() + timeout;
  for (unsigned pause_max_us = 500; !attempt(); pause_max_us = std::min(2 * pause_max_us, 20'000U)) {
    if (Clock::now() > deadline) throw Errno(EIO, "other writers kept changing it until the timeout");
    sleep_randomly(std::chrono::microseconds(pause_max_us));
  }
}

}  // namespace layers::fuse
