"""The page in headless Chromium, behind nginx. usage: proxy_test.py ASPEN"""

import socket
import subprocess
import unittest

from console_case import HERE, Console, in_browser
from layer_case import Cluster

ROOT = HERE.parents[2]


class Proxy(unittest.TestCase):
    def test_the_page_works_behind_nginx(self) -> None:
        subprocess.run(["scripts/installing/unpack", "build/judges/nginx", "nginx"], cwd=ROOT, check=True)
        cluster = self.enterContext(Cluster(1))
        cluster.ok("kv", "put", "greeting", "hello")
        named, unnamed = Console(cluster, "--allow-host=ops.test"), Console(cluster)
        holder = self.enterContext(socket.socket())  # keeps the port while nginx restarts
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        port = holder.getsockname()[1]
        folders = "".join(f"{use}_temp_path {use};" for use in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
        (cluster.folder / "users").write_text("ada:{PLAIN}tea\n")
        (cluster.folder / "nginx.conf").write_text(f"""
            daemon off; master_process off; pid nginx.pid; events {{}}
            http {{ access_log off; {folders} server {{
                listen 127.0.0.1:{port}; auth_basic aspen; auth_basic_user_file users;
                location /a/b/ {{ proxy_pass http://{named.address}/; }}
                location /kept/ {{
                    proxy_pass http://{named.address};
                    proxy_set_header Host $host; proxy_set_header X-Forwarded-Prefix /kept;
                }}
                location /unnamed/ {{ proxy_pass http://{unnamed.address}/; }}
            }} }}""")
        nginx = str(ROOT / "build/judges/nginx/usr/sbin/nginx")
        in_browser(cluster, "proxy.test.mjs", nginx=nginx, port=port, token=named.token)


if __name__ == "__main__":
    unittest.main()
