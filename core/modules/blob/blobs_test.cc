#include "core/modules/blob/blobs.h"

#include <gmock/gmock.h>

#include <filesystem>

#include "core/backup/backups.h"
#include "core/module/custodian.h"
#include "core/modules/blob/digest.h"
#include "core/node/test_cluster.h"
#include "core/node/verify.h"

namespace aspen::blob {
namespace {

using node::Mode;
using node::TestNode;
using testing::HasSubstr;

constexpr size_t kTestChunk = 1000;

Bytes content(size_t size, char seed = 0) {
  Bytes bytes(size, 0);
  for (size_t i = 0; i < size; ++i) bytes[i] = static_cast<char>(i % 251 + seed);
  return bytes;
}

// Calls a method of the node's module and waits.
template <typename T, typename... Parameters>
Result<T> call(TestNode& node, rt::Task<Result<T>> (Blobs::*method)(rt::Cx&, Parameters...),
               std::type_identity_t<Parameters>... arguments) {
  return node.with<Blobs, T>([&](Blobs& blobs, rt::Cx& cx) { return (blobs.*method)(cx, arguments...); });
}

class BlobsTest : public node::ClusterTest {
 protected:
  TestNode start(Mode mode, const std::string& name = "", const std::string& ticket = "") {
    node::NodeOptions chosen = options(mode, name, ticket);
    chosen.blob_chunk_bytes = kTestChunk;
    TestNode node = open(chosen);
    EXPECT_TRUE(call(node, &Blobs::configure, {.cache_bytes = 1}));
    return node;
  }
  void form(size_t size) {
    nodes_.push_back(start(Mode::found, "0"));
    ticket_ = nodes_[0].ticket().value();
    for (size_t i = 1; i < size; ++i) nodes_.push_back(start(Mode::join, std::to_string(i), ticket_));
  }
  TestNode client(const std::vector<std::string>& allow = {}) {
    return start(Mode::client, "", nodes_[0].ticket({.allow = crypto::parse_allow(allow).value()}).value());
  }
  static std::string put(TestNode& node, const Bytes& data, PutOptions options = {}) {
    const Result<Info> info = call(node, &Blobs::put, data, options);
    EXPECT_TRUE(info) << info.error().to_string();
    return info ? info->digest : "";
  }
  static Result<Bytes> get(TestNode& node, const std::string& digest) {
    return call(node, &Blobs::get, digest, 0, 0);
  }
  static std::string path(const TestNode& node, const std::string& name) {
    return node.options.dir + "/blobs/" + name;
  }
  static bool holds(const TestNode& node, const std::string& name) {
    return std::filesystem::exists(path(node, name));
  }
  static Bytes file(const TestNode& node, const std::string& name) {
    std::ifstream in(path(node, name), std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  static void damage(const TestNode& node, const std::string& digest, size_t offset) {
    std::fstream(path(node, digest), std::ios::in | std::ios::out | std::ios::binary).seekp(offset)
        << "damage";
  }
  static uint64_t counter(TestNode& node, const char* name) {
    return node.status()["modules"]["blobs"][name];
  }

  std::vector<TestNode> nodes_;
};

TEST_F(BlobsTest, ReadsRangesAndCollectsWhatHasNoPin) {
  TestNode node = start(Mode::embedded, "one");
  for (const size_t size : {0, 1, 1000, 1001, 20'000})
    EXPECT_EQ(get(node, put(node, content(size))), content(size));
  const Bytes data = content(4500, 1);
  const std::string digest = put(node, data, {.pin = "a"});
  EXPECT_EQ(call(node, &Blobs::get, digest, 999, 1002), data.substr(999, 1002));
  EXPECT_EQ(call(node, &Blobs::get, digest, 4400, UINT64_MAX), data.substr(4400));
  EXPECT_EQ(call(node, &Blobs::get, digest, UINT64_MAX, 5), "");
  EXPECT_THAT(call(node, &Blobs::pin, digest, "b", 0)->pins, testing::ElementsAre("a", "b"));
  EXPECT_TRUE(call(node, &Blobs::unpin, digest, "a"));
  EXPECT_EQ(call(node, &Blobs::collect, 0)->blobs, 0u);
  EXPECT_TRUE(call(node, &Blobs::unpin, digest, "b"));
  EXPECT_EQ(call(node, &Blobs::collect, 60 * kSecond)->blobs, 0u);
  EXPECT_EQ(call(node, &Blobs::collect, 0)->bytes, data.size());
  EXPECT_EQ(get(node, digest).error().code, Code::NOT_FOUND);
  EXPECT_FALSE(holds(node, digest));
  EXPECT_EQ(call(node, &Blobs::list, "")->size(), 5u);
  EXPECT_EQ(call(node, &Blobs::put, data, {.replicas = 2}).error().code, Code::INVALID_ARGUMENT);
}

TEST_F(BlobsTest, ReportsADamagedOnlyCopyAndHealsItWithAPut) {
  TestNode node = start(Mode::embedded, "one");
  const Bytes data = content(3000);
  const std::string digest = put(node, data);
  damage(node, digest, 1500);
  EXPECT_THAT(get(node, digest).error().to_string(), HasSubstr("CORRUPT: cannot read bytes 1000 to 2000"));
  EXPECT_EQ(call(node, &Blobs::get, digest, 2000, 0), data.substr(2000));
  node.close();
  const auto verify = [&] { return node::verify_directory(node.options.dir, [] { return false; }).value(); };
  EXPECT_THAT(verify().damage.value().message, HasSubstr(digest));
  reopen(node);
  put(node, data);
  EXPECT_EQ(get(node, digest), data);
  node.close();
  EXPECT_FALSE(verify().damage);
}

TEST_F(BlobsTest, AFullMemberRefusesAndKeepsWhatItHas) {
  TestNode node = start(Mode::embedded, "one");
  ASSERT_TRUE(call(node, &Blobs::configure, {.capacity_bytes = 5000}));
  const std::string digest = put(node, content(3000));
  EXPECT_THAT(call(node, &Blobs::put, content(3000, 1), {}).error().to_string(),
              testing::AllOf(HasSubstr("QUOTA_EXCEEDED"), HasSubstr("has no space")));
  EXPECT_EQ(counter(node, "used_bytes"), 3000u);
  EXPECT_EQ(get(node, digest), content(3000));
}

TEST_F(BlobsTest, AnIdleUploadIsDroppedAndFreesItsSpace) {
  form(1);
  TestNode sender = client();
  const uint64_t writer = call(sender, &Blobs::create, {}).value();
  const auto write = [&] {
    return sender.with<Blobs, void>([&](Blobs& blobs, rt::Cx& cx) -> rt::Task<Result<>> {
      auto writing = blobs.write(writer, content(kTestChunk));
      co_return co_await writing(cx);
    });
  };
  ASSERT_TRUE(write());
  ASSERT_TRUE(eventually([&] { return counter(nodes_[0], "used_bytes") == kTestChunk; }));
  ASSERT_TRUE(call(nodes_[0], &Blobs::configure, {.upload_idle = kMillisecond}));
  (void)write();  // the wait for the chunk after this one is short
  EXPECT_TRUE(eventually([&] { return counter(nodes_[0], "used_bytes") == 0; }));
  Result<> refused;
  ASSERT_TRUE(eventually([&] { return !(refused = write()); }));
  EXPECT_THAT(refused.error().to_string(), testing::AllOf(HasSubstr("UNAVAILABLE"), HasSubstr("was idle")));
}

TEST_F(BlobsTest, RepairsDamagedCopiesFromEachOtherAndReplacesALostOne) {
  form(3);
  TestNode reader = client();
  const Bytes data = content(6000);
  const std::string digest = put(reader, data, {.replicas = 2});
  std::ranges::partition(nodes_, [&](const TestNode& node) { return holds(node, digest); });
  ASSERT_FALSE(holds(nodes_[2], digest));
  for (size_t chunk = 0; chunk < 6; ++chunk) damage(nodes_[chunk / 3], digest, chunk * kTestChunk);
  EXPECT_EQ(get(reader, digest), data);
  EXPECT_TRUE(eventually([&] { return file(nodes_[0], digest) == data && file(nodes_[1], digest) == data; }));

  // The third member resumes an earlier copy, of which two chunks are good.
  nodes_[2].close();
  std::ofstream(path(nodes_[2], digest + ".part")) << data.substr(0, 2500);
  reopen(nodes_[2]);
  nodes_[0].close();
  ASSERT_TRUE(call(nodes_[1], &Blobs::configure, {.repair_after = 100 * kMillisecond}));
  EXPECT_EQ(get(reader, digest), data);
  EXPECT_TRUE(eventually([&] { return counter(nodes_[2], "fetched_chunks_total") > 0; }));
  EXPECT_EQ(counter(nodes_[2], "fetched_chunks_total"), 4u);
  EXPECT_EQ(file(nodes_[2], digest), data);
}

TEST_F(BlobsTest, RefusesACodeThatTheMembersCannotHold) {
  form(2);
  const auto refusal = [&](PutOptions options) {
    return call(nodes_[0], &Blobs::put, content(10), options).error().to_string();
  };
  EXPECT_THAT(refusal({.code = "2+1"}), HasSubstr("needs 3 members, and the cluster has 2"));
  EXPECT_THAT(refusal({.code = "2-1"}), HasSubstr("write it like 4+2"));
  EXPECT_THAT(refusal({.replicas = 2, .code = "2+1"}), HasSubstr("either a code or replicas"));
  EXPECT_TRUE(call(nodes_[0], &Blobs::list, "")->empty());
}

TEST_F(BlobsTest, ConvertsBetweenCopiesAndShardsOrKeepsItsForm) {
  form(3);
  TestNode user = client();
  const Bytes data = content(6001);
  const std::string digest = put(user, data);
  const auto all_use = [&](uint64_t bytes) {
    const auto uses = [&](TestNode& node) { return counter(node, "used_bytes") == bytes; };
    return eventually([&] { return std::ranges::all_of(nodes_, uses); });
  };
  ASSERT_TRUE(all_use(data.size()));

  ASSERT_TRUE(call(nodes_[2], &Blobs::configure, {.capacity_bytes = 8000}));
  EXPECT_EQ(call(user, &Blobs::convert, digest, {.code = "2+1"}).error().code, Code::QUOTA_EXCEEDED);
  EXPECT_TRUE(all_use(data.size()));
  EXPECT_EQ(call(user, &Blobs::stat, digest)->replicas, 3u);

  ASSERT_TRUE(call(nodes_[2], &Blobs::configure, {.capacity_bytes = UINT64_MAX}));
  const Result<Info> coded = call(user, &Blobs::convert, digest, {.code = "2+1"});
  ASSERT_TRUE(coded) << coded.error().to_string();
  EXPECT_EQ(std::tuple(coded->code, coded->shard_holders.size(), coded->holders.size()),
            std::tuple("2+1", 3u, 0u));
  EXPECT_TRUE(all_use(3001 + 7 * kHashBytes));
  EXPECT_EQ(call(user, &Blobs::list, "")->at(0).code, "2+1");
  EXPECT_EQ(call(user, &Blobs::get, digest, 1499, 2002), data.substr(1499, 2002));

  const Result<Info> full = call(user, &Blobs::convert, digest, {});
  ASSERT_TRUE(full) << full.error().to_string();
  EXPECT_EQ(std::tuple(full->code, full->holders.size()), std::tuple("", 3u));
  EXPECT_TRUE(all_use(data.size()));
  EXPECT_EQ(get(user, put(user, "", {.code = "2+1"})), "");
}

TEST_F(BlobsTest, ReplacesDamagedSwappedAndLostShards) {
  form(4);
  TestNode user = client();
  const Bytes data = content(4500);
  const std::string digest = put(user, data, {.code = "2+1"});
  const auto name = [&](uint32_t number) { return fmt::format("{}.2+1.{}", digest, number); };
  std::vector<Bytes> shards;
  for (uint32_t i = 0; i < 3; ++i) {
    const auto holder =
        std::ranges::find_if(nodes_, [&](const TestNode& node) { return holds(node, name(i)); });
    ASSERT_NE(holder, nodes_.end());
    std::swap(*holder, nodes_[i]);
    shards.push_back(file(nodes_[i], name(i)));
  }
  const auto repaired = [&](size_t node, uint32_t number) {
    return eventually([&] { return file(nodes_[node], name(number)) == shards[number]; });
  };
  damage(nodes_[0], name(0), 600);
  EXPECT_EQ(get(user, digest), data);
  EXPECT_TRUE(repaired(0, 0));
  std::ofstream(path(nodes_[1], name(1))) << shards[2];
  EXPECT_EQ(get(user, digest), data);
  EXPECT_TRUE(repaired(1, 1));

  nodes_[0].close();
  EXPECT_EQ(get(user, digest), data);
  for (size_t i = 1; i < 4; ++i)
    ASSERT_TRUE(call(nodes_[i], &Blobs::configure, {.repair_after = kSecond / 2}));
  ASSERT_TRUE(repaired(3, 0));

  damage(nodes_[1], name(1), 0);
  damage(nodes_[2], name(2), 0);
  const Result<Bytes> lost = get(user, digest);
  ASSERT_FALSE(lost);
  EXPECT_EQ(lost.error().code, Code::CORRUPT);
  EXPECT_EQ(call(user, &Blobs::get, digest, kTestChunk, 0), data.substr(kTestChunk));
}

TEST_F(BlobsTest, MovesTowardsReadersAndAwayFromAFullMember) {
  form(2);
  const std::string hot = put(nodes_[0], content(3000), {.replicas = 1});
  EXPECT_EQ(get(nodes_[1], hot), content(3000));
  EXPECT_FALSE(holds(nodes_[1], hot));
  for (int i = 0; i < 2; ++i) EXPECT_TRUE(get(nodes_[1], hot));
  EXPECT_TRUE(eventually([&] { return holds(nodes_[1], hot) && !holds(nodes_[0], hot); }));

  const std::string warm = put(nodes_[0], content(3000, 1), {.replicas = 1});
  const std::string cold = put(nodes_[0], content(3000, 2), {.replicas = 1});
  EXPECT_TRUE(get(nodes_[0], warm));
  ASSERT_TRUE(call(nodes_[0], &Blobs::configure, {.capacity_bytes = 6500}));
  EXPECT_TRUE(eventually([&] { return holds(nodes_[1], cold) && !holds(nodes_[0], cold); }));
  EXPECT_TRUE(holds(nodes_[0], warm));
  EXPECT_EQ(get(nodes_[0], cold), content(3000, 2));
}

// The other member does not know of its removal, as after a restart, so it confirms its copy.
TEST_F(BlobsTest, KeepsItsCopyWhileTheOtherHolderIsBeingRemoved) {
  form(2);
  const std::string hot = put(nodes_[0], content(3000), {.replicas = 1});
  const NodeId other = NodeId::parse(nodes_[1].facts.id).value();
  nodes_[0].node->post([other](module::ModuleSet& modules) {
    static_cast<module::Module&>(modules.get<Blobs>()).custodian()->leave_until(other, kNever);
  });
  for (int i = 0; i < 3; ++i) EXPECT_TRUE(get(nodes_[1], hot));
  EXPECT_TRUE(eventually([&] { return holds(nodes_[1], hot); }));
  std::this_thread::sleep_for(std::chrono::seconds(1));  // for the notice of the new copy
  EXPECT_TRUE(holds(nodes_[0], hot));
  EXPECT_EQ(counter(nodes_[0], "maintenance_failing"), 0);
}

TEST_F(BlobsTest, AnExpiredPinGivesNoAccess) {
  form(1);
  TestNode tenant = client({"blob-read:app/", "blob-write:app/"});
  const std::string lent = put(nodes_[0], content(2000));
  ASSERT_TRUE(call(nodes_[0], &Blobs::pin, lent, "app/loan", 1));
  EXPECT_EQ(call(tenant, &Blobs::pin, lent, "app/loan", 0).error().code, Code::PERMISSION_DENIED);
}

TEST_F(BlobsTest, TicketsLimitPinsAndReads) {
  form(1);
  TestNode tenant = client({"blob-read:app/", "blob-write:app/"});
  TestNode other = client({"kv-read"});
  const std::string secret = put(nodes_[0], content(2000));
  const std::string own = put(tenant, content(2000, 1));
  ASSERT_TRUE(call(nodes_[0], &Blobs::pin, own, "hidden", 0));
  EXPECT_EQ(get(tenant, own), content(2000, 1));
  const std::vector<Info> listed = call(tenant, &Blobs::list, "").value();
  ASSERT_EQ(listed.size(), 1u);
  EXPECT_THAT(listed[0].pins, testing::ElementsAre("app/default"));
  for (const Error& error :
       {get(tenant, secret).error(), call(tenant, &Blobs::pin, secret, "app/x", 0).error(),
        call(tenant, &Blobs::unpin, secret, "default").error(), call(other, &Blobs::collect, 0).error(),
        call(tenant, &Blobs::link, "disk:file", {}).error(), get(other, own).error(),
        call(other, &Blobs::list, "").error(), call(other, &Blobs::put, "x", {}).error()}) {
    EXPECT_EQ(error.code, Code::PERMISSION_DENIED) << error.message;
  }
}

TEST_F(BlobsTest, VerifiesOutsideStorage) {
  TestNode node = start(Mode::embedded, "one");
  std::filesystem::create_directories(root_.path("outside/sub"));
  std::ofstream(root_.path("outside/sub/file")) << content(3000);
  ASSERT_TRUE(call(node, &Blobs::serve_files, "disk", root_.path("outside")));
  const Info info = call(node, &Blobs::link, "disk:sub/file", {}).value();
  EXPECT_EQ(get(node, info.digest), content(3000));
  EXPECT_FALSE(holds(node, info.digest));
  std::ofstream(root_.path("outside/sub/file")) << content(3000, 1);
  EXPECT_THAT(get(node, info.digest).error().to_string(), HasSubstr("damaged in outside storage"));
  EXPECT_THAT(call(node, &Blobs::link, "disk:../outside/sub/file", {}).error().message,
              HasSubstr("relative"));
  EXPECT_THAT(call(node, &Blobs::link, "disk:absent", {}).error().message, HasSubstr("No such file"));
}

TEST_F(BlobsTest, ABackupHasTheBlobsOfAllMembers) {
  form(2);
  const std::vector<Bytes> all{content(0), content(2500), content(3000, 1)};
  std::vector<std::string> digests;
  for (size_t i = 0; i < all.size(); ++i) digests.push_back(put(nodes_[i % 2], all[i], {.replicas = 1}));
  TestNode admin = client({"admin"});
  const auto made = node::wait_for<node::BackupManifest>(
      [&](auto done) { admin.node->backup({.dir = root_.path("backup")}, 0, std::move(done)); });
  ASSERT_TRUE(made) << made.error().to_string();
  node::NodeOptions restoring = options(Mode::embedded, "restored");
  restoring.restore_from = root_.path("backup");
  TestNode restored = open(restoring);
  for (size_t i = 0; i < all.size(); ++i) {
    EXPECT_EQ(get(restored, digests[i]), all[i]);
    EXPECT_TRUE(eventually([&] { return call(restored, &Blobs::stat, digests[i])->holders.size() == 1; }));
  }
  std::fstream(root_.path("backup/" + made->files.back().name), std::ios::in | std::ios::out).seekp(200)
      << "damage";
  EXPECT_TRUE(node::verify_directory(root_.path("backup"), [] { return false; })->damage);
}

}  // namespace
}  // namespace aspen::blob
