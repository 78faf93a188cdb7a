"""A Django site with an embedded store, whose job uses the site's database."""

import os

import aspen
from django.conf import settings
from django.core.management import execute_from_command_line
from django.db import connection
from django.http import HttpResponse
from django.urls import path

app = aspen.App()
database = {"ENGINE": "django.db.backends.sqlite3", "NAME": "site.db"}
settings.configure(DEBUG=True, SECRET_KEY="test", ROOT_URLCONF=__name__, DATABASES={"default": database})


@app.job("ask")
def ask(_):
    with connection.cursor() as cursor:
        return f"first {cursor.execute('select 42').fetchone()[0]}"


urlpatterns = [path("", lambda _: HttpResponse(app.store.jobs.submit("ask").result(20)))]
if os.environ.get("RUN_MAIN"):
    app.start(aspen.open("data"))
execute_from_command_line()
