"""The shop's HTTP front. It asks the Node service for a price, and leaves the order to the Go worker."""

import logging
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from decimal import Decimal
from uuid import UUID, uuid4

import aspen
import aspen.otel
from fastapi import FastAPI, HTTPException
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import ConsoleSpanExporter, SimpleSpanProcessor
from pydantic import BaseModel, Field


class Basket(BaseModel):
    product: str
    count: int = Field(ge=1, le=1000)


class Order(BaseModel):
    id: UUID
    basket: Basket
    total: Decimal


class Receipt(BaseModel):
    order: UUID
    total: Decimal
    shipped: datetime


provider = TracerProvider()
provider.add_span_processor(SimpleSpanProcessor(ConsoleSpanExporter()))
trace.set_tracer_provider(provider)
app = aspen.App(interceptors=[aspen.otel.interceptor()], defaults="0.5")


@app.subscriber("shop/shipped", group="web")
async def shipped(receipt: Receipt) -> None:
    logging.getLogger("uvicorn").info("order %s shipped at %s", receipt.order, receipt.shipped.astimezone(UTC))


@asynccontextmanager
async def lifespan(_: FastAPI) -> AsyncIterator[None]:
    async with await aspen.aio.connect(defaults="0.5") as node, app.start(node):
        yield


api = FastAPI(lifespan=lifespan, telemetry={"operation_spans": False})  # one span for each request


@api.post("/orders", status_code=202)
async def place_order(basket: Basket) -> dict[str, str]:
    try:
        total = await app.aio.call("prices.quote", basket, returns=Decimal)
    except aspen.RemoteError as error:
        raise HTTPException(error.status or 502, str(error)) from error
    job = await app.aio_store.jobs.submit("ship", Order(id=uuid4(), basket=basket, total=total))
    return {"receipt": f"/receipts/{job.id.removeprefix('ship/')}"}


@api.get("/receipts/{number}")
async def receipt(number: int) -> Receipt:
    try:
        return await app.aio_store.jobs.get(f"ship/{number}").result(timeout=60, returns=Receipt)
    except (aspen.NotFound, aspen.InvalidArgument) as error:
        raise HTTPException(404, "there is no such order") from error
    except aspen.DeadlineExceeded as error:
        raise HTTPException(504, "the order has not shipped yet") from error
