"""Runs the pipeline under a supervisor, in a scope that ends it with this program or after ten minutes."""

import time

import aspen
from aspen import JobChild

STAGES = [
    JobChild("pipeline-count", "count", 20),
    JobChild("pipeline-square", "square"),
    JobChild("pipeline-total", "total"),
]

with aspen.connect(defaults="0.5") as node, node.scope(name="pipeline", deadline=600) as scope:
    pipeline = scope.supervise("pipeline", STAGES, strategy="rest_for_one")
    while not all(stage.phase == "exited" and stage.last_exit == "normal" for stage in pipeline.members()):
        if failure := pipeline.info().failure:
            raise SystemExit(failure)
        time.sleep(0.2)

    stages = pipeline.members()
    for stage in stages:
        print(f"{stage.name}: {stage.exits - 1} restarts")
    print("result:", node.jobs.get(stages[-1].job).result())
    for stage in stages[:-1]:
        node.event_log(stage.job).delete()
