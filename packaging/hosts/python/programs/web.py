"""A WSGI application."""

import os

import aspen

app = aspen.App()
if os.environ.get("FIRST_USE") == "import":
    app.store.kv.get("settings")


def application(environment, start_response):
    app.store.kv.put("key", "stored")
    start_response("200 OK", [])
    return [app.store.kv.get("key").value]
