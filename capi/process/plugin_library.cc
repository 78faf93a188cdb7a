#include "capi/process/plugin_library.h"

#include <fmt/ranges.h>

#include "capi/node_handle.h"
#include "capi/process/plugin_file.h"
#include "capi/process/simulated.h"
#include "core/base/codes.h"
#include "core/modules/plugin/plugins.h"

namespace aspen::capi {
namespace {

// The engine's side of an aspen_plugin_request_t.
struct PluginRequest : aspen_plugin_request_t {
  static PluginRequest& of(aspen_plugin_request_t* request) { return *static_cast<PluginRequest*>(request); }

  static int32_t send_part(aspen_plugin_request_t* request, const void* data, size_t size, uint8_t json) {
    const Result<> sent = of(request).call->send({static_cast<const char*>(data), size}, json != 0);
    return sent ? ASPEN_OK : static_cast<int32_t>(sent.error().code);
  }
  static void set_error(aspen_plugin_request_t* request, int32_t number, int32_t applied, uint64_t detail,
                        const char* message) {
    Error error(error_info(number) != nullptr ? Code{number} : code::REMOTE_ERROR,
                applied == ASPEN_APPLIED_NO ? Applied::NO : Applied::MAYBE,
                message != nullptr ? message : "it gave no reason");
    error.revision = detail;
    const std::lock_guard lock(of(request).mutex);
    of(request).outcome = std::unexpected(std::move(error));
  }
  static void set_callback(aspen_plugin_request_t* request, void (*cancelled)(void*), void* context) {
    PluginRequest& self = of(request);
    self.callback.reset();
    if (cancelled != nullptr) self.callback.emplace(self.call->stop_token(), [=] { cancelled(context); });
  }

  plugin::Call* call = nullptr;
  std::mutex mutex = {};
  Result<> outcome = {};
  std::optional<std::stop_callback<std::function<void()>>> callback = {};
};

class PluginLibrary final : public plugin::Library {
 public:
  PluginLibrary(NodeHandle& handle, std::string name, plugin::LoadOptions options)
      : node_(std::shared_ptr<NodeHandle>(&handle, aspen_node::Borrowed())),
        name_(std::move(name)),
        options_(std::move(options)) {}

  Result<> start(plugin::Call& call) override {
    ASPEN_TRY(const PluginFile file, open_plugin_file(name_, resolve_path(options_.path, options_.base)));
    manifest_ = file.manifest;
    items_ = {manifest_->items, manifest_->items_count};
    info_ = {options_.alias.empty() ? name_ : options_.alias,
             manifest_->version,
             manifest_->summary,
             file.path,
             {},
             {}};
    ASPEN_CHECK(plugin::check_version(info_, options_.version));
    metrics_.resize(items_.size());
    for (size_t i = 0; i < items_.size(); ++i) {
      settings_.push_back(items_[i].value != nullptr ? items_[i].value : "");
      if (items_[i].kind != ASPEN_PLUGIN_METHOD && items_[i].kind != ASPEN_PLUGIN_STREAM) continue;
      method_items_.push_back(i);
      info_.methods.emplace_back(items_[i].name);
      info_.streams.push_back(items_[i].kind == ASPEN_PLUGIN_STREAM);
    }
    for (const module::Header& setting : options_.settings) ASPEN_CHECK(apply(setting));
    Result<> started = invoke(manifest_->start, 0, call, &state_);
    if (!started && started.error().code == code::REMOTE_ERROR)
      started.error().message += "; correct that, and load it again";
    return started;
  }
  Result<> run(size_t method, plugin::Call& call) override {
    Result<> ran = invoke(manifest_->call, method_items_[method], call);
    if (!ran && ran.error().code == code::REMOTE_ERROR && ran.error().revision == 0)
      ran.error().message += "; check the request, or tell the plug-in's author";
    return ran;
  }
  Result<> stop(plugin::Call& call) override { return invoke(manifest_->stop, 0, call); }
  const plugin::Info& info() const override { return info_; }

