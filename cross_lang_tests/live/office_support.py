"""A cluster, and two offices whose firewall lets them reach one TCP port of one host.

office, branch (behind NATs) --- firewall --- proxy (tinyproxy), web (nginx), m1 to m3, relay, server
"""

import json
from dataclasses import dataclass
from pathlib import Path

from conftest import ROOT
from running.demo_support import ASPEN
from discovery_support import eventually
from nat_support import World

PROXIES = ROOT / "build/proxies/usr"  # of `scripts/setup --lint`
MEMBERS = ("m1", "m2", "m3")
OFFICES = ("office", "branch")
LISTENER_PORT, WEB_PORT, PROXY_PORT = 7080, 443, 3128
UPGRADE = 'proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection "upgrade";'
NGINX = """
daemon off; master_process off; user root; pid nginx.pid; error_log nginx.log;
events {{}}
http {{
  access_log off;
  client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
  upstream aspen {{ {servers} }}
  server {{
    listen 443 ssl; ssl_protocols {protocol}; ssl_certificate {name}.pem; ssl_certificate_key {name}.key;
    location /aspen {{ proxy_pass http://aspen; proxy_http_version 1.1; {headers} }}
  }}
}}
"""


@dataclass(frozen=True)
class Layout:
    gateways: tuple[str, ...] = ("m2",)  # m1 leads
    nginx: bool = False
    proxy: bool = False


class Offices(World):
    def __init__(self, directory: Path, layout: Layout) -> None:
        hosts = dict.fromkeys([*MEMBERS, "relay", "server", "web", "proxy"], "open") | dict.fromkeys(OFFICES, "cone")
        super().__init__(directory, hosts)
        self.layout = layout
        self.ip: dict[str, str] = self.network.public
        self.target = ("web", WEB_PORT) if layout.nginx else (layout.gateways[0], LISTENER_PORT)
        host, port = self.target
        self.url = f"wss://{self.ip[host]}/aspen" if layout.nginx else f"ws://{self.ip[host]}:{port}"

    def start_cluster(self) -> None:
        """Afterwards the environment is that of an office, with a ticket that names the URL."""
        self.firewall()
        for member in MEMBERS:
            flags = ["--bootstrap"] if member == "m1" else ["--join", self.environment["ASPEN_TICKET"]]
            for name, value in self.listener(member).items():
                flags += [f"--{name.replace('_', '-')}", value]
            self.environment["ASPEN_TICKET"] = self.start_member(member, *flags)
        if "relay" in self.layout.gateways:
            self.start_peers(["relay"], **self.listener("relay"))
        self.output("m1", ASPEN, "member", "lead", self.ids["m1"])
        self.member_ticket = self.environment["ASPEN_TICKET"]
        eventually(self.renew_ticket)
        if self.layout.nginx:
            self.environment["SSL_CERT_FILE"] = self.certificate("web")
            self.start_nginx()
        if self.layout.proxy:
            self.environment["HTTPS_PROXY"] = self.proxy_url("ada:open%2Esesame@")
            self.start_proxy()

    def listener(self, host: str) -> dict[str, str]:
        if host not in self.layout.gateways:
            return {}
        advertised = {"advertise_tcp": self.url} if self.layout.nginx else {}
        return {"listen_tcp": f"{self.ip[host]}:{LISTENER_PORT}", **advertised}

    def addresses(self, ticket: str) -> list[str]:
        shown = json.loads(self.output("m1", ASPEN, "ticket", "inspect", ticket, "-o", "json"))
        return [peer["address"] for peer in shown["peers"]]

    def renew_ticket(self) -> bool:
        self.environment["ASPEN_TICKET"] = self.output("m1", ASPEN, "ticket", "create", "--ticket", self.member_ticket)
        return self.url in self.addresses(self.environment["ASPEN_TICKET"])

    def filter(self, host: str, hook: str, rules: str) -> None:
        chain = f"chain filter {{ type filter hook {hook} priority 0; {rules} }}"
        self.output(host, "nft", f"add table ip firewall; delete table ip firewall; table ip firewall {{ {chain}; }}")

    def firewall(self, udp: str = "drop") -> None:
        host, port = ("proxy", PROXY_PORT) if self.layout.proxy else self.target
        offices = ", ".join(self.ip[office] for office in OFFICES)
        rules = f"ip daddr {self.ip[host]} tcp dport {port} accept; ip saddr {self.ip[host]} tcp sport {port} accept;"
        for end in "saddr", "daddr":
            rules += f"ip {end} {{ {offices} }} ip protocol udp {udp}; ip {end} {{ {offices} }} drop;"
        self.filter("hub", "forward", rules)

    def certificate(self, host: str) -> str:
        """Makes a self-signed one, and returns its path."""
        path = self.directory / host
        request = f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -subj /CN={host}"
        files = ["-out", f"{path}.pem", "-keyout", f"{path}.key"]
        self.output(host, *request.split(), "-addext", f"subjectAltName=IP:{self.ip[host]}", *files)
        return f"{path}.pem"

    def listens_on_tcp(self, host: str) -> bool:
        return bool(self.output(host, "ss", "-Hltn"))

    def restart_server(self, host: str, configuration: str, *words: str) -> None:
        if host in self.processes:
            self.kill(host)
        (path := self.directory / f"{host}.conf").write_text(configuration)
        self.start(host, *words, "-c", str(path))
        eventually(lambda: self.listens_on_tcp(host))

    def start_nginx(self, name: str = "web", port: int = LISTENER_PORT, headers: str = UPGRADE) -> None:
        servers = "".join(f"server {self.ip[host]}:{port};" for host in self.layout.gateways)
        protocol = "TLSv1.2" if self.layout.proxy else "TLSv1.3"  # so that both are used
        configuration = NGINX.format(servers=servers, protocol=protocol, name=name, headers=headers)
        self.restart_server("web", configuration, f"{PROXIES}/sbin/nginx", "-p", str(self.directory), "-e", "stderr")

    def proxy_url(self, credentials: str) -> str:
        return f"http://{credentials}{self.ip['proxy']}:{PROXY_PORT}"

    def start_proxy(self) -> None:
        configuration = f"Port {PROXY_PORT}\nListen {self.ip['proxy']}\nLogLevel Critical\nBasicAuth ada open.sesame\n"
        self.restart_server("proxy", configuration, f"{PROXIES}/bin/tinyproxy", "-d")
