"""C programs under tools and limits."""

import shutil
from pathlib import Path

import pytest
from host_support import run
from native_support import AS_USER, expecting_messages, run_shipped

DONE = "done\n"
USE = ("data", "use", "sql", "close")


@pytest.fixture(params=["embedded", "member", "client"])
def mode(request):
    if request.param == "client":
        request.getfixturevalue("ticket")
    return request.param


@pytest.fixture
def guest(build):
    return build("guest.c")


def test_pkg_config(guest, mode):
    assert run(guest, mode, *USE) == DONE


def test_dlopen_and_dlclose(build, mode):
    assert run(build("loader.c", "-Wl,--as-needed"), build("guest.c", "-shared", "-fPIC"), mode, *USE) == DONE * 3


def test_asan_and_ubsan(build, mode):
    assert run(build("guest.c", "-fsanitize=address,undefined"), mode, *USE) == DONE


def test_valgrind(guest, mode):
    leaks = ("--leak-check=full", "--show-leak-kinds=definite")
    output = run("valgrind", "-q", *leaks, guest, mode, "data", "use", "close")
    reports = "\n".join(line for line in output.splitlines() if line.startswith("==") and "unimplemented" not in line)
    assert DONE in output and not reports, reports


@pytest.mark.parametrize("compiler", ["gcc", "clang-19"])
def test_tsan_reports_only_the_programs_races(build, prefix, compiler, mode):
    program = build("guest.c", "-g", "-fsanitize=thread", compiler=compiler)
    options = f"suppressions={prefix}/share/aspen/tsan.supp"
    output = run(program, mode, "data", "use", "sql", "race", "close", status=66, TSAN_OPTIONS=options)
    assert output.count("WARNING") == 1 and "count_unguarded" in output, output


def test_small_stacks(guest, mode):
    assert run("prlimit", f"--stack={128 << 10}", guest, mode, *USE, SMALL_STACK=1) == DONE


def test_exit_during_writes_and_use_in_atexit(guest, mode):
    for _ in range(3):
        assert run(guest, mode, "data", "sql", "writers", "use", "atexit:use", timeout=60) == DONE


@pytest.mark.parametrize("step", ["publish", "atexit:publish"])
def test_exit_delivers_messages(guest, ticket, step):
    with expecting_messages(3000):
        assert run(guest, "client", "data", step) == DONE


def test_chdir(guest, prefix):
    assert run(guest, "embedded", "data", "chdir", "fill", "sql", "close") == DONE
    assert not list(Path("elsewhere").iterdir())
    run(prefix / "bin/aspen", "verify", "data")


def test_seccomp(build, guest, mode):
    assert run(build("filtered.c"), guest, mode, *USE) == DONE


def test_small_address_space(guest, mode):
    assert run("prlimit", f"--as={512 << 20}", guest, mode, "data", "use", "close") == DONE


def test_64_cores(build, guest, mode):
    assert run(guest, mode, *USE, LD_PRELOAD=build("many_cores.c", "-shared", "-fPIC")) == DONE


def sweep(limit, first, causes, *command):
    """Each limit gives an error that names the cause, until three in a row are enough."""
    outputs = []
    for value in range(first, 80):
        shutil.rmtree("data", ignore_errors=True)
        script = '"$@"; echo "status $?"'
        output = run("sh", "-c", script, "sh", *AS_USER, "prlimit", f"--{limit}={value}", *command, timeout=60)
        outputs.append((value, output))
        if [text for _, text in outputs[-3:]] == [DONE + "status 0\n"] * 3:
            break
    else:
        pytest.fail(f"no limit is enough: {outputs[-1]}")
    failed = [(value, text) for value, text in outputs if not text.endswith("status 0\n")]
    unclear = [one for one in failed if not one[1].endswith("status 3\n") or not any(map(one[1].count, causes))]
    assert failed and not unclear, "".join(f"{value}: {text}" for value, text in unclear)


def test_few_threads(guest, mode):
    sweep("nproc", 1, ["thread"], guest, mode, "data", "use" if mode == "client" else "fill", "sql", "close")


def test_few_descriptors(guest, mode):
    sweep("nofile", 4, ["descriptor", "open files"], guest, mode, "data", "use", "close")


def test_shipped_folder_in_a_bare_root(prefix, mode):
    source = Path(__file__).with_name("guest.c")
    run("cc", source, "-Iinclude", "-Llib", "-laspen", "-Wl,-rpath,$ORIGIN/../lib", "-o", "bin/app", cwd=prefix)
    assert run_shipped(prefix, "app", mode, "/data/node", "use", "sql", "close") == DONE
    licences = prefix / "share/aspen/licenses"
    assert "gnutls" in (licences / "README").read_text() and (licences / "common-licenses/LGPL-2.1").exists()
