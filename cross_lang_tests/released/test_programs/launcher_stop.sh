#!/usr/bin/env bash
# A launcher in the cluster of ASPEN_TICKET stops a server that waits for its worker, and does not pass SIGTERM on.
# 0.3: the server ended in order
# 0.4: the server was killed
# warns: sent it to all processes at once
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT

cat >server <<'END'
#!/usr/bin/env python3
import signal, subprocess, sys
signal.signal(signal.SIGTERM, lambda *_: None)
worker = subprocess.Popen(["sleep", "600"])
open("up", "w").close()
worker.wait()
open(sys.argv[1], "w").close()
END
chmod +x server
tar -cf shop.tar server
"$ASPEN" deploy keygen key >/dev/null
"$ASPEN" deploy launch shop --state host --name web --trust key.pub --check 'test -e up' -- ./server "$PWD/ended" &
until "$ASPEN" deploy status shop | grep -q web; do sleep 0.1; done
"$ASPEN" deploy start shop shop.tar --key key --stable 100ms --grace 2s >/dev/null
kill $! && wait $!
if [ -e ended ]; then echo the server ended in order; else echo the server was killed; fi
