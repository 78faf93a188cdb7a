"""Prints what callers, handlers and middleware see, as JSON.

usage: observe.py grpc|aspen blocking|asyncio
"""
# Only the test installs the packages of requirements.txt.
# mypy: disable-error-code="import-not-found, import-untyped"

import asyncio
import json
import logging
import os
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import aspen.aio
import aspen.grpc
import grpc
from grpc_health.v1 import health, health_pb2, health_pb2_grpc
from grpc_reflection.v1alpha import reflection
from grpc_reflection.v1alpha.proto_reflection_descriptor_database import ProtoReflectionDescriptorDatabase
from opentelemetry.instrumentation import grpc as otel
from opentelemetry.instrumentation.grpc import filters
from opentelemetry.instrumentation.grpc.grpcext import intercept_channel
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from prometheus_client import CollectorRegistry
from py_grpc_prometheus.prometheus_client_interceptor import PromClientInterceptor
from py_grpc_prometheus.prometheus_server_interceptor import PromServerInterceptor
from service import CALLER_ENDINGS, HANDLER_ENDINGS, NAME, SHAPES, THREADS, handler, seen

ON_ASPEN = sys.argv[1] == "aspen"
CHECKING = [
    ("grpc.enable_http_proxy", 0),
    (
        "grpc.service_config",
        json.dumps({"loadBalancingConfig": [{"round_robin": {}}], "healthCheckConfig": {"serviceName": ""}}),
    ),
]
NOT_HEALTH = filters.negate(filters.health_check())  # the interceptor cannot wrap its Watch, also on gRPC
spans, tracing, metrics = InMemorySpanExporter(), TracerProvider(), CollectorRegistry()
tracing.add_span_processor(SimpleSpanProcessor(spans))


def start(channel: Any, method: str, ending: str, **options: Any) -> Any:
    """Returns the call, without waiting."""
    shape, request = SHAPES[method], f"{method} {ending}".encode()
    stub = getattr(channel, shape)(f"/{NAME}/{method}")
    begin = getattr(stub, "future", stub)
    return begin(iter([request]) if shape.startswith("stream") else request, **options)


def outcome(call: Any, method: str) -> list[object]:
    replies: list[bytes] = []
    try:
        replies.extend(call if SHAPES[method].endswith("stream") else [call.result()])
    except (grpc.RpcError, grpc.FutureCancelledError):
        pass
    return [len(replies), call.code().name]


def observe_endings(channel: Any) -> None:
    for method in SHAPES:
        for ending in *HANDLER_ENDINGS, *CALLER_ENDINGS:
            call = start(channel, method, ending, timeout=0.3 if ending == "deadline" else 2)
            if ending == "cancel":
                time.sleep(0.3)
                call.cancel()
            seen[f"{method} {ending}"] = outcome(call, method)
            if ending in HANDLER_ENDINGS:
                seen[f"{method} {ending}: trailers"] = [tuple(pair) for pair in call.trailing_metadata()]
                seen[f"{method} {ending}: details"] = call.details() or ""
    seen["an unknown method"] = channel.unary_unary(f"/{NAME}/None").future(b"").code().name
    seen["an unknown service"] = channel.unary_unary("/shop.None/None").future(b"").code().name


def observe_standard_services(channel: Any, set_health: Callable[[int], object]) -> None:
    checks, states = health_pb2_grpc.HealthStub(channel), health_pb2.HealthCheckResponse
    seen["reflection"] = list(ProtoReflectionDescriptorDatabase(channel).get_services())
    seen["health of an unknown name"] = checks.Check.future(health_pb2.HealthCheckRequest(service="x")).code().name
    watch = checks.Watch(health_pb2.HealthCheckRequest())
    for state in states.NOT_SERVING, states.SERVING:
        seen[f"health before {state}"] = next(watch).status
        set_health(state)
        time.sleep(0.5)
        seen[f"calls at health {state}"] = [outcome(start(channel, one, "return", timeout=5), one) for one in SHAPES]
    watch.cancel()


def observe_threads(channel: Any) -> None:
    calls = [start(channel, "One", "pooled") for _ in range(THREADS)]
    seen["the pool's threads run at once"] = sorted({call.code().name for call in calls})


