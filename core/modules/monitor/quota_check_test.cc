#include "core/modules/monitor/quota_check.h"

#include <gmock/gmock.h>

namespace aspen::monitor {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

kv::Quota of_all(const char* prefix) {
  return {.prefix = prefix, .bytes_max = 1000, .other = kv::OtherUse{}};
}

std::vector<std::string> problems(const module::Diagnosis& found) {
  std::vector<std::string> lines;
  for (const auto& one : found.problems) lines.push_back(one.detail + ": " + one.remedy);
  return lines;
}

std::vector<std::string> gaps(const QuotasByStore& quotas) {
  return problems(diagnose_quotas(quotas).value());
}

TEST(QuotaCheck, NamesOnlyTheStoresThatATeamMayUse) {
  EXPECT_THAT(gaps({{"", {of_all("shop/")}}, {"bank", {}}, {"shop/a", {}}, {"shop/b", {of_all("shop/")}}}),
              ElementsAre(HasSubstr(R"(leaves out store "shop/a", which)")));
}

TEST(QuotaCheck, AQuotaOnAWholeStoreIsItsTeams) {
  EXPECT_THAT(gaps({{"", {of_all("shop/")}}, {"bank", {}}, {"shop/a", {of_all("")}}}), IsEmpty());
  EXPECT_THAT(gaps({{"", {of_all("bank/")}}, {"shop/a", {of_all("")}}}),
              ElementsAre(HasSubstr(R"(in the default store, run `aspen quota set "shop/")")));
}

TEST(QuotaCheck, AStoreThatDidNotAnswerIsNotBlamed) {
  EXPECT_THAT(gaps({{"shop/a", {of_all("shop/")}}}), IsEmpty());
}

TEST(QuotaCheck, EachStoreHasItsOwnObjectCapacity) {
  EXPECT_THAT(problems(diagnose_object_capacity({{"disk_object_capacity_bytes", "", "", 100},
                                                 {"disk_objects_bytes", "", "", 50},
                                                 {"stores_objects_bytes", "store", "a", 50},
                                                 {"stores_objects_bytes", "store", "b", 95},
                                                 {"stores_objects_bytes", "store", "(all others)", 500}})),
              ElementsAre(HasSubstr(R"(of store "b" have 95 of 100 bytes)")));
}

}  // namespace
}  // namespace aspen::monitor
