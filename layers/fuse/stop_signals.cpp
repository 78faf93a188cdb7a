#include "layers/fuse/stop_signals.hpp"

#include <semaphore.h>

#include <atomic>

namespace layers::fuse {
namespace {

sem_t signal_arrived;
std::atomic<int> signal_number;

void note_signal(int number) {
  signal_number = number;
  sem_post(&signal_arrived);
}

}  // namespace

void block_signals() {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, nullptr);
}

StopSignals::StopSignals(std::function<void()> prepare) {
  sem_init(&signal_arrived, 0, 0);
  struct sigaction noting = {};
  noting.sa_handler = note_signal;
  for (const int number : {SIGINT, SIGTERM, SIGHUP}) {
    sigaction(number, nullptr, &previous_[number]);
    if (previous_[number].sa_handler != SIG_IGN) sigaction(number, &noting, nullptr);
  }
  thread_ =
      std::jthread([this, prepare = std::move(prepare), loop = pthread_self()](const std::stop_token& stop) {
        block_signals();
        while (sem_wait(&signal_arrived) != 0) continue;
        if (!stop.stop_requested()) prepare();
        for (const auto& [number, action] : previous_) sigaction(number, &action, nullptr);
        // The loop misses a signal that comes just before it begins to wait.
        for (; !stop.stop_requested(); std::this_thread::sleep_for(std::chrono::milliseconds(20)))
          pthread_kill(loop, signal_number);
      });
}

StopSignals::~StopSignals() {
  thread_.request_stop();
  sem_post(&signal_arrived);
}

}  // namespace layers::fuse
