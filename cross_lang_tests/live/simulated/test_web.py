"""A correct application behind each web framework's test client. No seed may fail, and each must replay."""

import asyncio
import os
import uuid
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from functools import partial

import aspen
import django.conf
import django.http
import django.test
import django.urls
import fastapi
import flask
import httpx2
import pydantic
import pytest
from aspen.simulation import run
from fastapi.testclient import TestClient

app = aspen.App()
NAMES = ("ada", "bob", "eve")


class Signup(pydantic.BaseModel):
    name: str
    id: uuid.UUID = pydantic.Field(default_factory=uuid.uuid4)
    time: datetime = pydantic.Field(default_factory=partial(datetime.now, UTC))


@app.job("welcome", concurrency=2)
def welcome(signup: Signup) -> str:
    app.store.kv.put(f"users/{signup.name}", signup.model_dump_json())
    return f"{signup.id} {signup.time}"


def sign_up(name: str) -> str:
    return app.store.jobs.submit("welcome", Signup(name=name), attempts_max=100, timeout=60).result()


async def sign_up_async(name: str) -> str:
    job = await app.aio_store.jobs.submit("welcome", Signup(name=name), attempts_max=100, timeout=60)
    return await job.result()


@asynccontextmanager
async def lifespan(_):
    async with await aspen.aio.connect() as node, app.start(node):
        yield


api = fastapi.FastAPI(lifespan=lifespan)
api.post("/plain/{name}")(sign_up)
api.post("/async/{name}")(sign_up_async)


@api.middleware("http")
async def pass_on(request, call_next):
    return await call_next(request)


web = flask.Flask(__name__)
web.post("/plain/<name>")(sign_up)
web.post("/async/<name>")(sign_up_async)


async def async_view(request, name):
    return django.http.HttpResponse(await sign_up_async(name))


urlpatterns = [
    django.urls.path("plain/<name>", lambda request, name: django.http.HttpResponse(sign_up(name))),
    django.urls.path("async/<name>", async_view),
]
django.conf.settings.configure(
    ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], MIDDLEWARE=["django.middleware.common.CommonMiddleware"]
)
django.setup()
PATHS = [f"/{kind}/{name}" for kind in ("plain", "async") for name in NAMES]
shared_client = TestClient(api)


async def fastapi_with_lifespan():
    with TestClient(api) as client:
        return [client.post(path) for path in PATHS]


async def fastapi_on_threads():
    return await asyncio.gather(*(asyncio.to_thread(shared_client.post, path) for path in PATHS))


async def httpx_asgi():
    async with httpx2.AsyncClient(transport=httpx2.ASGITransport(api), base_url="http://test") as client:
        return await asyncio.gather(*map(client.post, PATHS))


async def flask_client():
    return [web.test_client().post(path) for path in PATHS[:3]] + [
        await asyncio.to_thread(web.test_client().post, path) for path in PATHS[3:]
    ]


async def django_client():
    return [await asyncio.to_thread(django.test.Client().post, path) for path in PATHS]


async def django_async_client():
    return await asyncio.gather(*map(django.test.AsyncClient().post, PATHS))


@pytest.mark.parametrize(
    "requests",
    [fastapi_with_lifespan, fastapi_on_threads, httpx_asgi, flask_client, django_client, django_async_client],
)
def test_every_seed_passes_and_replays(requests):
    async def test(simulation):
        await simulation.start(app)
        with simulation.faults("crash,pause,latency"):
            answers = await requests()
        assert {answer.status_code for answer in answers} == {200}
        simulation.note([answer.text for answer in answers])
        client = await simulation.connect()
        assert len([user async for user in client.kv.range("users/")]) == len(NAMES)

    for seed in range(int(os.environ.get("RUNS", "2")) // 2):  # a first seed runs twice
        run(test, seeds=seed + 1)
    assert len(os.listdir("/proc/self/fd")) < 500, "ended runs keep descriptors"


def test_a_thread_that_ends_drops_its_node_in_turn():
    async def test(simulation):
        await app.aio.kv.put("a", "b")
        assert await (await simulation.connect()).kv.get("a")

    for _ in range(5):
        run(test, seeds=1)
