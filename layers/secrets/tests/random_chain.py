"""Seeded random chains and CSRs. The vault must sign exactly those whose like openssl accepts under a twin CA."""

import json
import random
import shlex
import ssl
import time
from collections import Counter

from vault_case import Vault

P256 = "EC -pkeyopt ec_paramgen_curve:P-256"
KEYS = {"p256": P256, "p384": P256.replace("256", "384")} | {
    name: name for name in ("RSA", "RSA-PSS", "ED25519", "ED448")
}
HOSTS = "a.test", "eu.a.test", "X.eu.a.test", "xeu.a.test", "*.eu.a.test", "b.test", "l" * 63 + ".eu.a.test"
NAMES = *(f"DNS:{host}" for host in HOSTS), "IP:10.1.2.3", "IP:10.200.0.1", "IP:fd00::1"
SUBTREES = "DNS:a.test", "DNS:EU.a.test", "DNS:.eu.a.test", "DNS:b.test", "email:a.test", "dirName:company"
NETWORKS = "IP:10.0.0.0/255.128.0.0", "IP:fd00::/ff00::"
ODDITIES = (
    "keyUsage=critical,cRLSign",
    "extendedKeyUsage=serverAuth",
    "extendedKeyUsage=clientAuth",
    "extendedKeyUsage=serverAuth,clientAuth",
    "1.2.3.4=critical,ASN1:NULL",
    "1.2.3.4=ASN1:NULL",
    "certificatePolicies=1.2.3.4",
)


class Chains:
    def __init__(self, vault: Vault) -> None:
        self.vault, self.chance = vault, random.Random()
        self.counts: Counter[str] = Counter()
        for name, algorithm in (KEYS | dict.fromkeys(("ca0", "ca1", "twin"), P256)).items():
            self.openssl(f"genpkey -algorithm {algorithm} -out {name}.key")
            self.openssl(f"req -new -key {name}.key -subj /CN={name} -out {name}.csr")
        self.write("own.csr", vault.ok("ca", "create", "v/own", "--external", "--common-name", "own"))
        rules = "--ca own --domain test --subdomains --wildcards --network 10.0.0.0/8 --network fd00::/8 --ttl 20d"
        for usage in "server", "client":
            vault.ok("role", "put", f"v/{usage}", "--usage", usage, *rules.split())

    def openssl(self, words: str) -> str:
        return self.vault.tool_ok("openssl", *shlex.split(words)).decode()

    def write(self, name: str, text: str) -> str:
        (self.vault.folder / name).write_text(text)
        return text

    def sign(self, name: str, issuer: str, days: int, extensions: str) -> str:
        self.write("extensions", extensions + "\n[company]\nO=Company\n")
        signer = f"-key {name}.key" if issuer == name else f"-CA {issuer}.pem -CAkey {issuer}.key"
        return self.write(
            f"{name}.pem", self.openssl(f"x509 -req -in {name}.csr {signer} -days {days} -extfile extensions")
        )

    def random_ca(self) -> tuple[int, str]:
        pick = self.chance.choice
        length = pick([""] * 7 + [",pathlen:0", ",pathlen:1", ",pathlen:2"])
        lines = [f"basicConstraints=critical,CA:TRUE{length}", "keyUsage=critical,keyCertSign,cRLSign"]
        if subtrees := self.chance.sample(SUBTREES + NETWORKS, pick((0, 0, 1, 2))):
            rules = (f"{pick(('permitted', 'excluded'))};{each}" for each in subtrees)
            lines.append("nameConstraints=critical," + ",".join(rules))
        return pick((2, 10, 400, 400)), "\n".join([*lines, pick(("",) * 18 + ODDITIES)])

    def objection(self, chain: str, usage: str, at: float) -> str:
        self.write("judged.pem", chain)
        words = f"verify -x509_strict -purpose ssl{usage} -attime {int(at)} -CAfile ca0.pem -untrusted judged.pem"
        done = self.vault.tool("openssl", *words.split(), "judged.pem")
        return str(done.stderr.decode()) if done.returncode else ""

    def run(self, seed: int) -> None:
        self.chance.seed(seed)
        issuer, above = "ca0", ""
        for name in ("ca0", "ca1")[: self.chance.randint(1, 2)]:
            issuer, above = name, self.sign(name, issuer, *self.random_ca()) + above
        rules = self.random_ca()
        own, twin = (self.sign(name, issuer, *rules) + above for name in ("own", "twin"))
        signed = ssl.PEM_cert_to_DER_cert(own.removesuffix(above))
        damaged = ssl.DER_cert_to_PEM_cert(signed[:-1] + bytes([signed[-1] ^ 1])) + above
        self.vault.fails("INVALID_ARGUMENT", "ca", "import", "v/own", "-", stdin=damaged.encode())
        done = self.vault.cluster.run("secret", "ca", "import", "v/own", "-", "--timeout", "1m", stdin=own.encode())
        for _ in range(3):
            self.request(twin, done.stderr if done.returncode else b"")

    def request(self, twin: str, refusal: bytes) -> None:
        pick, names = self.chance.choice, self.chance.sample(NAMES, self.chance.randint(1, 2))
        key, usage, days = pick(list(KEYS)), pick(("server", "client")), pick((0, 0, 1, 5))
        first, alternatives = names[0].partition(":")[2], "subjectAltName=" + ",".join(names)
        subject = pick(("/", "/O=Shop", "/CN=Café frontend", f"/O=Shop/CN={first}" if len(first) < 64 else "/C=DE"))
        digest = "" if key.startswith("ED") else pick(("-sha256", "-sha384", "-sha512"))
        csr = self.openssl(f"req -new -utf8 -key {key}.key {digest} -subj '{subject}' -addext {alternatives}")
        objection = self.objection(self.sign(key, "twin", 30, alternatives) + twin, usage, time.time() + days * 86400)
        if not refusal:
            words = "secret", "issue", f"v/{usage}", "--csr", "-", "-o", "json", "--timeout", "1m"
            done = self.vault.cluster.run(*words, *(["--ttl", f"{days}d"] if days else []), stdin=csr.encode())
            refusal = done.stderr if done.returncode else b""
        assert bool(refusal) == bool(objection), (key, digest, subject, names, refusal, objection)
        self.counts["refused" if refusal else "signed"] += 1
        if refusal:
            return
        issued = json.loads(done.stdout)
        self.write("leaf.pem", issued["certificate"])
        start, listed = self.openssl("x509 -in leaf.pem -noout -startdate -ext subjectAltName").split("\n", 1)
        assert listed.count("DNS:") + listed.count("IP Address:") == len(names), (names, listed)
        for at in ssl.cert_time_to_seconds(start.removeprefix("notBefore=")), issued["expires"] - 1:
            objection = self.objection(issued["certificate"] + issued["chain"], usage, at)
            assert not objection, (key, subject, names, objection)
