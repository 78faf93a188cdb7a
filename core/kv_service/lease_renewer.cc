#include "core/kv_service/lease_renewer.h"

#include "core/base/defaults_gen.h"
#include "core/base/log.h"
#include "core/base/loss.h"
#include "core/rt/idle_time.h"

namespace aspen::node {

LeaseRenewer::Keep::~Keep() {
  if (!place_) return;
  const kv::LeaseId id = (*place_)->first;
  renewer_.keeping_.erase(*place_);
  if (!renewer_.keeping_.contains(id)) renewer_.plan_.drop(id);
}

Result<std::unique_ptr<LeaseRenewer::Keep>> LeaseRenewer::begin(kv::LeaseId id) {
  if (keeping_.size() >= kKeepsMax) {
    return fail(Code::OVERLOADED, "{} leases are kept by this node; at most {}", keeping_.size(), kKeepsMax);
  }
  plan_.add(id, executor_.now());
  wake_.set();
  return std::make_unique<Keep>(*this, id);
}

rt::Task<Result<>> LeaseRenewer::keep(rt::Cx& cx, Result<std::unique_ptr<Keep>> keep) {
  if (!keep) co_return std::unexpected(keep.error());
  auto how = co_await (*keep)->ended_.recv(cx);
  co_return how ? *std::move(how) : std::unexpected(std::move(how).error());
}

void LeaseRenewer::end(kv::LeaseId id, const Result<>& how) {
  plan_.drop(id);
  auto [first, last] = keeping_.equal_range(id);
  for (auto one = first; one != last; ++one) {
    one->second->place_.reset();
    one->second->ended_.set(how);
  }
  keeping_.erase(first, last);
}

TimeNs LeaseRenewer::next_end() const {
  return defaults_.is_on(defaults::kPatientLeases) ? kNever : plan_.next_end();
}

void LeaseRenewer::end_overdue() {
  for (kv::LeaseId id : plan_.take_ended(executor_.env().now())) {
    report_loss(
        "lease {} was not renewed in time, so its renewal has stopped and its keys will be deleted; "
        "grant a new lease and write them again",
        id);
    end(id,
        fail(Code::DEADLINE_EXCEEDED, "lease {} could not be renewed in its time: it may have run out", id));
  }
  end_timer_.arm(next_end());
}

rt::Task<Result<>> LeaseRenewer::run(rt::Cx& cx) {
  TimeNs renewed = 0;
  const auto is_cut_off = [&] {
    return next_end() != kNever && cx.env().now() - renewed > rt::IdleTime::kKeptAgeMax;
  };
  const rt::IdleWait idle = rt::idle_wait(
      executor_, "kept lease",
      [&](DurationNs) { return is_cut_off() ? next_end() - cx.env().now() : kNever; },
      [&](DurationNs time) {
        if (!is_cut_off()) return;
        plan_.skip(time);
        end_timer_.arm(next_end());
      });
  for (;;) {
    std::vector<kv::LeaseId> ids = plan_.take_due(cx.now(), kLeasesKeptMax);
    if (ids.empty()) {
      timer_.arm(plan_.next_due());
      ASPEN_CO_CHECK(co_await wake_.wait(cx));
      wake_.reset();
      continue;
    }
    TimeNs asked = cx.now();
    auto kept = co_await router_.keep_alive(cx, ids);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!kept)
      log(LogLevel::warn, "{} leases are not renewed any more: {}", ids.size(), kept.error().to_string());
    if (!kept) {
      for (kv::LeaseId id : ids) end(id, std::unexpected(kept.error()));
      continue;
    }
    renewed = asked;
    for (kv::LeaseId gone : plan_.renewed(ids, kept->ttls, asked)) {
      end(gone, fail(Code::NOT_FOUND, "lease {} does not exist any more", gone));
    }
    end_timer_.arm(next_end());
  }
}

}  // namespace aspen::node