def observe_middleware() -> None:
    time.sleep(0.5)
    for span in spans.get_finished_spans():
        attributes = dict(span.attributes or {})
        if span.name.startswith(f"/{NAME}/") and not span.name.endswith("None"):
            key = f"spans of {span.kind.name} {span.name} {attributes.get('rpc.grpc.status_code')}"
            seen[key] = [span.status.status_code.name, span.parent is not None, attributes.get("net.peer.ip")]
    for family in metrics.collect():
        for sample in family.samples:
            if sample.name.endswith("handled_total") and sample.labels["grpc_service"] == NAME:
                seen[f"{sample.name} {sample.labels['grpc_method']} {sample.labels['grpc_code']}"] = sample.value


def observe(connect: Callable[[], Any], set_health: Callable[[int], object], stop: Callable[[float], object]) -> None:
    channel = connect()
    grpc.channel_ready_future(channel).result(10)
    observe_standard_services(channel, set_health)
    if sys.argv[2] == "blocking":
        observe_threads(channel)
    observe_endings(channel)
    measured = grpc.intercept_channel(channel, PromClientInterceptor(registry=metrics))
    traced = intercept_channel(measured, otel.client_interceptor(tracing))
    seen["a traced call"] = len(traced.unary_unary(f"/{NAME}/One")(b"traced return"))
    observe_middleware()
    ended, cut = start(channel, "One", "slow"), start(channel, "Down", "stopped cancel")
    time.sleep(0.2)
    stop(1)
    if sys.argv[2] == "blocking":
        seen["a callback has run when the stop returns"] = "Down stopped cancel: the handler's callback" in seen
    time.sleep(0.2)  # no stop waits for a handler that it has cut off
    seen["calls at a stop"] = [
        outcome(ended, "One"),
        outcome(cut, "Down"),
        outcome(start(channel, "One", "late"), "One"),
    ]


def connector(server: Any, node: Any) -> Callable[[], Any]:
    if ON_ASPEN:
        return lambda: aspen.grpc.channel(node, NAME)
    address = f"ipv4:127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
    return lambda: grpc.insecure_channel(address, CHECKING)


def add_standard_services(server: Any, checks: Any) -> None:
    health_pb2_grpc.add_HealthServicer_to_server(checks, server)
    reflection.enable_server_reflection([NAME], server)


def run_blocking(client: Any) -> None:
    interceptors = [otel.server_interceptor(tracing, NOT_HEALTH), PromServerInterceptor(registry=metrics)]
    arguments = ThreadPoolExecutor(THREADS + 10), [handler(False)], interceptors
    server = aspen.grpc.server(aspen.connect(), *arguments) if ON_ASPEN else grpc.server(*arguments)
    checks, connect = health.HealthServicer(), connector(server, client)
    add_standard_services(server, checks)
    server.start()
    observe(connect, lambda state: checks.set("", state), lambda grace: server.stop(grace).wait())


async def run_asyncio(client: Any) -> None:
    arguments = None, [handler(True)], [otel.aio_server_interceptor(tracing, NOT_HEALTH)]
    server = aspen.grpc.aio.server(await aspen.aio.connect(), *arguments) if ON_ASPEN else grpc.aio.server(*arguments)
    checks, connect, loop = health.aio.HealthServicer(), connector(server, client), asyncio.get_running_loop()
    add_standard_services(server, checks)
    await server.start()
    await asyncio.to_thread(
        observe,
        connect,
        lambda state: asyncio.run_coroutine_threadsafe(checks.set("", state), loop).result(),
        lambda grace: asyncio.run_coroutine_threadsafe(server.stop(grace), loop).result(),
    )


if __name__ == "__main__":
    logging.disable(logging.CRITICAL)
    caller = aspen.connect() if ON_ASPEN else None
    if sys.argv[2] == "blocking":
        run_blocking(caller)
    else:
        asyncio.run(run_asyncio(caller))
    print(json.dumps(dict(seen)), flush=True)
    os._exit(0)  # a handler of the health service may still hold a thread of the pool
