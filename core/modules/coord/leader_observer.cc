#include "core/modules/coord/leader_observer.h"

#include "core/modules/coord/lock_rules.h"

namespace aspen::coord {

Result<Leader> leader_of(const Header& header) {
  ASPEN_TRY(LockState state, decode_state<LockState>(header.state));
  return state.taken == 0 ? Leader{} : Leader{std::move(state.value), state.token};
}

LeaderObserver::LeaderObserver(module::SystemStore& store, std::string name)
    : name_(std::move(name)),
      header_(store, {header_key(name_), header_key(name_) + '\0'},
              {.on_row = [this](const Bytes& /*key*/, const kv::Record* row) {
                if (const Result<> reported = ended_ ? *ended_ : report(row); !reported) ended_ = reported;
                ready_.set();
              }}) {}

Result<> LeaderObserver::report(const kv::Record* row) {
  ASPEN_TRY(const Header header, decode_state(row != nullptr ? BytesView(row->value) : BytesView(),
                                              Header{.kind = Kind::election}));
  ASPEN_CHECK(check_kind(name_, header.kind, Kind::election));
  ASPEN_TRY(Leader leader, leader_of(header));
  if (leader.token == 0 || std::exchange(token_, leader.token) == leader.token) return {};
  if (unread_.size() == kLeadersBuffered) unread_.pop_front();
  unread_.push_back(std::move(leader));
  return {};
}

rt::Task<Result<>> LeaderObserver::read(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await header_.refresh(cx));
  co_return ended_.value_or(Result<>());
}

rt::Task<Result<>> LeaderObserver::run(rt::Cx& cx) {
  Result<> result;
  while (result) {
    result = co_await header_.follow(cx);
    if (!result && result.error().code == Code::COMPACTED) result = co_await read(cx);
  }
  if (!ended_) ended_ = cx.cancelled() ? Result<>() : result;
  ready_.set();
  co_return Result<>();
}

rt::Task<Result<std::vector<Leader>>> LeaderObserver::next(rt::Cx& cx) {
  while (unread_.empty() && !ended_) {
    ready_.reset();
    ASPEN_CO_CHECK(co_await ready_.wait(cx));
  }
  if (unread_.empty() && ended_) ASPEN_CO_CHECK(Result<>(*ended_));
  const std::deque<Leader> leaders = std::exchange(unread_, {});
  co_return std::vector<Leader>(leaders.begin(), leaders.end());
}

}  // namespace aspen::coord
