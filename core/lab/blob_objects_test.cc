// Blobs in outside storage: a copy goes only when its object is good, and an object only when nothing needs
// it.
#include <gmock/gmock.h>

#include <nlohmann/json.hpp>

#include "core/lab/operations/member_steps.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/reports/reports.h"
#include "core/modules/rpc/rpc.h"

namespace aspen::lab::operations {
namespace {

using blob::Blobs;
using testing::HasSubstr;

// The parameter is the blob's code.
class BlobObjects : public testing::TestWithParam<std::string> {
 protected:
  static constexpr DurationNs kSweepsTime = 40 * kSecond;
  static constexpr size_t kParts = 3;

  void SetUp() override {
    ASSERT_TRUE(cluster_.form());
    world_.run_for(2 * kSecond);
    attempt([this](rt::Cx& /*cx*/, Visit at) -> rt::Task<Result<>> {
      rpc::Rpc& rpc = module_at<rpc::Rpc>(at);
      at.engine->operations().spawn("storage", [this, &rpc](rt::Cx& task) { return serve(task, rpc); });
      co_return Result<>();
    });
    digest_ = call(&Blobs::put, data_, {.code = GetParam()}).value().digest;
    world_.run_for(2 * kSecond);
  }

  Bytes answer(const rpc::Request& request) {
    if (request.method == "write") {
      const size_t end = request.data.find('\n');
      Bytes& object = objects_[request.data.substr(0, end)] = request.data.substr(end + 1);
      if (damages_ && request.data[end - 1] == '2') object.back() ^= 1;
      return {};
    }
    const auto json = nlohmann::json::parse(request.data);
    const std::string path = json["path"];
    if (request.method == "delete") objects_.erase(path);
    if (!objects_.contains(path)) return R"({"size":null})";
    if (request.method == "stat") return nlohmann::json{{"size", objects_[path].size()}}.dump();
    return objects_[path].substr(json["offset"], json["length"]);
  }
  rt::Task<Result<>> serve(rt::Cx& cx, rpc::Rpc& rpc) {
    ASPEN_CO_TRY(const uint64_t service,
                 co_await rpc.serve(cx, "cold", {"read", "write", "stat", "delete"}, {}));
    for (;;) {
      ASPEN_CO_TRY(const std::vector<rpc::Request> requests, co_await rpc.next_requests(cx, service));
      if (requests.empty()) co_return Result<>();
      for (const rpc::Request& request : requests) {
        if (request.kind == rpc::RequestKind::unary)
          rpc.reply(service, request.call, answer(request), rpc::Encoding::raw);
      }
    }
  }

  // Once, on the client. Returns the error.
  std::string attempt(const VisitBody& body) {
    std::string error;
    const auto once = [&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      if (const Result<> done = co_await body(cx, at); !done) error = done.error().to_string();
      co_return Result<>();
    };
    EXPECT_TRUE(console_.insist("test", "command", once, cluster_.machines().back()));
    return error;
  }
  template <typename M, typename T, typename... Parameters>
  Result<T> call(rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...),
                 std::type_identity_t<Parameters>... arguments) {
    Result<T> result = fail(Code::INTERNAL, "it did not run");
    attempt([&](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
      result = co_await (module_at<M>(at).*method)(cx, arguments...);
      co_return Result<>();
    });
    return result;
  }
  Result<blob::Info> move() { return call(&Blobs::convert, digest_, {.outside = "cold"}); }
  size_t files() {
    size_t count = 0;
    for (size_t i = 0; i < cluster_.size(); ++i) {
      for (const auto& [name, bytes] : cluster_.member(i).disk().files_in("node/blobs"))
        count += name.starts_with(digest_);
    }
    return count;
  }
  void expect_after_sweeps(size_t on_members, size_t outside) {
    world_.run_for(kSweepsTime);
    EXPECT_EQ(files(), on_members);
    EXPECT_EQ(objects_.size(), outside);
    EXPECT_EQ(call(&Blobs::get, digest_, 0, 0), data_);
    EXPECT_EQ(attempt(require_health), "");
  }

  const Bytes data_ = blob_content("cold", 7500);
  std::string digest_;
  std::map<std::string, Bytes> objects_;
  bool damages_ = false;
  World world_{{.seed = 5}};
  Cluster cluster_{world_, {.members = 3, .blob_chunk_bytes = 1000}};
  FaultInjector injector_{world_, cluster_, FaultSet::none()};
  Console console_{world_, cluster_, injector_};
};

TEST_P(BlobObjects, ReplaceTheCopiesUntilTheBlobComesBack) {
  ASSERT_TRUE(move());
  expect_after_sweeps(0, kParts);
  ASSERT_TRUE(call(&Blobs::convert, digest_, {.code = GetParam()}));
  expect_after_sweeps(3, 0);
}

TEST_P(BlobObjects, ADamagedOneCostsNoCopy) {
  damages_ = true;
  const Result<blob::Info> moved = call(&Blobs::convert, digest_, {.outside = "cold"});
  ASSERT_FALSE(moved);
  EXPECT_THAT(moved.error().message, HasSubstr("reads back with other bytes"));
  expect_after_sweeps(3, 0);
}

TEST_P(BlobObjects, AMissingOneFailsHealthUntilAPut) {
  ASSERT_TRUE(move());
  objects_.erase(std::prev(objects_.end()));
  world_.run_for(kSweepsTime);
  EXPECT_THAT(attempt(require_health), testing::AllOf(HasSubstr(digest_), HasSubstr("is missing")));
  ASSERT_TRUE(call(&Blobs::put, data_, {}));
  expect_after_sweeps(3, 0);
}

TEST_P(BlobObjects, OutliveTheirBlobWhileABackupNamesThem) {
  ASSERT_TRUE(move());
  ASSERT_TRUE(call(&reports::Reports::report, "backups/a", {.succeeded_ms = 1, .keeps_since_ms = 1}));
  ASSERT_TRUE(call(&reports::Reports::retire, "backups/a"));
  ASSERT_TRUE(call(&Blobs::unpin, digest_, ""));
  world_.run_for(kSecond);
  EXPECT_EQ(call(&Blobs::collect, 0)->blobs, 1U);
  world_.run_for(kSweepsTime);
  EXPECT_EQ(objects_.size(), kParts);
  ASSERT_TRUE(call(&reports::Reports::retire, "backups/a/blobs"));
  world_.run_for(kSweepsTime);
  EXPECT_EQ(objects_.size(), 0U);
}

INSTANTIATE_TEST_SUITE_P(Forms, BlobObjects, testing::Values("", "2+1"));

}  // namespace
}  // namespace aspen::lab::operations
