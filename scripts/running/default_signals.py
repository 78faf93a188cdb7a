"""Importing this gives the programs that a test starts default signal dispositions and an empty signal mask.

A shell starts background jobs with SIGINT and SIGQUIT ignored, and nohup ignores SIGHUP. A child inherits an ignored
signal but not a handler, so such a signal gets a handler that does nothing. SIGINT raises KeyboardInterrupt again.
"""

import signal

signal.pthread_sigmask(signal.SIG_SETMASK, [])
for number in signal.valid_signals() - {signal.SIGPIPE, signal.SIGXFSZ}:  # subprocess restores these two
    if signal.getsignal(number) == signal.SIG_IGN:
        signal.signal(number, signal.default_int_handler if number == signal.SIGINT else lambda *_: None)
