/* A daemon with portable state, for test_wasm.py. Each deposit costs FEE. From FORMAT 2 on, the state is in
 * cents. */
#include <aspen_guest.h>
#include <stdio.h>
#include <stdlib.h>

#ifndef FORMAT
#define FORMAT 1
#define FEE 0
#define PADDING 8
#endif

static struct {
  int64_t balance;
  char padding[PADDING];
} state;
static int64_t replayed, restored = -1;

ASPEN_EXPORT(process) {
  char text[64] = {0};
  guest_read(text, sizeof text - 1);
  replayed += guest_info(GUEST_REPLAYING);
  if (text[0] == '?') {
    guest_write(text, snprintf(text, sizeof text, "restored %lld, replayed %lld", (long long)restored,
                               (long long)replayed));
    return;
  }
  state.balance += atoll(text) - FEE;
  guest_write(text, snprintf(text, sizeof text, "%lld", (long long)state.balance));
}

ASPEN_EXPORT(snapshot) {
  const int64_t saved = state.balance * (FORMAT >= 2 ? 100 : 1);
  guest_write(&saved, sizeof saved);
  guest_write(state.padding, PADDING);
}

ASPEN_EXPORT(restore) {
  if (guest_read(&state, sizeof state) != sizeof state) guest_fail(ASPEN_TEXT("not an account"));
  restored = guest_info(GUEST_RESTORED_VERSION);
  if (restored >= 2) state.balance /= 100;
}
