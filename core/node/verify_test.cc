// Every kind of object in a member's directory: what `verify` says after each kind of damage, and what a
// stale backup saves after a crash.
#include "core/node/verify.h"

#include <gmock/gmock.h>

#include <filesystem>
#include <list>
#include <regex>

#include "core/backup/backup_references.h"
#include "core/backup/backups.h"
#include "core/modules/blob/blobs.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/named_groups/group_key.h"
#include "core/modules/stores/stores.h"
#include "core/node/test_cluster.h"
#include "core/node/test_notes.h"

namespace aspen::node {
namespace {

namespace fs = std::filesystem;

class HoldingsTest : public ClusterTest {
 protected:
  static constexpr raft::GroupId kNumbered = 7;
  const raft::GroupId named_ = named_groups::number_of("team/notes");

  template <typename M, typename T, typename... Parameters>
  static T call(TestNode& node, rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...),
                std::type_identity_t<Parameters>... arguments) {
    auto result = node.with<M, T>([&](M& one, rt::Cx& cx) { return (one.*method)(cx, arguments...); });
    if (!result) throw std::runtime_error(result.error().to_string());
    return result.value();
  }
  static TestNode orders(TestNode& node) { return {{}, {}, node.node->store("orders")}; }

  void open_group(TestNode& node, raft::GroupId id) {
    ProgramGroup group{id, programs_.emplace_back().queue, true, 4};
    if (id == named_) group.name = "team/notes", group.key = "sixteen bytes or more";
    ASSERT_TRUE(
        wait_for<void>([&](auto done) { node.node->open_group(group, kCallTimeout, std::move(done)); }));
  }
  static Bytes propose(TestNode& node, raft::GroupId id) {
    return wait_for<Bytes>([&](auto done) { node.node->propose(id, "x", kCallTimeout, std::move(done)); })
        .value();
  }
  void create_all(TestNode& node) {
    call(node, &stores::Stores::create, "orders", 0);
    call(node, &eventlog::EventLogs::configure, "cache", {.durability = eventlog::Durability::memory});
    for (const raft::GroupId id : {kNumbered, named_}) open_group(node, id);
  }
  void write_all(TestNode& node) {
    const auto append = [](eventlog::EventLogs& logs, rt::Cx& cx) -> rt::Task<Result<eventlog::Appended>> {
      auto appending = logs.append("clicks", {Bytes(3000, 'c')}, {});
      co_return co_await appending(cx);
    };
    ASSERT_TRUE((node.with<eventlog::EventLogs, eventlog::Appended>(append)));
    ASSERT_TRUE(orders(node).put("key", "value"));
    for (const raft::GroupId id : {kNumbered, named_}) propose(node, id);
  }
  static std::string put_blob(TestNode& node, const Bytes& data, const std::string& code = "") {
    return call(node, &blob::Blobs::put, data, {.code = code}).digest;
  }

  // Copies a directory. Of a running node that is idle, the result is what a crash leaves.
  fs::path copy(const std::string& from, const std::string& to) {
    EXPECT_TRUE(eventually([&] {
      std::error_code renamed;  // a file, by the node
      fs::remove_all(root_.path(to));
      fs::copy(root_.path(from), root_.path(to), fs::copy_options::recursive, renamed);
      return !renamed;
    }));
    return root_.path(to);
  }
  static std::vector<fs::path> matching(const fs::path& folder, const std::string& pattern) {
    std::vector<fs::path> paths;
    const std::regex wanted(pattern);
    for (const fs::path& path : fs::directory_iterator(folder)) {
      if (std::regex_match(path.filename().string(), wanted)) paths.push_back(path);
    }
    EXPECT_FALSE(paths.empty()) << pattern << " in " << folder;
    return paths;
  }
  static std::string problems_in(const fs::path& dir) {
    return nlohmann::json::parse(verify_directory(dir, [] { return false; }).value().json)["problems"].dump();
  }

