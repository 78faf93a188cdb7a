#include <gtest/gtest.h>

#include <filesystem>
#include <random>

#include "layers/ci/artifact_paths.hpp"
#include "layers/ci/folder.hpp"
#include "layers/ci/ledger.hpp"
#include "layers/ci/masker.hpp"
#include "layers/ci/pipeline.hpp"
#include "layers/ci/run.hpp"

namespace ci {
namespace {

std::vector<Step> parsed(const string& text) {
  const PipelineFile file{"ci.json", text};
  return steps_of(parse_json_pipeline(file), file);
}

TEST(Pipeline, AMistakeIsReportedWithItsLine) {
  // The first step mentions the second in its script, and has fields of the same names.
  const string head =
      "{\"steps\": {\n\"a\": {\"run\": \"echo \\\"b\\\": {\", \"env\": {\"b\": \"1\"}},\n\"b\": {\n";
  const std::vector<std::pair<string, string>> cases{
      {R"("run": "x",)"
       "\n"
       R"("retries": -1)",
       "ci.json:5: steps.b.retries: must be a whole"},
      {R"("run": "x", "nedes": [])", "ci.json:4: steps.b.nedes: is unknown"},
      {R"("run": "x", "needs": ["c"])", "ci.json:4: steps.b.needs: there is no step `c`"},
      {R"("run": "x", "needs": ["b"])", "ci.json:4: steps.b.needs: the step waits for itself"},
      {R"("run": "x", "artifacts": ["../x"])", "ci.json:4: steps.b.artifacts: `../x` must be a path"},
      {R"("run": "x", "artifacts": ["/x"])", "ci.json:4: steps.b.artifacts: `/x` must be a path"},
      {R"("run": "x", "secrets": ["../other/A"])", "ci.json:4: steps.b.secrets:"},
      {R"("run": "x", "timeout": "25h")", "ci.json:4: steps.b.timeout:"},
      {R"("run": "x", "timeout": "soon")", "ci.json:4: steps.b.timeout:"},
      {R"("run": "x\u0000")", "ci.json:4: steps.b.run: contains a NUL"},
      {R"("run": "x", "stage": "late")", "ci.json:4: steps.b.stage: must be one of"},
      {R"("executor": "nix", "flake": "github:a/b")", "ci.json:4: steps.b.flake: must be in the checkout"},
      {R"("executor": "vm", "run": "x", "network": true)", "ci.json:4: steps.b.network:"},
      {R"("env": {})", "ci.json:3: steps.b: needs `run`"},
      {R"("run" "x")", "ci.json:4: "},
  };
  for (const auto& [body, expected] : cases) {
    try {
      parsed(head + body + "}}}");
      ADD_FAILURE() << "accepted: " << body;
    } catch (const PipelineError& error) {
      EXPECT_EQ(string(error.what()).substr(0, expected.size()), expected) << error.what();
    }
  }
  for (const char* text : {"", "[]", "{}", R"({"steps": {}})", R"({"steps": {"a": 1}})"})
    EXPECT_THROW(parsed(text), PipelineError) << text;
}

TEST(Pipeline, ACycleThroughStagesIsRefused) {
  EXPECT_THROW(parsed(R"({"stages": ["x", "y"], "steps": {"a": {"run": ":", "stage": "y"},
      "b": {"run": ":", "stage": "x", "needs": ["a"]}}})"),
               PipelineError);
}

TEST(Pipeline, AStepThatNeedsAnOmittedOneIsOmitted) {
  const auto steps = parsed(R"({"stages": ["x", "y"], "steps": {
      "sign": {"run": ":", "stage": "x", "refs": ["refs/tags/*"]}, "test": {"run": ":", "stage": "x"},
      "publish": {"run": ":", "stage": "y", "needs": ["sign"]}, "report": {"run": ":", "stage": "y"}}})");
  EXPECT_EQ(steps_for(steps, "refs/tags/v1").size(), 4U);
  const auto branch = steps_for(steps, "refs/heads/main");
  ASSERT_EQ(branch.size(), 2U);
  EXPECT_EQ(branch[1].name, "report");
  EXPECT_EQ(branch[1].needs, Strings{"test"});
}

