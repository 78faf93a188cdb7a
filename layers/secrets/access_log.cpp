#include "layers/secrets/access_log.hpp"

#include <cstdio>
#include <future>

#include "layers/support/basics.hpp"

namespace secrets {
namespace {

// Records are below 1 KiB, so an append stays within 4 MiB.
constexpr size_t kAppendedMax = 2048;
constexpr size_t kDeferredMax = 2048;
constexpr aspen::Duration kAppendTimeout = 8s;

}  // namespace

AccessLog::AccessLog(aspen::Node node, string name)
    : node_(std::move(node)), name_(std::move(name)), thread_([this] { run(); }) {}

AccessLog::~AccessLog() {
  {
    const std::lock_guard lock(mutex_);
    closing_ = true;
  }
  changed_.notify_one();
  thread_.join();
}

void AccessLog::submit(std::vector<Entry> entries) {
  if (entries.empty()) return;
  {
    const std::lock_guard lock(mutex_);
    std::ranges::move(entries, std::back_inserter(queued_));
  }
  changed_.notify_one();
}

void AccessLog::append(string record, bool deferrable) {
  const auto outcome = std::make_shared<std::promise<aspen::Result<>>>();
  std::future<aspen::Result<>> appended = outcome->get_future();
  submit({{std::move(record), deferrable,
           [outcome](const aspen::Result<>& result) { outcome->set_value(result); }}});
  appended.get().value();
}

void AccessLog::run() {
  for (bool last = false; !last;) {
    std::vector<Entry> entries;
    {
      std::unique_lock lock(mutex_);
      changed_.wait_for(lock, 1s, [this] { return closing_ || !queued_.empty(); });
      for (; !queued_.empty() && entries.size() < kAppendedMax; queued_.pop_front())
        entries.push_back(std::move(queued_.front()));
      last = closing_ && queued_.empty();
    }
    if (!entries.empty() || !deferred_.empty()) write(entries);
  }
}

void AccessLog::write(std::vector<Entry>& entries) {
  aspen::Strings records = deferred_;
  for (const Entry& entry : entries) records.push_back(entry.record);
  const auto appended = node_.event_log_append(name_, records, {.timeout = kAppendTimeout}).result();
  if (appended) deferred_.clear();
  for (const Entry& entry : entries) {
    if (appended) {
      entry.done({});
    } else if (entry.deferrable && means_full(appended.error())) {
      defer(entry.record);
      entry.done({});
    } else {
      entry.done(aspen::Error(appended.error().code, "refused, because the access log `" + name_ +
                                                         "` cannot be written: " + appended.error().what()));
    }
  }
}

void AccessLog::defer(const string& record) {
  const string dated = "{\"deferred_at\":" + std::to_string(layers::unix_seconds()) + ',' + record.substr(1);
  std::fprintf(stderr, "the access log %s is full: %s\n", name_.c_str(), layers::display(dated).c_str());
  if (deferred_.size() < kDeferredMax) deferred_.push_back(dated);
}

}  // namespace secrets
