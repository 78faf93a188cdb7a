"""Retries, errors, credentials and the blob adapter, against a mock. usage: s3_test.py ASPEN"""

import itertools
import json
import os
import ssl
import subprocess
import threading
import unittest
from urllib.parse import urlencode

from adapter_checks import check_adapter
from layer_case import SECONDS_MAX
from mock_s3 import Answer, MockS3, Request, refusal
from offsite_case import URL, OffsiteCase


def credentials(user: str, section: str = "default") -> str:
    return f"[{section}]\naws_access_key_id = {user}\naws_secret_access_key = secret\n"


class S3(OffsiteCase):
    def allow_only(self, user: str) -> None:
        self.s3.hook = lambda request: None if request.user == user else refusal(403, "InvalidAccessKeyId")

    def answer_listings(self, answer: Answer) -> None:
        self.s3.hook = lambda request: None if request.key else answer

    def test_passing_failures_are_retried_also_after_the_request_took_effect(self) -> None:
        failures = (
            refusal(503, "SlowDown"),
            refusal(500, "InternalError"),
            refusal(400, "RequestTimeout"),
            Answer(429),
        )
        failures += refusal(400, "BadDigest"), Answer(307)
        answers = itertools.cycle(x for each in (*failures, Answer(200, cut_short=True)) for x in (None, None, each))

        def unsteady(request: Request) -> Answer:
            answer = self.s3.apply(request)
            return next(answers) or answer

        self.s3.hook = unsteady
        self.put_blob(1000)
        self.backup(URL, "--keep", 1)
        self.check_all()

    def test_errors_name_cause_and_remedy_and_delete_nothing(self) -> None:
        self.backup()
        before = dict(self.s3.objects)
        os.environ["AWS_MAX_ATTEMPTS"] = "2"
        page = b"<ListBucketResult><IsTruncated>true</IsTruncated>%s</ListBucketResult>"
        for words, answer in [
            ("SlowDown.*attempt 2", refusal(503, "SlowDown")),
            ("credentials in the environment", refusal(403, "SignatureDoesNotMatch")),
            ("clock", refusal(403, "RequestTimeTooSkewed")),
            ("create the bucket", refusal(404, "NoSuchBucket")),
            ("Malformed.*AWS_REGION", refusal(400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>")),
            ("AWS_REGION=eu-west-2", Answer(301, headers={"X-Amz-Bucket-Region": "eu-west-2"})),
            ("404.*AWS_ENDPOINT_URL", Answer(404, b"<html/>")),
            ("listing .* not valid", Answer(200, b"<html/>")),
            ("listing .* not valid", Answer(200, page % b"")),
            ("listing .* not valid", Answer(200, page % b"<NextContinuationToken>a</NextContinuationToken>")),
        ]:
            self.answer_listings(answer)
            self.fails(words, "offsite", "backup", URL, "--keep", 1)
        self.assertEqual(self.s3.objects, before)

    def test_credentials_come_from_files_and_secrets(self) -> None:
        self.allow_only("ada")
        del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
        self.fails("no complete S3 credentials", "offsite", "backup", URL)
        for content in [
            (credentials("ada") + credentials("bob", "other")).encode(),
            credentials("ada  # ours").replace("\n", "\r\n").encode("utf-16"),
            b"\xef\xbb\xbfexport AWS_ACCESS_KEY_ID='ada'\n#AWS_ACCESS_KEY_ID=bob\nAWS_SECRET_ACCESS_KEY=\"s=\"",
        ]:
            self.backup(URL, "--credentials", self.file("given", content))

        keeper_key = "--key-file", self.folder / "keeper.key"
        self.cluster.ok("secret", "init", "ops", *keeper_key)
        self.cluster.start("secret", "serve", "ops", *keeper_key).line()
        self.cluster.ok("secret", "put", "ops/s3", stdin=credentials("ada").encode())
        self.backup(URL, "--credentials", "secret:ops/s3")
        self.download(URL, "--credentials", "secret:ops/s3")
        self.cluster.ok("secret", "put", "ops/run", stdin=b"credential_process = true")
        self.fails("cannot have a credential_process", "offsite", "list", URL, "--credentials", "secret:ops/run")
        self.fails("secret:ops/none", "offsite", "list", URL, "--credentials", "secret:ops/none")

        self.file(".aws/credentials", (credentials("bob") + credentials("ada", "work")).encode())
        self.fails(r"InvalidAccessKeyId.*\.aws/credentials", "offsite", "list", URL)
        os.environ["AWS_PROFILE"] = "work"
        self.download()

    def test_credentials_come_from_a_process_and_are_renewed(self) -> None:
        def provide(user: str) -> None:
            self.file("my keys", json.dumps({"Version": 1, "AccessKeyId": user, "SecretAccessKey": "s"}).encode())

        def rotate(request: Request) -> Answer | None:
            provide("bob")
            return None if request.user == "bob" else refusal(400, "TokenRefreshRequired")

        del os.environ["AWS_ACCESS_KEY_ID"], os.environ["AWS_SECRET_ACCESS_KEY"]
        os.environ["AWS_ENDPOINT_URL"] = self.enterContext(MockS3()).url
        self.file(".aws/config", credentials("ada").encode())
        self.allow_only("ada")
        server = f"services = s\n[services s]\ns3 =\n  endpoint_url = {self.s3.url}\nsts =\n  endpoint_url = x\n"
        process = f'[default]\ncredential_process = "cat" "{self.folder}/my keys"\n'
        given = "--credentials", self.file("given", (process + server).encode())
        self.fails("credential_process .* exited with 1: cat", "offsite", "backup", URL, *given)
        self.file("my keys", b"hunter2")
        self.fails("^(?!.*hunter2).*must print JSON", "offsite", "backup", URL, *given)
        provide("ada")
        self.backup(URL, *given)

        os.environ["AWS_ENDPOINT_URL"] = self.s3.url
        self.download()
        self.file(".aws/config", process.encode())
        self.s3.hook = rotate
        self.download()

    def test_redirects_regions_and_errors_inside_a_success_are_handled(self) -> None:
        front = self.enterContext(MockS3())
        os.environ["AWS_ENDPOINT_URL"] = front.url
        broken = {"PUT": refusal(200, "InternalError"), "GET": Answer(200, b"<ListBucketResult><IsTr")}

        def redirect(request: Request) -> Answer:
            if "/eu-west-1/" not in request.headers["authorization"]:
                return Answer(301, headers={"X-Amz-Bucket-Region": "eu-west-1"})
            return Answer(307, headers={"Location": f"{self.s3.url}/vault/{request.key}?{urlencode(request.query)}"})

        front.hook = redirect
        self.s3.hook = lambda each: broken.pop(each.method, None) if "/backups/" in each.key or each.query else None
        self.backup()
        self.assertEqual(broken, {})
        self.check_all()

    def test_the_bucket_can_be_in_the_host_name(self) -> None:
        hosts = set()
        self.file(".aws/config", b"[default]\ns3 =\n  addressing_style = virtual\n")
        os.environ["AWS_ENDPOINT_URL"] = f"http://localhost:{self.s3.server_port}"  # curl resolves *.localhost itself
        self.s3.hook = lambda request: hosts.add((request.headers["host"], request.bucket))
        self.fails("NoSuchBucket", "offsite", "list", URL)
        self.assertEqual(hosts, {(f"vault.localhost:{self.s3.server_port}", "prod")})

    def test_the_certificate_is_checked(self) -> None:
        pem, key = self.folder / "server.pem", self.folder / "server.key"
        request = "openssl req -x509 -newkey ed25519 -nodes -subj /CN=s3 -addext subjectAltName=IP:127.0.0.1"
        subprocess.run([*request.split(), "-out", pem, "-keyout", key], check=True, capture_output=True)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pem, key)
        os.environ["AWS_ENDPOINT_URL"] = self.enterContext(MockS3(context)).url
        self.fails("cannot trust.*AWS_CA_BUNDLE", "offsite", "backup", URL)
        os.environ["AWS_CA_BUNDLE"] = str(pem)
        self.backup()
        self.check_all()

    def test_the_adapter_keeps_its_contract(self) -> None:
        self.fails("NoSuchBucket", "offsite", "serve", "cold", "s3://other")
        (self.folder / "cold").mkdir()
        for location in URL, self.folder / "cold":
            check_adapter(self, location)

    def test_the_adapter_is_concurrent_follows_rotation_and_never_guesses(self) -> None:
        file = self.file("given", credentials("ada").encode())
        self.cluster.start("offsite", "serve", "cold", URL, "--credentials", file, store="").line()
        stat, together = ("call", "cold.stat", '{"path": "aspen-blob-a"}', "--timeout", "1m"), threading.Barrier(3)

        def meet(_: Request) -> None:
            together.wait(SECONDS_MAX)

        self.s3.hook = meet
        for caller in [self.cluster.start(*stat, store="") for _ in range(3)]:
            self.assertIn("null", caller.line())
        self.allow_only("bob")
        self.fails("InvalidAccessKeyId", *stat, store="")
        file.write_text(credentials("bob"))
        self.cluster.ok(*stat, store="")
        self.s3.hook = lambda _: refusal(404, "NoSuchBucket")
        self.fails("NoSuchBucket", *stat, store="")


if __name__ == "__main__":
    unittest.main()