TEST(Artifacts, TakeTheUsualSpellingsAndGlobs) {
  const Folder folder(testing::TempDir());
  const string root = folder.path() + "/work";
  for (const string path : {"dist/a.whl", "dist/sub/b.whl", "dist/.c.whl", "[id].js", "d.js"})
    folder.create("work/" + path, false);
  const std::set<string> dist{"dist/a.whl", "dist/sub/b.whl", "dist/.c.whl"};
  EXPECT_EQ(find_artifacts(root, {"."}).files.size(), 5U);
  std::filesystem::create_directory_symlink("dist", root + "/link");
  const std::map<string, std::set<string>> cases{{"dist", dist},
                                                 {"dist/", dist},
                                                 {"./dist", dist},
                                                 {".//dist/.", dist},
                                                 {"/work/dist", dist},
                                                 {"dist/**", dist},
                                                 {"dist/**/*", dist},
                                                 {"dist/*.whl", {"dist/a.whl"}},
                                                 {"*/[a-c].wh?", {"dist/a.whl"}},
                                                 {"**/*.whl", {"dist/a.whl", "dist/sub/b.whl"}},
                                                 {"dist/*", {"dist/a.whl", "dist/sub/b.whl"}},
                                                 {"[id].js", {"[id].js"}}};
  for (const auto& [pattern, files] : cases) {
    EXPECT_TRUE(is_artifact_pattern(pattern)) << pattern;
    EXPECT_EQ(find_artifacts(root, {pattern}).files, files) << pattern;
  }
  for (const char* pattern : {"*.zip", "link", "link/*.whl", "link/a.whl", ".*/tmp"}) {
    EXPECT_THROW(find_artifacts(root, {pattern}), Error) << pattern;
    EXPECT_EQ(find_artifacts(root, {pattern, "d.js"}, false).files, std::set<string>{"d.js"}) << pattern;
  }
  for (const char* pattern : {"", "/", "/work//etc", "a/../..", "!a", "~/a", "*.{a,b}", "a-$CI_RUN.tar"})
    EXPECT_FALSE(is_artifact_pattern(pattern)) << pattern;
}

TEST(Artifacts, PatternsCoverWhatTheyWouldKeep) {
  for (const char* pattern : {".", "d", "d/", "d/**", "d/**/*", "d/*", "**/*.js", "d/**/a.js", "*/e/a.j?"})
    EXPECT_TRUE(patterns_cover({"other", pattern}, "d/e/a.js")) << pattern;
  for (const char* pattern : {"e", "d/*.js", "d/e/a.js/b", "**/*.xml", "d/e/[ab].js"})
    EXPECT_FALSE(patterns_cover({pattern}, "d/e/a.js")) << pattern;
  EXPECT_TRUE(patterns_cover({"d/**/*"}, "d/.a"));
  EXPECT_FALSE(patterns_cover({"d/*", "**/*.js"}, "d/.a/b.js"));
  EXPECT_FALSE(patterns_cover({"*"}, ""));
}

TEST(Artifacts, OnlyFoldersThatNeedItBecomeArchives) {
  const Folder folder(testing::TempDir());
  const string root = folder.path() + "/work";
  for (int i = 0; i < 250; ++i) folder.create("work/site/pages/" + std::to_string(i) + ".html", false);
  for (const string path : {"app", "lib/x.so.1", "odd/\xff", "site-map/a"})
    folder.create("work/" + path, false);
  std::filesystem::create_symlink("x.so.1", root + "/lib/x.so");
  const auto summary = [&](const Strings& patterns) {
    const FoundArtifacts found = find_artifacts(root, patterns);
    string text = std::to_string(found.files.size());
    for (const auto& [path, entries] : found.archives) text += " " + path + std::to_string(entries.size());
    return text;
  };
  EXPECT_EQ(summary({"site", "site/pages/*", "site/pages/1.html"}), "250");
  EXPECT_EQ(summary({"site", "site-map", "site/pages/*"}), "1 site/252");
  EXPECT_EQ(summary({"app", "**/*.html"}), "1 ./250");
  EXPECT_EQ(summary({"app", "lib/*.so*", "odd"}), "1 lib/2 odd/2");
}

TEST(Transitions, OnlyFailuresUseRetriesAndLossesHaveTheirOwnLimit) {
  ci::Run run{.steps = {{.name = "a", .retries = 1}, {.name = "b", .needs = {"a"}}}};
  const auto attempt = [&](Ending ending) {
    run.steps[0].begin_attempt("r", 1);
    run.steps[0].end_attempt(ending, "", 2);
    run.advance(2);
    return run.state + " " + run.steps[0].state + " " + run.steps[1].state;
  };
  for (const Ending ending :
       {Ending::kHandedBack, Ending::kFailed, Ending::kLost, Ending::kLost, Ending::kHandedBack})
    EXPECT_EQ(attempt(ending), "running queued waiting");
  EXPECT_THROW(run.retry(), Error);
  EXPECT_EQ(attempt(Ending::kLost), "failed failed skipped");
  run.retry();
  EXPECT_EQ(attempt(Ending::kFailed), "running queued waiting");
  EXPECT_EQ(attempt(Ending::kPassed), "running passed queued");
}

