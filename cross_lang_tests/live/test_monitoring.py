"""Metrics, alert rules, the dashboard and `aspen top`, against a busy cluster."""

import json
import re
import tempfile

import pytest
from operator_support import DEPLOY, run, until

ODD_CHANNELS = ['a"}\\b', "a" + "注文" * 30]


@pytest.fixture(scope="module")
def metrics(cluster, programs):
    programs.start("python", "shop", *ODD_CHANNELS, *(f"user/{number}" for number in range(200)))
    return until(lambda: run("aspen", "metrics", ASPEN_TICKET=cluster.ticket), lambda text: 'queue="emails"' in text)


def test_metrics_are_valid_and_bounded(metrics):
    run("promtool", "check", "metrics", stdin=metrics)
    assert len(re.findall(r"^aspen_up\S+ 1$", metrics, re.MULTILINE)) == 5
    assert metrics.count("aspen_channels_sent_total{") == 65
    assert r'channel="a\"}\\b"} 1' in metrics


def test_every_module_is_exported(cluster, metrics):
    for module, counters in cluster.status()["modules"].items():
        for key in counters:
            assert f"aspen_{module}_{key}".replace("_ns", "_seconds") in metrics


def test_names_need_the_admin_permission(cluster, metrics):
    ticket = run("aspen", "ticket", "create", "--allow", "publish:x", ASPEN_TICKET=cluster.ticket).split()[0]
    text = run("aspen", "metrics", ASPEN_TICKET=ticket)
    assert set(re.findall(r'(?:channel|service|queue|kind|daemon)="(.*)"', text)) == {"(all others)"}


def test_rules_and_dashboard_use_exported_metrics(cluster, metrics, tmp_path):
    run("promtool", "test", "rules", DEPLOY / "alerts_test.yml")
    panels = json.loads((DEPLOY / "grafana-dashboard.json").read_text())["panels"]
    queries = [panel["targets"][0]["expr"].replace("$__rate_interval", "1m") for panel in panels]
    rules = [{"record": f"panel{number}", "expr": query} for number, query in enumerate(queries)]
    (tmp_path / "panels.yml").write_text(json.dumps({"groups": [{"name": "panels", "rules": rules}]}))
    run("promtool", "check", "rules", DEPLOY / "alerts.yml", tmp_path / "panels.yml")
    used = set(re.findall(r"aspen_\w+", " ".join(queries) + (DEPLOY / "alerts.yml").read_text()))
    run("aspen", "store", "create", "named", ASPEN_TICKET=cluster.ticket)
    run("aspen", "queue", "put", "mail", "x", "--store", "named", ASPEN_TICKET=cluster.ticket)
    text = until(lambda: run("aspen", "metrics", ASPEN_TICKET=cluster.ticket), lambda text: "named/mail" in text)
    run("promtool", "check", "metrics", stdin=text)
    run("aspen", "store", "remove", "named", ASPEN_TICKET=cluster.ticket)
    exported = set(re.findall(r"aspen_\w+", text))
    # No ticket here expires, and no object lacks copies.
    absent = {"aspen_node_ticket_expiry_timestamp_seconds", "aspen_copies_lost_object", "aspen_copies_lacking_object"}
    absent.add("aspen_copies_unavailable_object")
    absent.add("aspen_net_client_ticket_expiry_timestamp_seconds")
    absent.add("aspen_large_results_kept_seconds")  # only while blobs lack space
    absent |= {name for name in used if "_reports_" in name}  # the layers' tests have these
    exported.add("aspen_queues_oldest_age_seconds")  # only while the shop has a backlog
    assert {name for name in used - exported if "_jobs_" not in name} == absent  # test_operations.py has jobs


def test_top_prints_once_without_a_terminal(cluster, metrics):
    text = run("aspen", "top", "--interval", "100ms", ASPEN_TICKET=cluster.ticket)
    assert "user/59" in text and "\x1b" not in text


@pytest.fixture
def tmux(cluster):
    with tempfile.TemporaryDirectory() as folder:  # a socket's path must be short

        def command(*words):
            return run("tmux", "-u", "-f", "/dev/null", "-S", f"{folder}/socket", *words, ASPEN_TICKET=cluster.ticket)

        script = "aspen top --interval 200ms; echo exit $?; stty -a; read line"
        command("new-session", "-d", "-x", 80, "-y", 24, "sh", "-c", script)
        yield command
        command("kill-server")


def test_top_at_80_by_24(cluster, metrics, tmux):
    def shows(*patterns):
        screen = until(lambda: tmux("capture-pane", "-p"), lambda text: all(re.search(one, text) for one in patterns))
        return screen.splitlines()

    busy = [rf"{name} .* [1-9][\d.]* +[▁-█]*█" for name in ("web", "orders/new", "prices", "emails", "cart")]
    lines = shows("3 of 3 members up", r"CHANNELS \(\d of 65\)", "cart-0 .* restore", "q quit", *busy)
    assert len(lines) == 24 and "q quit" in lines[-1]
    titles = [line.split()[1] for line in lines if line.endswith("TREND")]
    assert titles == ["MEMBERS", "PEERS", "CHANNELS", "SERVICES", "QUEUES", "DAEMONS", "MIGRATIONS"]

    tmux("send-keys", "3")
    shows(r"CHANNELS \(21 of 65\)", r"[注文]… +1 .* ▁{12}\n")
    tmux("send-keys", *["Down"] * 50)
    shows("user/9 ")
    tmux("send-keys", "0")
    tmux("resize-window", "-x", 10, "-y", 2)
    shows("^aspen top…\n")
    tmux("resize-window", "-x", 80, "-y", 24)
    cluster.nodes[2].kill()
    shows("2 of 3 members up", cluster.nodes[2].id[:8] + ".* unreachable")
    tmux("send-keys", "q")
    shows("^exit 0\n", r"\sicanon", r"\secho ")