  std::list<Notes> programs_;
};

TEST_F(HoldingsTest, VerifyFindsEachDamageOfEachKind) {
  std::vector<TestNode> nodes = cluster(3, 8);
  TestNode& node = nodes[0];
  create_all(node);
  write_all(node);
  node.close();
  const fs::path older = copy("0", "older");
  reopen(node);
  for (const raft::GroupId id : {kNumbered, named_}) open_group(node, id);
  const std::string whole = put_blob(node, "whole"), coded = put_blob(node, "coded", "2+1");
  ASSERT_TRUE(eventually([&] { return fs::exists(root_.path("0/blobs/" + whole)); }));
  // Until the Raft logs are compacted, older files are no damage.
  for (int round = 0; round < 60; ++round) {
    write_all(node);
    std::this_thread::sleep_for(std::chrono::milliseconds(20));
  }
  for (TestNode& one : nodes) one.close();
  for (const char* intact : {"0", "1", "2", "older"})
    EXPECT_EQ(problems_in(root_.path(intact)), "[]") << intact;

  struct Kind {
    std::string folder, files, title;  // patterns of the folder and of one object's files
  };
  const Kind kinds[] = {{"logs", ".*(state|pages)", "clicks"},
                        {"stores", "1", "orders"},
                        {"groups", ".*state", "group 7"},
                        {"named-groups", ".*state", std::to_string(named_)},
                        {"named-groups-.*", ".*journal", std::to_string(named_)},
                        {"blobs", whole, whole + "|copies of blobs"},
                        {"blobs", coded + "[.].*", coded + "|copies of blobs"}};
  using Damage = std::function<void(const fs::path& folder, const Kind&)>;
  const auto remove = [](const fs::path& folder, const std::string& pattern) {
    for (const fs::path& path : matching(folder, pattern)) fs::remove_all(path);
  };
  const std::pair<const char*, Damage> damages[] = {
      {"no folder", [](auto& folder, auto&) { fs::remove_all(folder); }},
      {"an empty folder", [&](auto& folder, auto&) { remove(folder, ".*"); }},
      {"no object", [&](auto& folder, auto& kind) { remove(folder, kind.files); }},
      {"an emptied object",
       [&](auto& folder, auto& kind) {
         for (const fs::path& path : matching(folder, kind.files))
           fs::is_directory(path) ? remove(path, ".*") : fs::resize_file(path, 0);
       }},
      {"an older folder", [&](auto& folder, auto&) {
         fs::remove_all(folder);
         fs::copy(older / folder.filename(), folder, fs::copy_options::recursive);
       }}};
  for (const Kind& kind : kinds) {
    for (const auto& [name, damage] : damages) {
      const fs::path dir = copy("0", "damaged");
      damage(matching(dir, kind.folder).at(0), kind);
      EXPECT_THAT(problems_in(dir), testing::ContainsRegex(kind.title + "|is damaged"))
          << kind.folder << ": " << name;
    }
  }
}

TEST_F(HoldingsTest, WhatOnlyTheJournalListsIsVerifiedAndBackedUp) {
  std::vector<TestNode> nodes = cluster(2);  // so that each has every write
  TestNode& node = nodes[0];
  create_all(node);
  write_all(node);
  const Bytes data(blob::kChunkBytes + 1, 'b');
  const std::string digest = put_blob(node, data);
  EXPECT_EQ(problems_in(copy("0", "crashed")), "[]");
  for (TestNode& one : nodes) one.close();
  fs::remove(copy("crashed", "damaged") / "blobs" / digest);
  EXPECT_THAT(problems_in(root_.path("damaged")), testing::HasSubstr(digest));

  copy("crashed", "0");
  reopen(node);
  open_group(node, named_);
  const auto made = wait_for<BackupManifest>([&](auto done) {
    node.node->backup({.dir = root_.path("backup"), .stale = true}, 0, std::move(done));
  });
  ASSERT_TRUE(made) << made.error().to_string();
  ASSERT_EQ(list_omissions(made->omitted), "named group team/notes");
  EXPECT_EQ(problems_in(root_.path("backup")), "[]");

  NodeOptions restoring = options(Mode::embedded, "restored");
  restoring.restore_from = root_.path("backup");
  TestNode restored = open(restoring);
  EXPECT_EQ(orders(restored).value("key"), "value");
  EXPECT_EQ(call(restored, &eventlog::EventLogs::read, "clicks", {.from = eventlog::From::first}).at(0).data,
            Bytes(3000, 'c'));
  EXPECT_TRUE(call(restored, &blob::Blobs::get, digest, 0, 0) == data);
  open_group(restored, kNumbered);
  EXPECT_EQ(propose(restored, kNumbered), "xx");
  restored.close();
  EXPECT_EQ(problems_in(root_.path("restored")), "[]");
}

}  // namespace
}  // namespace aspen::node
