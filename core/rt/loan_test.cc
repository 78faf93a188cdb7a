#include "core/rt/loan.h"

#include <gtest/gtest.h>
#include <pthread.h>

#include <csignal>
#include <future>
#include <thread>

#include "core/rt/loop.h"

namespace aspen::rt {
namespace {

class LoanTest : public testing::Test {
 protected:
  ~LoanTest() override { loop_.stop(); }

  // As after the loop has woken this thread. An offer can lapse before it is seen.
  void await_offer() {
    while (!loan_.is_offered()) {
      loan_.note_done();
      loop_.post([] {});
      std::this_thread::yield();
    }
  }
  // Runs `work` in the loop, with this thread as its borrower.
  void borrow_for(const std::function<void()>& work) {
    for (bool was_here = false; !was_here;) {
      await_offer();
      std::atomic<bool> done = false;
      loop_.post([&, borrower = std::this_thread::get_id()] {
        was_here = std::this_thread::get_id() == borrower;
        if (was_here) work();
        done = true;
      });
      loan_.borrow(done, kSecond, spinner_);
      while (!done) std::this_thread::yield();
    }
  }
  bool runs_posted_work() {
    const auto ran = std::make_shared<std::promise<void>>();
    loop_.post([ran] { ran->set_value(); });
    if (ran->get_future().wait_for(std::chrono::seconds(10)) == std::future_status::ready) return true;
    loan_.recall();
    return false;
  }

  Loop loop_;
  Loan& loan_ = *loop_.loan();
  Spinner spinner_;
  std::jthread own_{[this] { loop_.run(); }};
};

TEST_F(LoanTest, ABorrowerTakesNoSignalInsideTheLoop) {
  const auto blocks = [] {
    sigset_t blocked;
    pthread_sigmask(SIG_SETMASK, nullptr, &blocked);
    return sigismember(&blocked, SIGTERM) == 1;
  };
  borrow_for([&] { EXPECT_TRUE(blocks()); });
  EXPECT_FALSE(blocks());
}

TEST_F(LoanTest, TheLoopGoesOnWhenNobodyBorrowsItAgain) {
  await_offer();
  EXPECT_TRUE(runs_posted_work());
  borrow_for([] {});
  EXPECT_TRUE(runs_posted_work());
}

TEST_F(LoanTest, ABorrowerThatWaitsInVainReturnsTheLoop) {
  const std::atomic<bool> never = false;
  do {
    await_offer();
  } while (!loan_.borrow(never, 3600 * kSecond, spinner_));
  EXPECT_FALSE(loan_.is_offered());
  EXPECT_TRUE(runs_posted_work());
}

TEST_F(LoanTest, ALoanEndsIfItsBorrowerIsMostlyAway) {
  const std::atomic<bool> done = true;
  for (int loans = 0; loans < 4; ++loans) {
    await_offer();
    int waits = 0;
    for (; waits < 20 && loan_.borrow(done, kSecond, spinner_); ++waits) {
      const TimeNs back = system_env().now() + (Loan::kAwayMax / 5);
      while (system_env().now() < back) std::this_thread::yield();
    }
    EXPECT_LT(waits, 20);
  }
}

TEST_F(LoanTest, ALoanEndsIfOthersWaitToo) {
  for (int loans = 0; loans < 4; ++loans) {
    borrow_for([&] {
      for (int waits = 0; waits < 100; ++waits) loan_.decline();
    });
    EXPECT_FALSE(loan_.is_offered());
  }
}

TEST_F(LoanTest, TheLoopUsesNoneOfABorrowersStack) {
  pthread_attr_t attributes;
  ASSERT_EQ(pthread_getattr_np(pthread_self(), &attributes), 0);
  void* lowest = nullptr;
  size_t size = 0;
  pthread_attr_getstack(&attributes, &lowest, &size);
  pthread_attr_destroy(&attributes);
  borrow_for([&] {
    EXPECT_GT(reinterpret_cast<uintptr_t>(__builtin_frame_address(0)) - reinterpret_cast<uintptr_t>(lowest),
              size);
    EXPECT_THROW(std::ignore = std::stoi("not a number"), std::invalid_argument);
  });
}

TEST_F(LoanTest, OneThreadAtATimeRunsTheLoop) {
  constexpr int kThreads = 4;
  constexpr int kCalls = 5000;
  int count = 0;
  const auto call = [&] {
    Spinner own;
    for (int i = 0; i < kCalls; ++i) {
      const auto done = std::make_shared<std::atomic<bool>>();
      loop_.post([&count, this, done] {
        ++count;
        *done = true;
        loan_.note_done();
      });
      while (!*done) {
        if (!loan_.borrow(*done, kSecond, own)) std::this_thread::yield();
      }
    }
  };
  std::vector<std::jthread> callers;
  callers.reserve(kThreads);
  for (int i = 0; i < kThreads; ++i) callers.emplace_back(call);
  callers.clear();
  EXPECT_EQ(count, kThreads * kCalls);
}

}  // namespace
}  // namespace aspen::rt
