#include "core/lab/workloads/store_pin_load.h"

#include "core/crypto/store_name.h"
#include "core/lab/operations/part.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/blob/catalog.h"
#include "core/modules/blob/store_pin.h"
#include "core/modules/stores/limits.h"

namespace aspen::lab {
namespace {

constexpr const char* kPinningStore = "files";
constexpr const char* kKeysNameBlobs = "keys name pinned blobs";
constexpr uint64_t kSharedFiles = 5;
constexpr DurationNs kLateCommitMax = 3 * stores::kHoldTime;

Bytes file_content(const std::string& key) {
  return operations::blob_content(key, 100);
}

std::string file_digest(const std::string& key) {
  return operations::blob_digest(file_content(key));
}

std::string shared_file(Random& random) {
  return fmt::format("file/{}", random.below(kSharedFiles));
}

rt::Task<Result<blob::Info>> upload_file(rt::Cx& cx, Visit at, const std::string& key) {
  return operations::module_at<blob::Blobs>(at).put(cx, file_content(key), {.pin = "upload", .ttl = kSecond});
}

std::vector<kv::Op> file_ops(const std::string& key, bool remove) {
  return {{.kind = remove ? kv::Op::Kind::erase : kv::Op::Kind::put, .key = key},
          blob::pin_op(file_digest(key), {.pin = key, .remove = remove}).value()};
}

}  // namespace

void StorePinLoad::visit(Random& random) {
  const bool late = random.chance(0.05);
  const auto body = [this, late](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    if (at.dead() || stopped_) co_return Result<>();
    if (!created_) {
      ASPEN_CO_CHECK(co_await operations::create_store(cx, at, kPinningStore, 3));
      created_ = true;
    }
    const auto act = late                    ? &StorePinLoad::commit_late
                     : at.random.chance(0.7) ? &StorePinLoad::change
                                             : &StorePinLoad::read;
    const Result<> done = co_await (this->*act)(cx, at);
    if (done || at.dead() || is_circumstance(done.error())) co_return done;
    constexpr std::array kExpected{Code::NOT_FOUND, Code::QUOTA_EXCEEDED, Code::UNSUPPORTED};
    if (std::ranges::count(kExpected, done.error().code) == 0)
      world_.violate(kKeysNameBlobs, done.error().to_string());
    co_return done;
  };
  if (!late) return lab::visit(world_, cluster_, random, "pinner", body);
  const std::vector<Machine*> machines = cluster_.machines();
  lab::visit(world_, cluster_, *machines[random.below(machines.size())], Random(random.next()),
             kLateCommitMax + (5 * kSecond), "late pinner", body);
}

rt::Task<Result<>> StorePinLoad::change(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kPinningStore));
  const std::string key = shared_file(at.random), other = shared_file(at.random);
  ASPEN_CO_CHECK(co_await upload_file(cx, at, key));
  kv::Transaction either{.compares = {kv::key_absent(shared_file(at.random))},
                         .then = file_ops(key, false),
                         .otherwise = file_ops(other, true)};
  // No later transaction makes up for a lost pin of this one.
  if (at.random.chance(0.3)) {
    const std::string once = fmt::format("once/{}", ++files_);
    ASPEN_CO_CHECK(co_await upload_file(cx, at, once));
    std::ranges::copy(file_ops(once, false), std::back_inserter(either.then));
    std::ranges::copy(file_ops(once, false), std::back_inserter(either.otherwise));
  }
  ASPEN_CO_CHECK(co_await store.router->write(cx, {.transaction = either}));
  co_return Result<>();
}

// As a client that is suspended between its hold and its commit.
rt::Task<Result<>> StorePinLoad::commit_late(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kPinningStore));
  const std::string key = fmt::format("late/{}", ++files_);
  blob::DeferredPin step{.pin = crypto::name_in_store(kPinningStore, key), .hold = at.random.next()};
  ASPEN_CO_CHECK(co_await upload_file(cx, at, key));
  ASPEN_CO_TRY(kv::Op op, blob::pin_op(file_digest(key), {.pin = blob::hold_name(step.pin, step.hold)}));
  ASPEN_CO_TRY(const kv::WriteReply held, co_await at.router().write(cx, {.transaction = {.then = {op}}}));
  ASPEN_CO_CHECK(co_await cx.sleep(static_cast<DurationNs>(at.random.below(kLateCommitMax))));
  step.held_at = held.revision;
  op.value = codec::encode(step);
  ASPEN_CO_CHECK(co_await store.router->write(cx, {.transaction = {.then = {{.key = key}, op}}}));
  co_return Result<>();
}

rt::Task<Result<>> StorePinLoad::read(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kPinningStore));
  blob::Blobs& blobs = operations::module_at<blob::Blobs>(at);
  const std::string key = shared_file(at.random);
  ASPEN_CO_TRY(const kv::GetReply before, co_await store.router->get(cx, {key}));
  ASPEN_CO_CHECK(co_await blobs.collect(cx, 0));
  const Result<blob::Info> info = co_await blobs.stat(cx, file_digest(key));
  if (!before.record || info || info.error().code != Code::NOT_FOUND) co_return Result<>();
  ASPEN_CO_TRY(const kv::GetReply after, co_await store.router->get(cx, {key}));
  if (!at.dead() && after.record && after.record->create_revision == before.record->create_revision)
    world_.violate(kKeysNameBlobs, fmt::format("the blob of {} was collected", key));
  co_return Result<>();
}

rt::Task<Result<>> StorePinLoad::audit(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(const node::StoreClient store, co_await operations::open_store(cx, at, kPinningStore));
  std::set<std::string> pins;
  for (std::string after;;) {
    ASPEN_CO_TRY(const auto page, co_await operations::module_at<blob::Blobs>(at).list(cx, after));
    if (page.empty()) break;
    after = page.back().digest;
    for (const blob::Info& info : page) pins.insert(info.pins.begin(), info.pins.end());
  }
  ASPEN_CO_TRY(const auto keys, co_await operations::read_store_keys(cx, store, ""));
  pins.erase("upload");  // it outlasts a clock that was set back
  for (const kv::KeyRecord& one : keys) {
    if (pins.erase(crypto::name_in_store(kPinningStore, one.key)) == 0)
      world_.violate(kKeysNameBlobs, fmt::format("the blob of {} has no pin", one.key));
  }
  if (!pins.empty()) world_.violate("no pin leaks", fmt::format("{} is left", *pins.begin()));
  co_return Result<>();
}

void StorePinLoad::finish() {
  if (!created_) return;
  world_.set_buggify(0, 0);  // leaders that keep changing can each miss their sweep
  world_.run_for(kLateCommitMax + stores::kHoldTime);
  const auto audited = std::make_shared<bool>(false);
  const auto body = [this, audited](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
    const Result<> done = co_await audit(cx, at);
    if (!done && !at.dead()) world_.violate(kKeysNameBlobs, done.error().to_string());
    *audited = true;
    co_return Result<>();
  };
  lab::visit(world_, cluster_, cluster_.member(0), Random(0), kNever, "pin audit", body);
  if (!world_.run_until([&] { return *audited; }, stores::kHoldTime))
    world_.violate(kKeysNameBlobs, "the last reads did not end");
}

}  // namespace aspen::lab
