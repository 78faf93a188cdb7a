"""C++ programs with other libraries' macros, with few threads, and at exit."""

from pathlib import Path

import pytest
from host_support import run
from native_support import AS_USER

DONE = 7
KINDS = ["service", "actor", "daemon", "queue", "machine", "job", "step", "branch"]


@pytest.fixture(scope="session")
def servers(prefix):
    run("cmake", "-S", Path(__file__).parent, "-B", prefix / "servers", f"-DCMAKE_PREFIX_PATH={prefix}", CXX="g++")
    run("cmake", "--build", prefix / "servers")
    return prefix / "servers/servers"


@pytest.mark.parametrize("aspen_first", [False, True])
def test_qt_x11_and_ncurses(build, prefix, aspen_first):
    # aspen_guest.h is for WebAssembly.
    ours = sorted(str(file) for file in (prefix / "include").rglob("*.h*") if file.name != "aspen_guest.h")
    theirs = ["QtCore", "X11/Xlib.h", "X11/Xutil.h", "curses.h", "termios.h", "syslog.h"]
    includes = [f"-include{header}" for header in (ours + theirs if aspen_first else theirs + ours)]
    program = build("qt.cpp", "-std=c++20", "-fPIC", *includes, compiler="g++", packages="aspen Qt6Core")
    assert run(program, LC_ALL="C.UTF-8") == "12 BAD_REQUEST\n"


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("scene", ["main-returns", "thread-exits"])
def test_a_static_server_finishes_its_work_at_exit(servers, scene, kind):
    assert run(servers, scene, kind, status=DONE) == "finished\n"


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("storage", [[], ["local"]], ids=["static", "local"])
def test_a_handler_exits(servers, kind, storage):
    assert run(servers, "handler-exits", kind, *storage, status=DONE) == ""


@pytest.mark.parametrize("scene", ["task service", "child-exits service", "thread-exits job local"])
def test_other_exits(servers, scene):
    assert set(run(servers, *scene.split(), status=DONE).split()) <= {"finished"}


@pytest.mark.parametrize("kind", KINDS)
def test_few_threads_lose_no_work(servers, kind):
    output = run(*AS_USER, servers, "starved", kind, status=DONE)
    assert output.startswith("OVERLOADED: cannot start a thread")
    assert all("thread" in line for line in output.splitlines()), output


def test_tsan(build, prefix, tmp_path_factory):
    program = build("servers.cpp", "-std=c++20", "-fsanitize=thread", compiler="clang++-19")
    options = f"suppressions={prefix}/share/aspen/tsan.supp:atexit_sleep_ms=0"
    for kind in KINDS:
        folder = tmp_path_factory.mktemp(kind)
        assert run(program, "main-returns", kind, status=DONE, cwd=folder, TSAN_OPTIONS=options) == "finished\n"
