"""The settings of `aspen node`: flags, variables and the TOML file."""

import json

import pytest
from operator_support import run


def settings(*arguments, **variables):
    rows = json.loads(run("aspen", "node", "--check", "-o", "json", *arguments, **variables))["settings"]
    return {row["setting"]: row["value"] for row in rows}


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_flags_override_variables_and_variables_override_the_file(tmp_path, encoding):
    file = tmp_path / "aspen.toml"
    text = 'dir = "dätä"\nlisten = "file"\nlog = "off"\nbootstrap = true\ncache-bytes = "1MiB"\ntags = ["a", "b"]\n'
    file.write_text(text, encoding, newline="\r\n")
    variables = {"ASPEN_LISTEN": "variable", "ASPEN_LOG": "INFO", "ASPEN_BOOTSTRAP": "false", "ASPEN_PORT": "7"}
    expected = {"dir": "dätä", "listen": "flag", "log": "info", "cache_bytes": "1048576", "tags": "a,b"}
    assert settings("--config", file, "--listen", "flag", **variables) == expected
    assert settings(ASPEN_CONFIG=str(file), ASPEN_TAGS="x, y")["tags"] == "x,y"


@pytest.mark.parametrize(
    ("line", "message"),
    [
        ('metrics_lisen = "x"', "line 2: unknown key `metrics_lisen`; did you mean `metrics_listen`?"),
        ("[node]", "line 2: unknown table `node`"),
        pytest.param("a." * 8000 + "a = 1", "line 2", id="deep"),
        ("election = 2s", "line 2"),
        ('election = "soon"', "line 2: election"),
        ('log = "loud"', "line 2: log"),
        ('dir = ["a"]', "line 2: `dir` takes one string"),
        ('lease_reads = "maybe"', "line 2: `lease_reads` takes true or false"),
        ("cache_bytes = -1", "line 2: cache_bytes"),
        ("cache-bytes = 1\ncache_bytes = 2", "is also set in"),
        ('join = "x"', "excludes `join`"),
        ("", "--dir is required"),
    ],
)
def test_a_mistake_is_refused_with_its_line(tmp_path, line, message):
    (tmp_path / "aspen.toml").write_text(f"bootstrap = true\n{line}\n")
    assert message in run("aspen", "node", "--config", tmp_path / "aspen.toml", status=2)


def test_a_bad_variable_is_named():
    assert "ASPEN_ELECTION: election" in run("aspen", "node", status=2, ASPEN_ELECTION="soon")
    assert "Z WARN  ASPEN_LISEN is not a setting" in run("aspen", "node", status=2, ASPEN_LISEN="x")


@pytest.mark.parametrize(
    ("listen", "url"),
    [
        *((listen, "") for listen in ("8080", ":8080", "127.0.0.1:70000", "::1:80", "ws://127.0.0.1:80")),
        *(("127.0.0.1:0", url) for url in ("https://a", "ws://", "ws://a:0", "ws://0.0.0.0", "wss://u:p@a")),
        ("", "ws://a"),
    ],
)
def test_the_check_refuses_the_tcp_options_that_a_start_refuses(tmp_path, listen, url):
    node = "aspen", "node", "--bootstrap", "--dir", tmp_path / "node", "--listen", "127.0.0.1:0"
    variables = {"ASPEN_LISTEN_TCP": listen, "ASPEN_ADVERTISE_TCP": url}
    assert "-tcp " in run(*node, "--check", status=2, **variables)
    run(*node, status=1, **variables)


@pytest.mark.parametrize("url", ["ws://a:81", "wss://a.example/x:y?z", "wss://[::1]", "ws://[::1]:81/"])
def test_the_check_accepts_good_tcp_options(url):
    assert settings("--dir", "d", "--listen", "a:1", "--listen-tcp", "[::]:0", "--advertise-tcp", url)
