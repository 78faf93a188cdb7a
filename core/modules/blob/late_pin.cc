#include "core/modules/blob/late_pin.h"

#include "core/base/mutant.h"

namespace aspen::blob {
namespace {

constexpr uint32_t kQuestionsMax = 8;

}  // namespace

bool LatePinGuard::may_pin(const Entry& entry, const std::string& pin) {
  if (entry.released == 0 && std::ranges::count(entry.pins, pin, &Pin::name) > 0) return true;
  if (!sender_.take()) return false;
  if (version_ < kConfirmVersion || ASPEN_MUTANT("blob-late-holder-pins"))
    return parts_.wall_now() - ended_ <= kSilenceTime / 2 || entry.released < ended_;
  // A collected entry leaves no trace, so an answer expires. Each lasts twice as long, for slow links.
  const bool recent = parts_.context.executor.now() - asked_at_ <= (kSilenceTime / 2) * (1U << questions_);
  return recent && (questions_ == 0 || entry.released == released_);
}

rt::Task<Result<Entry>> LatePinGuard::update(rt::Cx& cx, const Layout& layout, std::string pin,
                                             Catalog::Edit edit) {
  for (;; ++questions_) {
    bool refused = false;
    const auto guarded = [&](Entry& entry) -> Result<bool> {
      if (may_pin(entry, pin)) return edit(entry);
      refused = true;
      released_ = entry.released;
      return fail(Code::UNAVAILABLE, "blob {} may have been unpinned during a slow put; put it again",
                  entry.digest);
    };
    Result<Entry> stored = co_await parts_.catalog.update(cx, layout.digest, guarded, &layout);
    if (!refused || version_ < kConfirmVersion || questions_ == kQuestionsMax) co_return stored;
    asked_at_ = cx.now();
    sender_.send(codec::encode(Done{}));
    if (!co_await sender_.next(cx, kAnswerTime)) co_return stored;
  }
}

}  // namespace aspen::blob
