#include <gtest/gtest.h>

#include "layers/forge/repository.hpp"
#include "layers/forge/thread.hpp"

namespace forge {
namespace {

TEST(RefNames, AgreeWithGit) {
  for (const string end : {"a",  "a/b", "é",    "$(x)", "-a", "a@b",  "@",     "a.b",  "a.lock", "a.lock/b",
                           ".a", "a.",  "a./b", "a..b", "a/", "a//b", "a b",   "a\tb", "a\x7f",  "a~",
                           "a^", "a:",  "a?",   "a*",   "a[", "a\\",  "a@{1}", ""}) {
    const string name = "refs/heads/" + end;
    EXPECT_EQ(is_ref_name(name), Git::here().attempt({"check-ref-format", name}).status == 0) << name;
  }
}

TEST(RefNames, FitEveryClone) {
  EXPECT_TRUE(is_ref_name("refs/heads/" + string(240, 'a')));
  EXPECT_FALSE(is_ref_name("refs/heads/" + string(241, 'a')));
  EXPECT_FALSE(is_ref_name("refs/heads/\xff"));
  EXPECT_FALSE(is_ref_name("refs/heads"));
}

TEST(Protection, MatchesNamesAndBeginnings) {
  Meta meta;
  meta.protected_branches = {"main", "release/*"};
  for (const char* ref : {"refs/heads/main", "refs/heads/release/1/2"})
    EXPECT_TRUE(meta.protects(ref)) << ref;
  for (const char* ref : {"refs/heads/main2", "refs/heads/release", "refs/tags/main"})
    EXPECT_FALSE(meta.protects(ref)) << ref;
}

TEST(Operations, HaveCheckedFields) {
  EXPECT_EQ(fields_problem(Json::parse(R"({"op":"open","title":"x"})")), "");
  for (const char* text : {"[]", "{}", R"({"op":1})", R"({"op":"open"})", R"({"op":"edit","title":null})",
                           R"({"op":"comment","body":{}})", R"({"op":"revise","commit":"--all"})",
                           R"({"op":"review","verdict":"approve"})", R"({"op":"join","body":"unsigned"})",
                           R"({"op":"maintainers","keys":{}})", R"({"op":"maintainers","keys":{"x":"y"}})"})
    EXPECT_NE(fields_problem(Json::parse(text)), "") << text;
}

TEST(Approvals, CountOnlyCurrentMaintainersAndOneRejectionVetoes) {
  Thread patch;
  patch.verdicts = {{{"one", "ada"}, "approve"}, {{"one", "bob"}, "reject"}, {{"two", "bob"}, "approve"}};
  Maintainers list{{{"ada", ""}}, {"ada", "bob"}, ""};
  EXPECT_EQ(patch.approvals("one", list), Strings{"ada"});
  EXPECT_TRUE(patch.approvals("two", list).empty());
  list.names["bob"] = "";
  EXPECT_TRUE(patch.approvals("one", list).empty());
}

}  // namespace
}  // namespace forge
