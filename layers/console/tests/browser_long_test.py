"""All tests of the page, in headless Chromium on three members."""

import json
import subprocess
import unittest

from console_case import Console, in_browser, make_repository, shop
from layer_case import Cluster

MARKDOWN = " [link](javascript:alert(3)) ![pixel](http://127.0.0.1:9/pixel.png)"


class Browser(unittest.TestCase):
    def test_all(self):
        with Cluster(3) as cluster, shop(cluster, "hostile") as scene:
            signing, ids = make_repository(cluster, scene["hostile"] + MARKDOWN)
            sandbox = subprocess.run(["bwrap", "--unshare-all", "--ro-bind", "/", "/", "true"]).returncode == 0
            if sandbox:
                cluster.start("ci", "runner", "--dir", cluster.folder / "steps").line()
                endless = {"steps": {"wait": {"run": "cat README.md; sleep 600"}}}
                (cluster.folder / "clone/.aspen/ci.json").write_text(json.dumps(endless))
                subprocess.run(["git", "commit", "-qam", "Wait"], cwd=cluster.folder / "clone", check=True)
            scene |= {
                "url": Console(cluster, *signing).url,
                "read_only_url": Console(cluster, "--read-only").url,
                "members": {member.id: member.program.process.pid for member in cluster.members},
            }
            in_browser(cluster, "page.test.mjs", sandbox=sandbox, **scene, **ids)


if __name__ == "__main__":
    unittest.main()
