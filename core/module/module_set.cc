#include "core/module/module_set.h"

#include "core/module/wiring.h"
#include "core/rt/timeout.h"

namespace aspen::module {
namespace {

// For each module. Only channels use much of it, and only while their subscribers keep receiving.
constexpr DurationNs kStopTimeMax = 30 * kSecond;

}  // namespace

ModuleSet::~ModuleSet() {
  while (!modules_.empty()) modules_.pop_back();
}

Result<> ModuleSet::make(const Context& context, Host& node) {
  for (const Descriptor* descriptor : schema_.modules()) {
    if (parent_ != nullptr && !descriptor->per_store) continue;
    ASPEN_TRY(std::unique_ptr<Module> made, descriptor->make({*descriptor, context, node}));
    if (made != nullptr) modules_.emplace_back(std::move(made))->name_ = descriptor->name;
  }
  return {};
}

std::vector<net::Subprotocol> ModuleSet::subprotocols() {
  std::vector<net::Subprotocol> all;
  for (size_t i = 0; i < modules_.size(); ++i) {
    for (net::Subprotocol& one : modules_[i]->subprotocols()) {
      one.on_stream = [this, i, accept = std::move(one.on_stream)](net::Stream& stream) {
        if (i < running_ && accept) return accept(stream);
        stream.reset(Code::UNAVAILABLE, "the node is opening or closing");
      };
      all.push_back(std::move(one));
    }
  }
  return all;
}

rt::Task<Result<>> ModuleSet::start(rt::Cx& cx) {
  while (running_ < modules_.size()) {
    ASPEN_CO_CHECK(co_await modules_[running_++]->start(cx));
  }
  co_return Result<>();
}

rt::Task<void> ModuleSet::stop(rt::Cx& cx) {
  for (; running_ > 0; --running_) {
    Module& last = *modules_[running_ - 1];
    auto stopped = co_await rt::timeout(cx, kStopTimeMax, [&last](rt::Cx& task) { return last.stop(task); });
    if (!stopped)
      log(LogLevel::info, "{} did not stop cleanly: {}", last.name(), stopped.error().to_string());
  }
}

std::map<std::string, Counters> ModuleSet::status() const {
  std::map<std::string, Counters> all;
  for (const auto& one : modules_) all[one->name()] = one->status();
  return all;
}

bool ModuleSet::connection_began(net::Connection& connection) {
  return std::ranges::all_of(modules_, [&connection](const auto& one) {
    one->connection_began(connection);
    return connection.connected();
  });
}

void ModuleSet::on_liveness(net::Connection& connection) {
  for (size_t i = 0; i < running_; ++i) modules_[i]->on_liveness(connection);
}

void ModuleSet::on_connected(net::Connection& connection) {
  for (size_t i = 0; i < running_; ++i) modules_[i]->on_connected(connection);
}

void ModuleSet::on_disconnected(net::Connection& connection, const Error& why) {
  for (size_t i = 0; i < running_; ++i) modules_[i]->on_disconnected(connection, why);
}

}  // namespace aspen::module
