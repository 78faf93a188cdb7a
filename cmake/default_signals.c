// Linked into test programs, so that no test depends on the ignored or blocked signals that it inherits.
#include <signal.h>
#include <stddef.h>

__attribute__((constructor)) static void default_signals(void) {
  struct sigaction action;
  for (int number = 1; number < NSIG; ++number) {
    if (sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN) signal(number, SIG_DFL);
  }
  sigemptyset(&action.sa_mask);
  sigprocmask(SIG_SETMASK, &action.sa_mask, NULL);
}
