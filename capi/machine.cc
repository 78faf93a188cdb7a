// State machines of the program's own (aspen_machine_*, aspen_group_*).
#include "capi/kv_call.h"
#include "core/group/program_machine.h"
#include "core/kv/limits.h"
#include "core/modules/named_groups/group_key.h"

using aspen::Applied;
using aspen::Bytes;
using aspen::Code;
using aspen::Error;
using aspen::Result;
using aspen::capi::call;
using aspen::capi::complete;
using aspen::capi::copy;
using aspen::capi::JobBatch;
using aspen::capi::OpResult;
using aspen::capi::OpState;
using aspen::capi::readable;
using aspen::capi::result_of;
using aspen::node::Job;
using aspen::node::JobQueue;
using aspen::node::Node;
namespace limits = aspen::limits;

struct aspen_machine {
  std::shared_ptr<JobQueue> queue = std::make_shared<JobQueue>();
  uint32_t process = aspen::capi::this_process();
  bool forked() const { return process != aspen::capi::this_process(); }
};

namespace {

Node::Done<Bytes> complete_reply(const std::shared_ptr<OpState>& state) {
  return complete<Bytes>(state, [](Bytes& reply, OpResult& result) { result.reply = std::move(reply); });
}

// Of a command or a question. Before it is copied: what no limit allows must not cost memory.
Result<> check_message(size_t size, const char* what) {
  if (size <= limits::kValueBytesMax) return {};
  return aspen::fail(Code::LIMIT_EXCEEDED, "the {} is {} bytes; at most {}", what, size,
                     limits::kValueBytesMax);
}

void answer(const aspen_op_t* op, size_t index, Result<Bytes> answer) {
  const OpResult* result = result_of(op);
  result->jobs->queue->answer(result->jobs->jobs[index].number, std::move(answer));
}

bool has_job(const aspen_op_t* op, size_t index) {
  const OpResult* result = result_of(op);
  return result != nullptr && !op->state->forked() && result->jobs != nullptr &&
         index < result->jobs->jobs.size();
}

}  // namespace

namespace aspen::capi {

JobBatch::~JobBatch() {
  for (const Job& job : jobs) {
    queue->answer(job.number,
                  std::unexpected(Error(Code::INTERNAL, Applied::MAYBE, "the program gave no answer")));
  }
}

}  // namespace aspen::capi

int32_t aspen_machine_new(aspen_machine_t** out) {
  if (out == nullptr) return ASPEN_INVALID_ARGUMENT;
  *out = new aspen_machine{};
  return ASPEN_OK;
}

void aspen_machine_free(aspen_machine_t* machine) {
  if (machine == nullptr || machine->forked()) return;
  machine->queue->abandon();
  machine->queue->cancel_next();
  delete machine;
}

int32_t aspen_machine_next(aspen_machine_t* machine, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (machine == nullptr || machine->forked()) return ASPEN_INVALID_ARGUMENT;
  auto state = aspen::capi::make_op(queue, tag, op);
  state->set_cancel([weak = std::weak_ptr(machine->queue)] {
    if (auto jobs = weak.lock()) jobs->cancel_next();
  });
  machine->queue->next([state, jobs = machine->queue](Result<std::vector<Job>> next) {
    if (!next) return aspen::capi::complete_with_error(*state, next.error());
    OpResult result;
    result.succeeded = true;
    result.jobs = std::make_shared<JobBatch>(jobs, *std::move(next));
    state->complete(std::move(result));
  });
  return ASPEN_OK;
}

size_t aspen_op_job_count(const aspen_op_t* op) {
  const OpResult* result = result_of(op);
  return result != nullptr && result->jobs != nullptr ? result->jobs->jobs.size() : 0;
}

