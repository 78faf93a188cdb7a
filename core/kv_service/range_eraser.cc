#include "core/kv_service/range_eraser.h"

#include <algorithm>

#include "core/base/mutant.h"
#include "core/module/progress.h"

namespace aspen::node {
namespace {

constexpr uint32_t kStepKeys = 500;

Error interrupted(const RangeErased& erased, const Error& error) {
  const Applied applied = erased.keys > 0 ? Applied::MAYBE : error.applied;
  return Error(error.code, applied, fmt::format("{}; {} keys are deleted", error.message, erased.keys));
}

rt::Task<Result<kv::WriteReply>> write_step(rt::Cx& cx, Router& router, kv::Command command) {
  co_return co_await module::run_step(cx,
                                      [&](rt::Cx& task) { return router.write(task, std::move(command)); });
}

rt::Task<Result<RangeErased>> erase_in_one_step(rt::Cx& cx, Router& router, kv::KeyRange range,
                                                std::vector<kv::Op> guards) {
  kv::Command command;
  command.transaction.then = {{.kind = kv::Op::Kind::erase_range, .range = {range.start, range.end}}};
  std::ranges::copy(guards, std::back_inserter(command.transaction.then));
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await write_step(cx, router, std::move(command)));
  RangeErased erased;
  erased.keys = reply.results.at(0).count;
  erased.revision = reply.revision;
  co_return erased;
}

}  // namespace

rt::Task<Result<RangeErased>> erase_range(rt::Cx& cx, Router& router, kv::KeyRange range,
                                          std::vector<kv::Op> guards) {
  RangeErased erased;
  uint32_t step = kStepKeys;
  for (bool more = true, first = true; more;) {
    auto page = co_await module::run_step(cx, [&](rt::Cx& task) {
      return router.range(task, {.start = range.start, .end = range.end, .limit = step, .keys_only = true});
    });
    // A ticket may write keys that it cannot list.
    if (!page && page.error().code == Code::PERMISSION_DENIED && erased.keys == 0) {
      co_return co_await erase_in_one_step(cx, router, std::move(range), std::move(guards));
    }
    if (!page) co_return std::unexpected(interrupted(erased, page.error()));
    erased.revision = std::max(erased.revision, page->revision);
    if (page->entries.empty()) break;
    more = page->more;
    if (std::exchange(first, false)) {
      Result<RangeErased> all = co_await erase_in_one_step(cx, router, range, guards);
      if (all) co_return all;
      if (all.error().code != Code::LIMIT_EXCEEDED)
        co_return std::unexpected(interrupted(erased, all.error()));
    }
    const Bytes end = page->entries.back().key + '\0';
    kv::Command command;
    command.transaction.then = {
        {.kind = kv::Op::Kind::erase_range, .range = {.start = range.start, .end = end}}};
    std::ranges::copy(guards, std::back_inserter(command.transaction.then));
    auto reply = co_await write_step(cx, router, std::move(command));
    // Of large values there may be too many.
    if (!reply && reply.error().code == Code::LIMIT_EXCEEDED && step > 1) {
      step = std::max<uint32_t>(1, step / 4);
      more = true;
      continue;
    }
    if (!reply) co_return std::unexpected(interrupted(erased, reply.error()));
    erased.keys += reply->results.at(0).count;
    erased.revision = reply->revision;
    if (ASPEN_MUTANT("node-erases-one-step")) break;
    range.start = end;
  }
  co_return erased;
}

}  // namespace aspen::node
