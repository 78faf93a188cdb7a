#!/usr/bin/env bash
# In the cluster of ASPEN_TICKET, a step keeps dist/**/*, the next one deletes a file, and the last one fails.
# 0.3: draft page; no report
# 0.4: .env page; a report
# warns: release 0.3 refused them
set -eu
trap 'jobs -p | xargs -r kill 2>/dev/null || true; wait' EXIT

PATH=$(dirname "$ASPEN"):$PATH
aspen ci runner --dir "$PWD/runner" >/dev/null &
aspen repo create shop >/dev/null
git init -q -b main repo && cd repo && mkdir .aspen
cat >.aspen/ci.json <<'END'
{"steps": {
  "build": {"run": "mkdir dist; touch dist/.env dist/draft dist/page", "artifacts": ["dist/**/*"]},
  "trim": {"run": "rm dist/draft", "needs": ["build"], "artifacts": ["dist"]},
  "list": {"run": "echo $(LC_ALL=C ls -A dist) >files", "needs": ["build", "trim"], "artifacts": ["files"]},
  "test": {"run": "touch report; false", "needs": ["list"], "artifacts": ["report"]}
}}
END
git add .aspen && git -c user.name=Ada -c user.email=ada@example.org commit -qm 'Add a pipeline'
git push -q aspen://shop main
aspen ci wait shop --commit "$(git rev-parse HEAD)" --timeout 2m >/dev/null || true
echo "$(aspen ci artifact shop 1 list files); $(aspen ci artifact shop 1 test report && echo a || echo no) report"