int32_t aspen_op_job(const aspen_op_t* op, size_t index, aspen_job_t* job) {
  if (job == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (!has_job(op, index)) return ASPEN_NOT_FOUND;
  const Job& found = result_of(op)->jobs->jobs[index];
  *job = {static_cast<int32_t>(found.kind),
          0,
          found.index,
          found.time,
          aspen::byte_data(found.data),
          found.data.size()};
  return ASPEN_OK;
}

int32_t aspen_job_answer(const aspen_op_t* op, size_t index, const void* data, size_t size) {
  if (!readable(data, size)) return ASPEN_INVALID_ARGUMENT;
  if (!has_job(op, index)) return ASPEN_NOT_FOUND;
  const bool travels = result_of(op)->jobs->jobs[index].kind != Job::Kind::save;
  Result<> valid = travels ? check_message(size, "state machine's reply") : Result<>();
  // The command was carried out all the same.
  answer(op, index,
         valid ? Result<Bytes>(copy(data, size))
               : std::unexpected(Error(Code::LIMIT_EXCEEDED, Applied::MAYBE, valid.error().message)));
  return ASPEN_OK;
}

int32_t aspen_job_refuse(const aspen_op_t* op, size_t index, const char* message) {
  if (message == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (!has_job(op, index)) return ASPEN_NOT_FOUND;
  answer(op, index, std::unexpected(Error(Code::INVALID_ARGUMENT, Applied::NO, message)));
  return ASPEN_OK;
}

namespace {

int32_t open_program_group(aspen_node_t* node, aspen::node::ProgramGroup group, aspen_machine_t* machine,
                           const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                           aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (machine == nullptr || machine->forked()) return ASPEN_INVALID_ARGUMENT;
  group.queue = machine->queue;
  return call(node, options, queue, tag, op, [&](Node& engine, int64_t timeout, const auto& state) {
    auto opened = [jobs = machine->queue, done = complete(state)](Result<> result) mutable {
      // Who waits for its next jobs is not to wait for ever.
      if (!result) jobs->refuse(Error(Code::SHUTDOWN, Applied::NO, "the group was not opened"));
      done(std::move(result));
    };
    return engine.open_group(std::move(group), timeout, std::move(opened));
  });
}

}  // namespace

int32_t aspen_group_open(aspen_node_t* node, uint64_t group, aspen_machine_t* machine, uint8_t found,
                         const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                         aspen_op_t** op) {
  return open_program_group(node, {.id = group, .found = found != 0}, machine, options, queue, tag, op);
}

int32_t aspen_group_open_named(aspen_node_t* node, const char* name, const void* key, size_t key_size,
                               aspen_machine_t* machine, uint8_t found, const aspen_call_options_t* options,
                               aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (name == nullptr || !readable(key, key_size)) return ASPEN_INVALID_ARGUMENT;
  return open_program_group(
      node, {.id = aspen_group_number(name), .found = found != 0, .name = name, .key = copy(key, key_size)},
      machine, options, queue, tag, op);
}

uint64_t aspen_group_number(const char* name) {
  return name != nullptr ? aspen::named_groups::number_of(name) : 0;
}

int32_t aspen_group_close(aspen_node_t* node, uint64_t group, const aspen_call_options_t* options,
                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  return call(node, options, queue, tag, op, [&](Node& engine, int64_t timeout, const auto& state) {
    return engine.close_group(group, timeout, complete(state));
  });
}

int32_t aspen_group_leave(aspen_node_t* node, uint64_t group, const aspen_call_options_t* options,
                          aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  return call(node, options, queue, tag, op, [&](Node& engine, int64_t timeout, const auto& state) {
    return engine.leave_group(group, timeout, complete(state));
  });
}

int32_t aspen_group_propose(aspen_node_t* node, uint64_t group, const void* command, size_t command_size,
                            const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                            aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (!readable(command, command_size)) return ASPEN_INVALID_ARGUMENT;
  return call(
      node, options, queue, tag, op,
      [&](Node& engine, int64_t timeout, const auto& state) {
        return engine.propose(group, copy(command, command_size), timeout, complete_reply(state));
      },
      check_message(command_size, "command"));
}

int32_t aspen_group_query(aspen_node_t* node, uint64_t group, const void* question, size_t question_size,
                          const aspen_call_options_t* options, aspen_cq_t* queue, uint64_t tag,
                          aspen_op_t** op) {
  if (op != nullptr) *op = nullptr;
  if (!readable(question, question_size)) return ASPEN_INVALID_ARGUMENT;
  return call(
      node, options, queue, tag, op,
      [&](Node& engine, int64_t timeout, const auto& state) {
        return engine.query(group, copy(question, question_size), timeout, complete_reply(state));
      },
      check_message(question_size, "question"));
}

const uint8_t* aspen_op_reply(const aspen_op_t* op, size_t* size) {
  const OpResult* result = result_of(op);
  if (size != nullptr) *size = result != nullptr ? result->reply.size() : 0;
  return result != nullptr ? aspen::byte_data(result->reply) : nullptr;
}
