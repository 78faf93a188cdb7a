"""Celery tasks that only publish. Run as a program, it sends four and counts their messages."""

import os

import aspen
from celery import Celery

os.makedirs("broker", exist_ok=True)
app, celery = aspen.App(), Celery(broker="filesystem://")
celery.conf.broker_transport_options = {"data_folder_in": "broker", "data_folder_out": "broker"}
app.node.kv.get("settings")


@celery.task(name="announce")
def announce():
    for _ in range(100):
        app.node.publish("done", "")


if __name__ == "__main__":
    with app.node.subscribe("done", delivery="reliable") as done:
        for _ in range(4):
            announce.delay()
        print(len([done.next(30) for _ in range(400)]))
