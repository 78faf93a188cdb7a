"""What the tests of workflows share."""

from support import WAIT, wait_until


def run(node, function, payload=None, **options):
    """The result of one strict run."""
    with node.jobs.workflow("flow", function, 4, strict=True):
        return node.jobs.submit("flow", payload, **{"attempts_max": 1, "backoff": 0, **options}).result(WAIT)


def wait_parked(job, *waits):
    """Until the run holds no worker, and waits for these kinds and names."""
    wait_until(lambda: [wait[:2] for wait in job.waits()] == list(waits) and job.info().state == "delayed")


def wait_paused(job):
    wait_until(lambda: job.info().error.startswith("paused"))
    return job.info().error


def events(job, *kinds):
    return [(event.name, event.value) for event in job.history() if event.kind in kinds]
