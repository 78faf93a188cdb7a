// Backups (aspen_backup) and the check and salvage of directories (aspen_verify, aspen_salvage).
#include <atomic>
#include <memory>
#include <string>
#include <system_error>

#include "capi/calls/arguments.h"
#include "capi/kv_call.h"
#include "capi/process/simulated.h"
#include "core/backup/backups.h"
#include "core/base/blocked_signals.h"
#include "core/node/salvage.h"
#include "core/node/verify.h"

using aspen::Code;
using aspen::Error;
using aspen::Result;
using aspen::capi::OpResult;
using aspen::capi::OpState;
using aspen::node::BackupManifest;

namespace {

void complete(OpState& state, Result<BackupManifest> manifest) {
  if (!manifest) return aspen::capi::complete_with_error(state, manifest.error());
  OpResult result;
  result.revision = manifest->revision();
  result.text = aspen::node::summary(*manifest);
  state.complete(std::move(result));
}

void complete(OpState& state, Result<aspen::node::VerifyReport> report) {
  if (!report) return aspen::capi::complete_with_error(state, report.error());
  OpResult result;
  result.text = std::move(report->json);
  result.error = std::move(report->damage);
  state.complete(std::move(result));
}

// There is no node whose thread could do the work. The operation's handle waits for this one.
void complete_on_thread(const std::shared_ptr<OpState>& state,
                        std::function<Result<aspen::node::VerifyReport>()> work) {
  const aspen::BlockedSignals blocked;
  try {
    state->hold_thread(std::thread([state, work = std::move(work)] { complete(*state, work()); }));
  } catch (const std::system_error& e) {
    aspen::capi::complete_with_error(
        *state, Error(Code::IO, fmt::format("the process is out of threads: {}", e.what())));
  }
}

Result<> check(const aspen_backup_options_t& options, const char* dir) {
  if (dir == nullptr && options.stream <= 0) {
    return aspen::fail(Code::INVALID_ARGUMENT, "there is neither a `dir` nor a `stream` to write to");
  }
  if (dir != nullptr && options.stream != 0) {
    return aspen::fail(Code::INVALID_ARGUMENT, "there is a `dir` and a `stream`; one of them");
  }
  if (dir != nullptr && *dir == '\0') {
    return aspen::fail(Code::INVALID_ARGUMENT, "`dir` is empty; name a directory");
  }
  if (options.consistency != ASPEN_READ_LINEARIZABLE && options.consistency != ASPEN_READ_STALE) {
    return aspen::fail(Code::INVALID_ARGUMENT, "consistency {} is unknown; 0 or 1", options.consistency);
  }
  return {};
}

}  // namespace

void aspen_backup_options_init(aspen_backup_options_t* options, size_t struct_size) {
  aspen::capi::init_options(options, struct_size);
}

int32_t aspen_backup(aspen_node_t* node, const char* dir, const aspen_backup_options_t* options,
                     aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  aspen_backup_options_t copy;
  if (node == nullptr || node->handle->forked()) return ASPEN_INVALID_ARGUMENT;
  if (!aspen::capi::read_options(options, &copy, offsetof(aspen_backup_options_t, code)))
    return ASPEN_INVALID_ARGUMENT;
  auto state = aspen::capi::make_op(queue, tag, op);
  Result<> checked = check(copy, dir);
  if (checked) checked = aspen::capi::check_timeout(*node->handle, copy.timeout_ns);
  if (!checked) return aspen::capi::refuse(*state, checked.error());
  aspen::capi::Arguments arguments;
  std::vector<std::string> omitted =
      arguments.text_list("omit_stores", copy.omit_stores, copy.omit_stores_count);
  if (arguments.error()) return aspen::capi::refuse(*state, *arguments.error());
  auto id = node->handle->node->backup(
      {.dir = aspen::capi::given_path(dir),
       .stream = dir != nullptr ? -1 : copy.stream,
       .stale = copy.consistency == ASPEN_READ_STALE,
       .code = copy.code != nullptr ? copy.code : "",
       .omit_stores = std::move(omitted),
       .outside_links = copy.outside_links != 0},
      copy.timeout_ns, [state](Result<BackupManifest> manifest) { complete(*state, std::move(manifest)); });
  aspen::capi::cancel_with(*state, node->handle, id);
  return ASPEN_OK;
}

int32_t aspen_verify(const char* dir, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (dir == nullptr) return ASPEN_INVALID_ARGUMENT;
  auto state = aspen::capi::make_op(queue, tag, op);
  if (aspen::capi::Simulated* simulation = aspen::capi::simulated) {  // a thread would not replay
    complete(*state, simulation->verify(dir));
    return ASPEN_OK;
  }
  auto stop = std::make_shared<std::atomic<bool>>(false);
  state->set_cancel([stop] { *stop = true; });
  complete_on_thread(state, [stop, path = aspen::capi::given_path(dir)] {
    return aspen::node::verify_directory(path, [&stop] { return stop->load(); });
  });
  return ASPEN_OK;
}

int32_t aspen_salvage(const char* dir, uint8_t is_sole, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (dir == nullptr) return ASPEN_INVALID_ARGUMENT;
  if (aspen::capi::simulated != nullptr) return ASPEN_UNSUPPORTED;
  complete_on_thread(aspen::capi::make_op(queue, tag, op), [is_sole, path = aspen::capi::given_path(dir)] {
    return aspen::node::salvage_directory(path, is_sole != 0);
  });
  return ASPEN_OK;
}
