#include "capi/calls/module_call.h"

#include <cstring>

#include "capi/process/simulated.h"
#include "core/module/status.h"
#include "core/rt/polling_budget.h"

namespace aspen::capi {
namespace {

void post_close(node::Node& node, const HandleKind* kind, uint64_t id) {
  node.post([kind, id](module::ModuleSet& modules) { kind->close(modules, id); });
}

const ReplyMetadata* metadata_of(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr && result->error ? result->error->metadata.get() : nullptr;
}

uint8_t read_header(const aspen_op_t* op, module::Headers ReplyMetadata::* list, size_t index,
                    aspen_header_t* header) {
  const ReplyMetadata* metadata = metadata_of(op);
  if (metadata == nullptr || header == nullptr || index >= (metadata->*list).size()) return 0;
  const module::Header& found = (metadata->*list)[index];
  *header = {found.name.c_str(), found.value.c_str()};
  return 1;
}

}  // namespace

void ModuleHandle::close() const {
  if (auto owner = node.lock(); owner != nullptr && !owner->forked()) post_close(*owner->node, kind, id);
}

OpenHandle::OpenHandle(ModuleHandle handle) : handle_(std::move(handle)) {
  if (Simulated* simulation = simulated) {
    if (const auto owner = handle_.node.lock()) simulation->opened(this, *owner, handle_.kind->name);
  }
  const std::string_view kind = handle_.kind->name;
  if (kind != "service" && kind != "daemon host" && kind != "wasm host") return;
  if (const auto owner = handle_.node.lock())
    (kind == "service" ? owner->root.has_served : owner->root.hosts_daemons) = true;
}

void OpenHandle::close() {
  if (closed_.exchange(true)) return;
  if (std::string_view(handle_.kind->name) == "rpc stream") reader_left_ = std::this_thread::get_id();
  if (Simulated* simulation = simulated) simulation->closed(this);
  handle_.close();
}

void ModuleCompletion::fail(Error error) const {
  if (read_only) error.applied = Applied::NO;
  // The runtime names the task, which means nothing to a user.
  const std::string internal = fmt::format("task {}: the deadline passed", name);
  if (const size_t at = error.message.find(internal); at != std::string::npos) {
    error.message.replace(at, internal.size(),
                          waits ? "nothing arrived before the deadline" : "the deadline passed");
  }
  error.message = repaired_text(error.message);  // part of it may come from a peer
  OpResult result;
  result.ended = reads && ends_with_node && error.code == Code::SHUTDOWN;
  result.error = std::move(error);
  state->complete(std::move(result));
}

void ModuleCompletion::succeed() const {
  state->pending_result().succeeded = true;
  const bool may_undo = !reads && !state->was_seen();
  state->complete();
  if (may_undo) state->undo_if_unseen(*node);
}

void ModuleCompletion::succeed(Plain, Bytes reply) const {
  state->pending_result().reply = std::move(reply);
  succeed();
}

void ModuleCompletion::succeed(const HandleKind* kind, uint64_t id, std::string_view object) const {
  if (!state->hold_handle({state->owner(), kind, id, std::string(object), ends_with_node}))
    post_close(*node, kind, id);
  succeed();
}

ModuleTarget::ModuleTarget(aspen_node_t* node) {
  if (node == nullptr || node->handle->forked()) {
    set_malformed("node");
  } else {
    node_ = node->handle;
  }
}

ModuleTarget::ModuleTarget(OpenHandle* handle) : handle_(handle) {
  if (handle != nullptr) node_ = handle->get().node.lock();
  if (handle == nullptr || handle->forked() || (node_ != nullptr && node_->forked())) {
    node_ = nullptr;
    set_malformed("handle");
  }
}

void ModuleCall::about(std::initializer_list<const char*> parts) {
  for (const char* part : parts) {
    if (part != nullptr) object_.append({part, strnlen(part, node::ObjectLabel::kBytesMax)});
  }
}

std::vector<std::string> ModuleCall::about_all(std::vector<std::string> names) {
  for (const std::string& name : names) about({object_.view().empty() ? "" : " ", name.c_str()});
  return names;
}

ModuleCompletion ModuleCall::completion_of(std::shared_ptr<OpState> state) const {
  const bool opens_endless = !stream_ && !finite_ && node_ != nullptr && node_->has_uniform_endings();
  return {.state = std::move(state),
          .node = node_ != nullptr ? node_->node.get() : nullptr,
          .name = traits_.name,
          .waits = traits_.waits,
          .read_only = traits_.read_only,
          .reads = traits_.waits || stream_,
          .ends_with_node = traits_.waits ? handle_->get().ends_with_node : opens_endless};
}

std::optional<ModuleCompletion> ModuleCall::admit() {
  if (op_ == nullptr) {
    set_malformed("op");
    return std::nullopt;
  }
  *op_ = nullptr;
  if (malformed()) return std::nullopt;
  ModuleCompletion completion = completion_of(make_op(queue_, tag_, op_));
  if (const std::optional<Error>& refused = error()) {
    completion.fail(*refused);
  } else if (node_ == nullptr) {
    completion.fail({Code::SHUTDOWN, Applied::NO, "the node is closed"});
  } else if (traits_.waits && !handle_->reads()->admit(completion.state)) {
    completion.fail({Code::INVALID_ARGUMENT,
                     fmt::format("this {} already has a pending `next`; wait for that one or cancel it",
                                 handle_->get().kind->name)});
  } else {
    completion.state->set_owner(node_);
    completion.state->expect_from(*node_->node);
    if (undo_) completion.state->set_undo(std::move(undo_));
    return completion;
  }
  return std::nullopt;
}

void ModuleCall::enqueue(const std::shared_ptr<OpState>& shared, std::unique_ptr<node::Operation> operation) {
  OpState& state = *shared;
  // A close discards the unread items of a stream, and so it does those that the handle keeps.
  if (traits_.waits && (traits_.inbound || !handle_->closed())) stream_ = 0;
  if (stream_)
    operation = Reads::wrap(handle_->reads(), *stream_, shared, std::move(operation), std::move(follow_up_));
  // Nothing answers these, so polling would not make the next one come sooner.
  const bool one_way = traits_.waits || std::string_view(traits_.name).starts_with("channel_publish");
  if (!one_way) rt::note_own_request();
  operation->essential = traits_.essential;
  operation->reads_items = traits_.waits;
  if (handle_ != nullptr && object_.view().empty()) object_.append(handle_->get().object);
  operation->about.object = std::move(object_);
  if (Simulated* simulation = simulated; simulation != nullptr && traits_.read_only)
    simulation->will_only_read();
  const node::Node::OperationId id = node_->node->enqueue(
      traits_.name, timeout_ns_, traits_.waits || traits_.uncounted, std::move(operation));
  // Unlike cancel_with(), this leaves the engine thread no reference to drop, whose counter all calls share.
  state.set_cancel([&state, id] {
    if (auto owner = state.owner().lock(); owner != nullptr && !owner->forked()) owner->node->cancel(id);
  });
  node_->publishes->seal();
}

}  // namespace aspen::capi

uint32_t aspen_op_application_status(const aspen_op_t* op) {
  const auto* result = aspen::capi::result_of(op);
  return result != nullptr && result->error ? aspen::module::status_of(*result->error) : 0;
}

const char* aspen_op_remote_message(const aspen_op_t* op) {
  const aspen::ReplyMetadata* metadata = aspen::capi::metadata_of(op);
  return metadata != nullptr ? metadata->message.c_str() : "";
}

uint8_t aspen_op_reply_header(const aspen_op_t* op, size_t index, aspen_header_t* header) {
  return aspen::capi::read_header(op, &aspen::ReplyMetadata::headers, index, header);
}

uint8_t aspen_op_reply_trailer(const aspen_op_t* op, size_t index, aspen_header_t* trailer) {
  return aspen::capi::read_header(op, &aspen::ReplyMetadata::trailers, index, trailer);
}
