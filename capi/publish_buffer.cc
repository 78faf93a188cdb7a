#include "capi/publish_buffer.h"

#include "capi/module_call.h"
#include "core/modules/channel/channels.h"
#include "core/modules/channel/payload.h"

namespace aspen::capi {

bool PublishBuffer::try_append(node::Node& node, const std::string& channel, std::vector<Bytes>& messages) {
  size_t cost = 0;
  for (const Bytes& data : messages) cost += channel::cost_of(channel, data);
  const Clock::time_point now = Clock::now();
  const auto lock = lock_eagerly(mutex_);
  const auto grant = grants_.find(channel);
  if (grant == grants_.end() || now >= grant->second.until || messages.empty()) return false;
  const channel::Allowance& allowance = grant->second.allowance;
  if (cost_ + cost > allowance.bytes || allowance.conditions.expired()) return false;
  Batch* batch = open_;
  if (batch == nullptr || batch->channel != channel) {
    const auto fresh = std::make_shared<Batch>(channel);
    node.post([this, fresh](module::ModuleSet& modules) {
      drain(channel::intake_of(modules.get<channel::Channels>()), *fresh);
    });
    if (fresh.use_count() == 1) return false;  // the node is closed, and has dropped the work
    open_ = batch = fresh.get();
  }
  for (Bytes& data : messages) batch->messages.push_back(std::move(data));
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
  Grant grant{intake.allowance(channel), Clock::now() + kLifetime};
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

int32_t ModuleCall::submit_publish(PublishMethod method, PublishInputs&& inputs, Plain as) {
  auto& [name, messages, options] = inputs;
  if (node_ == nullptr || op_ == nullptr || malformed() || error() || options.no_wait ||
      !options.headers.empty()) {
    return submit(method, std::move(inputs), as);
  }
  PublishBuffer& buffer = *node_->publishes;
  if (buffer.try_append(*node_->node, name, messages)) {
    make_op(queue_, tag_, op_)->complete({.succeeded = true});
    return ASPEN_OK;
  }
  node::Node::Begin<void> begin = [method, &buffer,
                                   inputs = std::move(inputs)](module::ModuleSet& modules) mutable {
    const std::string used = std::get<0>(inputs);
    module::Ordered<> published = call_method(modules, method, inputs);
    buffer.renew(channel::intake_of(modules.get<channel::Channels>()), used);
    return published;
  };
  return start<void>(as, &node::Node::call<void>, std::move(begin));
}

}  // namespace aspen::capi
