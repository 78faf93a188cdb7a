#include "core/lab/operations/ledger.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace aspen::lab::operations {
namespace {

using testing::HasSubstr;

class LedgerTest : public testing::Test {
 protected:
  Item add(const char* part, const Result<>& result = {}) {
    const Item item = ledger_.begin_add(part);
    ledger_.end_add(item, result);
    return item;
  }
  void remove(Item item) {
    ledger_.begin_remove(item);
    ledger_.end_remove(item, {});
  }
  // Of a state that was read between `from` and now.
  std::string verdict(const Ledger::State& state, Moment from) {
    const Result<> possible = ledger_.check(state, from, ledger_.now());
    return possible ? "possible" : possible.error().message;
  }

  Ledger ledger_;
};

TEST_F(LedgerTest, AFinalStateHasWhatWasAcknowledgedOnceAndNothingRefused) {
  const Item sure = add("keys");
  const Item maybe = add("keys", std::unexpected(Error(Code::UNAVAILABLE, Applied::MAYBE, "no reply")));
  const Item refused = add("keys", std::unexpected(Error(Code::OVERLOADED, Applied::NO, "full")));
  const Moment end = ledger_.now();
  EXPECT_EQ(verdict({{"keys", {sure}}}, end), "possible");
  EXPECT_EQ(verdict({{"keys", {sure, maybe}}}, end), "possible");
  EXPECT_THAT(verdict({{"keys", {maybe}}}, end), HasSubstr("item 0 of keys is missing"));
  EXPECT_THAT(verdict({{"keys", {sure, sure}}}, end), HasSubstr("twice"));
  EXPECT_THAT(verdict({{"keys", {sure, refused}}}, end), HasSubstr("refused"));
  EXPECT_THAT(verdict({{"keys", {sure}}, {"log", {maybe}}}, end), HasSubstr("nobody added"));
}

TEST_F(LedgerTest, ABackupKeepsTheOrderOfWritesToDifferentParts) {
  const Moment from = ledger_.now();
  const Item key = add("keys");
  const Item record = add("log");
  EXPECT_EQ(verdict({}, from), "possible");
  EXPECT_EQ(verdict({{"keys", {key}}}, from), "possible");
  EXPECT_EQ(
      verdict({{"log", {record}}}, from),
      "item 0 of keys is missing, but was acknowledged before item 1 of log, which is there, was added");
  EXPECT_FALSE(ledger_.check({{"keys", {key}}}, 0, from));
}

TEST_F(LedgerTest, ARemovalHasItsPlaceInThatOrder) {
  const Item blob = add("blobs");
  const Moment from = ledger_.now();
  const Item before = add("keys");
  remove(blob);
  const Item after = add("keys");
  EXPECT_EQ(verdict({{"blobs", {blob}}, {"keys", {before}}}, from), "possible");
  EXPECT_EQ(verdict({{"keys", {before}}}, from), "possible");
  EXPECT_THAT(verdict({}, from), HasSubstr("item 1 of keys is missing"));
  EXPECT_THAT(verdict({{"blobs", {blob}}, {"keys", {before, after}}}, from), HasSubstr("was removed before"));
  EXPECT_THAT(ledger_.kept("blobs", ledger_.now()), testing::IsEmpty());
}

}  // namespace
}  // namespace aspen::lab::operations
