#include "core/modules/blob/open_readers.h"

#include "core/module/tasks.h"

namespace aspen::blob {

rt::Task<Result<std::shared_ptr<Reader>>> OpenReaders::open(rt::Cx& cx, std::string digest) {
  ASPEN_CO_TRY(auto reader, co_await Reader::open(cx, parts_, std::move(digest)));
  // Most readers of a pinned blob are gone before a notice is needed.
  if (reader->entry().pins.empty()) {
    Notices notices;
    for (const NodeId& node : reader->entry().nodes()) notices[node] = {reader->entry().digest};
    (void)co_await module::within(cx, kSilenceTime,
                                  [&](rt::Cx& task) { return send(task, std::move(notices)); });
  }
  due_.emplace(cx.after(kReaderNoticeDelay), reader);
  opened_.notify_all();
  co_return reader;
}

rt::Task<Result<>> OpenReaders::send(rt::Cx& cx, Notices notices) {
  rt::Region sending(cx);
  for (const auto& to : notices) {
    sending.spawn("blob notices", [this, &to](rt::Cx& task) -> rt::Task<Result<>> {
      for (const std::string& digest : to.second) {
        const Result<Bytes> sent = co_await parts_.members.read(task, to.first, Read{digest});
        if (task.cancelled() || (!sent && is_transient(sent.error()))) break;
      }
      co_return Result<>();
    });
  }
  co_await sending.close();
  co_return Result<>();
}

rt::Task<Result<>> OpenReaders::run(rt::Cx& cx) {
  for (;;) {
    if (due_.empty()) ASPEN_CO_CHECK(co_await opened_.wait(cx));
    ASPEN_CO_CHECK(co_await cx.sleep(kReaderNoticeDelay));
    Notices notices;
    while (!due_.empty() && due_.begin()->first <= cx.now()) {
      const std::shared_ptr<Reader> reader = due_.extract(due_.begin()).mapped().lock();
      if (reader == nullptr) continue;
      for (const NodeId& node : reader->entry().nodes()) notices[node].insert(reader->entry().digest);
      due_.emplace(cx.after(kReaderNoticePeriod), reader);
    }
    if (!notices.empty())
      parts_.context.background.spawn(
          "blob notices", [this, notices](rt::Cx& task) { return send(task, notices); },
          cx.after(kReaderNoticeTime));
  }
}

}  // namespace aspen::blob
