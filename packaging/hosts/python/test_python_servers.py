"""Web servers and task queues."""

import os
import shutil
import tempfile
import urllib.request
from pathlib import Path

import pytest
from host_support import free_port, run, started, until

UWSGI = "--master --processes 2 --threads 2 --http-socket {address} --module web"
SERVERS = {
    **{
        f"gunicorn {kind}": f"gunicorn --preload -w 2 -k {kind} -b {{address}} web"
        for kind in ("sync", "gthread", "gevent")
    },
    "pyuwsgi": f"pyuwsgi {UWSGI}",
    "uwsgi": f"uwsgi-core --plugin python3 --virtualenv {{venv}} {UWSGI}",
}
APACHE = """
LoadModule mpm_event_module /usr/lib/apache2/modules/mod_mpm_event.so
LoadModule authz_core_module /usr/lib/apache2/modules/mod_authz_core.so
LoadModule wsgi_module /usr/lib/apache2/modules/mod_wsgi.so
ServerName localhost
Listen 127.0.0.1:{port}
User nobody
Group nogroup
PidFile {folder}/pid
ErrorLog {folder}/errors
WSGIPythonPath {folder}
WSGIScriptAlias /default {folder}/web.py
WSGIScriptAlias /global {folder}/web.py application-group=%{{GLOBAL}}
"""


def get(port, path=""):
    """The body, or the status of an error. None while nothing listens."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(f"http://127.0.0.1:{port}/{path}", timeout=30) as answer:
            return answer.read().decode()
    except OSError as error:
        return getattr(error, "code", None)


@pytest.mark.parametrize("first_use", ["import", "worker"])
@pytest.mark.parametrize("server", SERVERS)
def test_a_forking_server(venv, server, first_use):
    port = free_port()
    command = [word.format(address=f"127.0.0.1:{port}", venv=venv) for word in SERVERS[server].split()]
    with started(*command, FIRST_USE=first_use):
        assert until(lambda: get(port), server) == "stored"
        assert {get(port) for _ in range(10)} == {"stored"}


def test_mod_wsgi_refuses_a_subinterpreter_and_works_in_the_main_one(venv):
    port = free_port()
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)  # Apache does not run as root
        for part in venv.glob("lib/*/site-packages/aspen*"):
            shutil.copytree(part, folder / part.name)
        shutil.copy("web.py", folder)
        (folder / "conf").write_text(APACHE.format(port=port, folder=folder))
        with started("/usr/sbin/apache2", "-X", "-d", folder, "-f", "conf", PATH=os.defpath):
            assert until(lambda: get(port, "default"), "Apache") == 500
            assert "WSGIApplicationGroup %{GLOBAL}" in (folder / "errors").read_text()
            answers = [get(port, path) for path in ("global", "default") * 5]
            assert answers == ["stored", 500] * 5, (folder / "errors").read_text()


def test_django_reloads_with_an_embedded_store():
    port, source = free_port(), Path("django_site.py")
    with started("python", source, "runserver", f"127.0.0.1:{port}"):
        assert until(lambda: get(port), "Django") == "first 42"
        source.write_text(source.read_text().replace("first", "second"))

        def reloaded():
            source.touch()  # the reloader may not have seen the file before
            return get(port) == "second 42"

        until(reloaded, "the reload")


def test_celery_children_flush_when_they_are_replaced():
    with started(*"celery -A celery_tasks:celery worker -c 2 --max-tasks-per-child 1".split(), C_FORCE_ROOT=1):
        assert run("python", "celery_tasks.py").endswith("400\n")
