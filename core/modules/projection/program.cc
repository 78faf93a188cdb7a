#include "core/modules/projection/program.h"

#include "core/base/codes.h"
#include "core/base/utf8.h"

namespace aspen::projection {

rt::Task<Result<Program::Answer>> Program::ask(rt::Cx& cx, std::vector<Work> batch) {
  first_id_ = last_id_ + 1;
  for (Work& work : batch) work.id = ++last_id_;
  offered_ = std::move(batch);
  answer_.reset();
  changed_.notify_all();
  while (!answer_) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  co_return std::move(*answer_);
}

rt::Task<Result<Bytes>> Program::ask_one(rt::Cx& cx, Work work) {
  std::vector<Work> batch;
  batch.push_back(std::move(work));
  ASPEN_CO_TRY(Answer answer, co_await ask(cx, std::move(batch)));
  if (answer.progress.failure) co_return aspen::fail(code::REMOTE_ERROR, "{}", *answer.progress.failure);
  co_return std::move(answer.data);
}

rt::Task<Result<>> Program::restore(rt::Cx& cx, Bytes state) {
  ASPEN_CO_CHECK(co_await ask_one(cx, {.kind = WorkKind::restore, .data = std::move(state)}));
  co_return Result<>();
}

rt::Task<Result<Reducer::Progress>> Program::apply(rt::Cx& cx, std::span<const eventlog::Record> records) {
  std::vector<Work> batch;
  batch.reserve(records.size());
  for (const eventlog::Record& record : records)
    batch.push_back(
        {.offset = record.offset, .time = record.time, .data = record.data, .log_id = record.log_id});
  ASPEN_CO_TRY(Answer answer, co_await ask(cx, std::move(batch)));
  co_return std::move(answer.progress);
}

rt::Task<Result<Bytes>> Program::snapshot(rt::Cx& cx) {
  return ask_one(cx, {.kind = WorkKind::snapshot});
}

rt::Task<Result<std::vector<Work>>> Program::next(rt::Cx& cx) {
  while (!closed_ && offered_.empty()) ASPEN_CO_CHECK(co_await changed_.wait(cx));
  if (closed_) offered_.clear();
  co_return std::exchange(offered_, {});
}

void Program::answer(uint64_t work, Bytes data) {
  if (answer_ || !offered_.empty() || work != last_id_) return;
  answer_ = Answer{{.folded = last_id_ + 1 - first_id_}, std::move(data)};
  changed_.notify_all();
}

void Program::fail(uint64_t work, std::string message) {
  if (answer_ || !offered_.empty() || work < first_id_ || work > last_id_) return;
  size_t size = std::min(message.size(), kFailureBytesMax);
  while (size > 0 && size < message.size() && utf8_character_size(message, size) == 0) --size;
  message.resize(size);
  answer_ = Answer{{work - first_id_, std::move(message)}};
  changed_.notify_all();
}

void Program::close() {
  closed_ = true;
  changed_.notify_all();
}

}  // namespace aspen::projection
