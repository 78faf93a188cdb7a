#include "capi/calls/publish_buffer.h"

#include "capi/calls/module_call.h"
#include "capi/calls/origin.h"
#include "capi/process/simulated.h"
#include "core/modules/channel/channels.h"
#include "core/modules/channel/payload.h"

namespace aspen::capi {

struct PublishBuffer::Batch {
  std::string channel;
  channel::PayloadArena arena = {};
  std::vector<std::shared_ptr<channel::Payload>> messages = {};
  size_t cost = 0;
};

bool PublishBuffer::try_append(node::Node& node, std::string_view channel,
                               std::span<const aspen_bytes_t> messages) {
  const auto data_of = [](const aspen_bytes_t& one) {
    return BytesView(static_cast<const char*>(one.data), one.size);
  };
  size_t cost = 0;
  for (const aspen_bytes_t& one : messages) {
    if (one.size > channel::kAllowanceBytesMax || (one.data == nullptr && one.size > 0)) return false;
    cost += channel::cost_of(channel, data_of(one));
  }
  const TimeNs now = program_env().coarse_now();
  const auto lock = lock_eagerly(mutex_);
  const auto grant = grants_.find(channel);
  if (grant == grants_.end() || now >= grant->second.until) return false;
  const channel::Allowance& allowance = grant->second.allowance;
  if (cost_ + cost > allowance.bytes || allowance.conditions.expired()) return false;
  Batch* batch = open_;
  if (batch == nullptr || batch->channel != channel) {
    const auto fresh = std::make_shared<Batch>(grant->first);
    node.post([this, fresh](module::ModuleSet& modules) {
      drain(channel::intake_of(modules.get<channel::Channels>()), *fresh);
    });
    if (fresh.use_count() == 1) return false;  // the node is closed, and has dropped the work
    open_ = batch = fresh.get();
  }
  for (const aspen_bytes_t& one : messages)
    batch->messages.push_back(batch->arena.copy(channel, data_of(one)));
  batch->cost += cost;
  cost_ += cost;
  return true;
}

void PublishBuffer::seal() {
  if (open_.load(std::memory_order_relaxed) == nullptr) return;
  const auto lock = lock_eagerly(mutex_);
  open_ = nullptr;
}

void PublishBuffer::renew(channel::Intake& intake, const std::string& channel) {
  Grant grant{intake.allowance(channel), program_env().coarse_now() + kLifetime};
  const auto lock = lock_eagerly(mutex_);
  if (grants_.size() >= kChannelsMax && !grants_.contains(channel)) grants_.clear();
  grants_.insert_or_assign(channel, std::move(grant));
}

void PublishBuffer::drain(channel::Intake& intake, Batch& batch) {
  auto lock = lock_eagerly(mutex_);
  if (open_ == &batch) open_ = nullptr;
  lock.unlock();
  intake.publish_accepted(batch.channel, std::move(batch.messages));
  channel::Allowance left = intake.allowance(batch.channel);
  lock = lock_eagerly(mutex_);
  cost_ -= batch.cost;
  if (const auto grant = grants_.find(batch.channel); grant != grants_.end())
    grant->second.allowance = std::move(left);
}

bool publish_at_once(aspen_node_t* node, const char* channel, const aspen_bytes_t* messages, size_t count,
                     const aspen_publish_options_t* options, aspen_cq_t* queue, uint64_t tag,
                     aspen_op_t** op) {
  if (node == nullptr || channel == nullptr || messages == nullptr || op == nullptr) return false;
  if (count == 0 || count > channel::kAllowanceBytesMax / channel::kMessageOverheadBytes) return false;
  aspen_publish_options_t given;
  if (!read_options(options, &given, /*first_size=*/40) || given.timeout_ns < 0 || given.headers_count > 0 ||
      given.no_wait != 0)
    return false;
  if (has_lifetime()) return false;
  NodeHandle& handle = *node->handle;
  const std::string_view name(channel, strnlen(channel, module::kNameBytesMax + 1));
  if (handle.forked() || !handle.publishes->try_append(*handle.root.node, name, {messages, count}))
    return false;
  make_succeeded_op(queue, tag, op);
  return true;
}

int32_t ModuleCall::submit_publish(PublishMethod method, PublishInputs&& inputs, Plain as) {
  const channel::PublishOptions& options = std::get<channel::PublishOptions>(inputs);
  if (node_ == nullptr || options.no_wait || !options.headers.empty())
    return submit(method, std::move(inputs), as);
  const auto begin = [method, &buffer = *node_->publishes](module::ModuleSet& modules, PublishInputs& kept) {
    const std::string used = std::get<0>(kept);
    module::Ordered<> published = call_method(modules, method, kept);
    buffer.renew(channel::intake_of(modules.get<channel::Channels>()), used);
    return published;
  };
  return start<void>(as, begin, inputs);
}

}  // namespace aspen::capi