  void add_metrics(module::Counters& counters) const override {
    for (size_t i = 0; i < items_.size(); ++i) {
      if (items_[i].kind == ASPEN_PLUGIN_METRIC)
        counters[fmt::format("{}_{}", info_.name, items_[i].name)] = std::atomic_ref(metrics_[i]).load();
    }
  }

 private:
  Result<> apply(const module::Header& setting) {
    std::vector<std::string_view> known;
    for (size_t i = 0; i < items_.size(); ++i) {
      if (items_[i].kind != ASPEN_PLUGIN_SETTING || known.emplace_back(items_[i].name) != setting.name)
        continue;
      settings_[i] = setting.value.c_str();
      return {};
    }
    if (known.empty()) known.emplace_back("none");
    return fail(Code::INVALID_ARGUMENT, "it has no setting `{}`; it has: {}", setting.name,
                fmt::join(known, ", "));
  }

  Result<> invoke(void (*function)(aspen_plugin_request_t*), size_t item, plugin::Call& call,
                  void** new_state = nullptr) {
    if (function == nullptr) return {};
    const plugin::Body& body = call.request;
    PluginRequest request{{&node_, state_, settings_.data(), metrics_.data(), item, body.data.data(),
                           body.data.size(), body.json, call.timeout, PluginRequest::send_part,
                           PluginRequest::set_error, PluginRequest::set_callback, call.base.c_str()},
                          &call};
    try {
      function(&request);
    } catch (...) {
      return fail(code::REMOTE_ERROR, "it threw an exception: {}", rt::current_panic_text());
    }
    if (new_state != nullptr) *new_state = request.state;
    return request.outcome;
  }

  aspen_node node_;
  const std::string name_;
  const plugin::LoadOptions options_;
  const aspen_plugin_manifest_t* manifest_ = nullptr;
  std::span<const aspen_plugin_item_t> items_;
  plugin::Info info_;
  std::vector<size_t> method_items_;  // of each of info_.methods
  std::vector<const char*> settings_;
  mutable std::vector<uint64_t> metrics_;
  void* state_ = nullptr;
};

}  // namespace

void enable_plugins(NodeHandle& handle) {
  if (simulated != nullptr) return;  // they run on threads of the engine
  const auto load = [&handle](
                        const std::string& name,
                        const plugin::LoadOptions& options) -> Result<std::unique_ptr<plugin::Library>> {
    auto use = NodeHandle::PluginUse::none;
    if (!handle.plugins.compare_exchange_strong(use, NodeHandle::PluginUse::some) &&
        use == NodeHandle::PluginUse::refused) {
      return fail(Code::SHUTDOWN, "the node is closing");
    }
    return std::make_unique<PluginLibrary>(handle, name, options);
  };
  handle.node->post([load](module::ModuleSet& modules) { modules.get<plugin::Plugins>().set_loader(load); });
}

void stop_plugins(NodeHandle& handle, std::function<void(Result<>)> then) {
  // Not an operation, which a node with a revoked ticket would refuse. A closed node drops what is posted, so
  // `then` runs when the last reference goes.
  const std::shared_ptr<Result<>> outcome(new Result<>(), [then = std::move(then)](Result<>* stopped) {
    then(*std::unique_ptr<Result<>>(stopped));
  });
  const auto stop = [&outcome](NodeHandle& one) {
    auto use = NodeHandle::PluginUse::none;
    if (one.plugins.compare_exchange_strong(use, NodeHandle::PluginUse::refused) ||
        use == NodeHandle::PluginUse::refused) {
      return;
    }
    one.node->post([outcome](module::ModuleSet& modules) {
      modules.get<plugin::Plugins>().stop_all([outcome](Result<> stopped) {
        if (*outcome) *outcome = std::move(stopped);
      });
    });
  };
  stop(handle);
  const std::lock_guard lock(handle.stores_mutex);
  for (const auto& store : handle.stores) stop(*store);
}

}  // namespace aspen::capi