TEST(Methods, ReadAndChangeARun) {
  const Folder folder(testing::TempDir());
  const aspen::Node node = aspen::open(folder.path() + "/work").get();
  node.plugin_load("ci").get();
  const auto call = [&](const string& method, Json request) {
    request["repo"] = "shop";
    return Json::parse(node.plugin_call("ci." + method, request.dump(), true, {.timeout = 100s}).get().data);
  };
  const Ledger ledger(node, "ci/", "shop");
  for (int i = 0; i < 3; ++i) {
    const ci::Run run{.commit = string(40, static_cast<char>('a' + i)), .steps = {{.name = "a"}}};
    node.transact([&](aspen::Transaction& txn) { ledger.add(txn, run, {}); });
  }
  const Json page = call("list", {{"before", 3}, {"limit", 1}});
  EXPECT_EQ(page["runs"].at(0)["run"], 2);
  EXPECT_EQ(page["more"], true);
  EXPECT_EQ(call("list", {{"before", 2}, {"limit", 1}})["more"], false);

  const string digest = node.blob_put("tea", {.pin = ledger.pin(1)}).get().digest;
  ledger.update(1, [&](ci::Run& run, aspen::Transaction& txn) {
    run.steps[0].begin_attempt("r", 1);
    run.steps[0].artifacts = {{"menu", digest, 3}};
    txn.put(ledger.claim(1, "a"), "");
    txn.put(ledger.logs(1, "a", 1) + padded(2), "a\xc3");
  });
  const Json artifact{{"repo", "shop"}, {"run", 1}, {"step", "a"}, {"path", "menu"}};
  EXPECT_EQ(node.plugin_call_stream("ci.artifact", artifact.dump(), true).get().read()->data, "tea");
  // A character is not split, and chunks may overlap.
  EXPECT_EQ(call("log", {{"run", 1}, {"step", "a"}}),
            (Json{{"text", "a"}, {"offset", 1}, {"attempt", 1}, {"done", false}}));
  auto waiting = std::async(std::launch::async, call, "log",
                            Json{{"run", 1}, {"step", "a"}, {"offset", 1}, {"wait_ms", 30000}});
  node.kv_put(ledger.logs(1, "a", 1) + padded(4), "a\xc3\xa9z").get();
  EXPECT_EQ(waiting.get()["text"], "\xc3\xa9z");

  waiting = std::async(std::launch::async, call, "wait", Json{{"commit", "aaaaaaa"}});
  call("cancel", {{"run", 1}});
  EXPECT_EQ(waiting.get()["state"], "cancelled");
  EXPECT_EQ(call("log", {{"run", 1}, {"step", "a"}, {"offset", 4}})["done"], true);
  EXPECT_EQ(call("retry", {{"run", 1}})["steps"][0]["state"], "queued");
  EXPECT_THROW(call("remove", {{"run", 1}}), Error);
  call("cancel", {{"run", 1}});
  call("remove", {{"run", 1}});
  for (const Json& number : {Json(1), Json(0), Json(-1), Json("2")})
    EXPECT_THROW(call("get", {{"run", number}}), Error);
}

string masked_in_pieces(const Strings& secrets, const string& text, size_t piece) {
  Masker masker;
  for (const string& secret : secrets) masker.add(secret);
  string shown;
  for (size_t at = 0; at < text.size(); at += piece) shown += masker.feed(text.substr(at, piece));
  return shown + masker.finish();
}

TEST(Masker, HidesLinesOfASecretButNotItsPunctuation) {
  const string secret = "{\n  \"key\": \"opensesame\"\n}\n";
  EXPECT_EQ(masked_in_pieces({secret}, "a " + secret + "{\n}\n> \"key\": \"opensesame\"\r\n", 1),
            "a ***\n{\n}\n> ***\r\n");
  EXPECT_EQ(masked_in_pieces({"0123456789abcdef"}, "cut 0123456789a", 3), "cut ***");
}

TEST(Masker, AgreesWithMaskingTheWholeTextAtOnce) {
  std::mt19937 random(1);
  const auto word = [&](size_t size) {
    string text;
    while (text.size() < size) text += static_cast<char>('a' + random() % 2);
    return text;
  };
  for (int round = 0; round < 500; ++round) {
    const Strings secrets{word(3 + random() % 4), word(3 + random() % 4)};
    const string text = word(40);
    string expected = text;
    for (const string& secret : secrets) {
      for (size_t at = 0; (at = text.find(secret, at)) != text.npos; ++at)
        expected.replace(at, secret.size(), secret.size(), '#');
    }
    for (size_t at = 0; (at = expected.find('#')) != expected.npos;)
      expected.replace(at, expected.find_first_not_of('#', at) - at, "***");
    ASSERT_EQ(masked_in_pieces(secrets, text, 1 + random() % 9), expected) << text;
  }
}

}  // namespace
}  // namespace ci
