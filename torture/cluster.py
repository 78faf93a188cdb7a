"""A cluster for one phase: members, the network between them, the clients that load it, and the looks at its end."""

import functools
import itertools
import json
import os
import subprocess
import time

import history
from members import Member, tie_to_parent
from network import Network
from operator_commands import Operator
from orders import BILLING_STORE, PRODUCERS
from rooms import DRIVER, HOSTS, READERS, Rooms

HERE = os.path.dirname(os.path.abspath(__file__))
START_SECONDS_MAX = 60
WHOLE_SECONDS_MAX = 180  # after the last fault has ended
EQUAL_SECONDS_MAX = 60
CLIENT_STOP_SECONDS_MAX = 90
ORDERS_SECONDS_MAX = 900
STATUS_SECONDS = 2
AUDITOR = "auditor"
READ_BACK = "read-back"
DATA_MEMBER = "d1"
DEFAULT_STORE = ""
HISTORY_STORE = "history"
NAMED_STORES = (HISTORY_STORE, BILLING_STORE)
# The clients that record a history: their store, and their threads.
STORE_CLIENTS = {
    "py1": (DEFAULT_STORE, 4),
    "py2": (DEFAULT_STORE, 4),
    "go1": (DEFAULT_STORE, 8),
    "py3": (HISTORY_STORE, 3),
    "py4": (HISTORY_STORE, 3),
}
PROGRAMS = ("application", "billing", "traffic")  # each producer's and each worker's host runs all
# From this size on, a partition may leave one voter between its sides. That voter would forward packets and so heal the
# partition, so these clusters run with `--forward none`.
BRIDGE_VOTERS_MIN = 5


class Violation(Exception):
    """What must never be: the run has failed."""


def label(store):
    return store or "default"


def processes(hosts):
    """The names of the PROGRAMS on these hosts."""
    return [f"{host}.{program}" for host in hosts for program in PROGRAMS]


class Cluster:
    def __init__(self, size, directory, tools, mutant=None):
        self.directory = directory
        self.tools = tools  # paths: aspen, python, go, room_host, preload, checker, and with a mutant its library
        names = [f"n{i + 1}" for i in range(size)] + [DATA_MEMBER]
        self.store_clients = list(STORE_CLIENTS)
        self.workers = ["worker1", "worker2"]
        self.clients = [*self.store_clients, *PRODUCERS, *self.workers, *HOSTS, *READERS, DRIVER]
        self.rooms = Rooms(self)
        self.auditors = {name: f"{AUDITOR}-{name}" for name in names}  # each reaches one member only
        self.network = Network([*names, *self.clients, AUDITOR, *self.auditors.values()])
        self.members = [Member(name, self.network, tools, directory, mutant, name == DATA_MEMBER) for name in names]
        *self.voters, self.data_member = self.members
        self.ticket = ""
        self.operator = Operator(self.operator_command, os.path.join(directory, "operator.log"))
        self.loads = {}  # HOST or HOST.PROGRAM: process
        self.last_leader = None
        self.proxy_counts = {}
        self.records = {}  # store: the files of its history

    # --- up and down ---

    def up(self):
        os.makedirs(self.directory)
        self.network.up()
        for member in self.members:
            member.mount()
            member.forwards = len(self.voters) < BRIDGE_VOTERS_MIN
        for i, member in enumerate(self.members):
            member.ticket = self.ticket or None
            member.start(bootstrap=i == 0)
            self.ticket = member.wait_ready(START_SECONDS_MAX)["ticket"] or self.ticket
        self.wait(self.whole, WHOLE_SECONDS_MAX, "the new cluster is not whole")
        replicas = max(3, (len(self.members) + 1) // len(NAMED_STORES))  # enough for every member to get one
        for store in NAMED_STORES:
            create = functools.partial(self.operator.succeeded, "store", "create", store, "--replicas", str(replicas))
            self.wait(create, START_SECONDS_MAX, f"the store {store} cannot be created")
        self.await_placement()

    def down(self):
        """Ends and removes everything; returns what went wrong with it."""
        wrong = []
        self.operator.abandon()
        for process in self.loads.values():
            if process.poll() is None:
                process.kill()
                process.wait()
        for member in self.members:
            problem = member.stop()
            if problem:
                wrong.append(problem)
        self.proxy_counts = self.network.down()
        for member in self.members:
            member.remove()
        return wrong

    def abandon(self):
        """As down(), at once."""
        for member in self.members:
            member.kill()
        self.down()

    def records_complete(self):
        """Ends the load of a cluster that has failed. True when all that clients did is on record."""
        try:
            self.end_load([client for client in self.store_clients if client in self.loads])
        except Violation:
            return False
        return len(self.records) > 0

    # --- how it is ---

    def run(self, host, command, seconds):
        """A command on a host; (status, stdout, stderr), status None when it took too long."""
        process = subprocess.Popen(
            [*self.network.inside(host), *command],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            preexec_fn=tie_to_parent,
            start_new_session=True,
        )
        try:
            out, err = process.communicate(timeout=seconds)
        except BaseException as error:
            process.kill()
            process.communicate()
            if isinstance(error, subprocess.TimeoutExpired):
                return None, "", f"not done after {seconds} s"
            raise
        return process.returncode, out, err

    def operator_command(self, arguments):
        return [*self.network.inside(AUDITOR), self.tools["aspen"], *arguments, "--ticket", self.ticket]

    def ask(self, *arguments):
        command = [self.tools["aspen"], *arguments, "--ticket", self.ticket, "--timeout", f"{STATUS_SECONDS}s"]
        code, out, _ = self.run(AUDITOR, [*command, "-o", "json"], STATUS_SECONDS + 3)
        return json.loads(out) if code == 0 else None

    def status(self):
        return self.ask("status")

    def placements(self):
        """Where each named store is; empty when the cluster does not answer."""
        return {row["name"]: row for row in (self.ask("store", "list") or {"stores": []})["stores"]}

    def store_leader(self, store):
        """The member that leads a named store, as far as can be told."""
        leader = self.placements().get(store, {}).get("leader")
        return next((m for m in self.members if m.id and m.id == leader), None)

    def placed(self):
        """No named store moves, and the data member holds a replica."""
        rows = self.placements().values()
        moving = any(row["adding"] or row["removing"] for row in rows)
        return not moving and any(self.data_member.id in row["nodes"] for row in rows)

    def await_placement(self):
        self.wait(self.placed, WHOLE_SECONDS_MAX, "a named store still moves, or the data member holds none")

    def leader(self):
        """The member that leads, as far as can be told."""
        status = self.status()
        if status:
            self.last_leader = next((m for m in self.members if m.id and m.id == status["leader"]), None)
            return self.last_leader
        return None

    def whole(self):
        """Every member serves, has its role and is reached."""
        if not all(member.serving() for member in self.members):
            return False
        status = self.status()
        if not status or not status["leader"]:
            return False
        roles = {m["node_id"]: m["role"] for m in status["members"] if m["reachable"]}
        wanted = {m.id: "data" if m.data_only else "voter" for m in self.members}
        return len(status["members"]) == len(self.members) and roles == wanted

    def healthy(self):
        return self.operator.succeeded("health", "--strict")

    def poll(self):
        """Members that ended by themselves. One that may (its disk is full) is not among them."""
        return [m for m in self.members if m.poll() and not m.may_end]

    def wait(self, condition, seconds, complaint):
        deadline = time.monotonic() + seconds
        while not condition():
            for member in self.poll():
                raise Violation(member.deaths[-1])
            self.check_load()
            if time.monotonic() > deadline:
                raise Violation(f"{complaint} after {seconds} s: {self.operator.said} {self.status()}")
            time.sleep(0.1)

    # --- the load ---

    def begin_load(self, seed):
        self.rooms.begin(seed)
        start = str(time.monotonic_ns())
        for i, (client, (store, threads)) in enumerate(STORE_CLIENTS.items()):
            record = os.path.join(self.directory, client + ".jsonl")
            self.records.setdefault(store, []).append(record)
            if client.startswith("go"):
                command = [self.tools["go"], "load", self.ticket, record, client, start, str(seed), str(threads)]
            else:
                command = [self.tools["python"], os.path.join(HERE, "client.py"), "load", self.ticket, record]
                command += ["--name", client, "--start", start, "--seed", f"{seed}.{i}", "--threads", str(threads)]
                command += ["--store", store]
            self.start_load(client, command)
        for worker in self.workers:
            self.start_worker(worker)
        for producer, program in itertools.product(PRODUCERS, PROGRAMS):
            command = self.application(program, "produce", producer, self.receipts(producer, program))
            self.start_load(f"{producer}.{program}", command)

    def start_load(self, client, command):
        with open(os.path.join(self.directory, client + ".log"), "ab") as log:
            self.loads[client] = subprocess.Popen(
                [*self.network.inside(client.partition(".")[0]), *command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                env={**os.environ, "LD_PRELOAD": self.tools["preload"]},  # for the stock socket buffers
                preexec_fn=tie_to_parent,
                start_new_session=True,
            )

    def application(self, program, role, *arguments):
        return [self.tools["python"], "-B", os.path.join(HERE, program + ".py"), role, self.ticket, *arguments]

    def start_worker(self, worker):
        for program in PROGRAMS:
            command = self.application(program, "work", *self.worker_receipts([worker], program))
            self.start_load(f"{worker}.{program}", command)

    def worker_receipts(self, workers: list[str], program: str) -> list[str]:
        """Calls and messages leave nothing in a store, so the workers of traffic.py record them."""
        return [self.receipts(worker, program) for worker in workers if program == "traffic"]

    def receipts(self, producer, program):
        return os.path.join(self.directory, f"{producer}.{program}.receipts")

    def producing(self):
        paths = itertools.starmap(self.receipts, itertools.product(PRODUCERS, PROGRAMS))
        return all(os.path.exists(path) and os.path.getsize(path) for path in paths)

    def kill_worker(self, worker):
        self.check_load()
        for process in map(self.loads.pop, processes([worker])):
            process.kill()
            process.wait()

    def check_load(self):
        for client, process in self.loads.items():
            if process.poll() is not None:
                raise Violation(f"client {client} ended with status {process.returncode}: {self.client_log(client)}")

    def client_log(self, client):
        with open(os.path.join(self.directory, client + ".log"), errors="replace") as file:
            return file.read()[-2000:].strip()

    def end_load(self, clients):
        self.check_load()
        for client in clients:
            self.loads[client].terminate()
        for client in clients:
            try:
                status = self.loads[client].wait(CLIENT_STOP_SECONDS_MAX)
            except subprocess.TimeoutExpired:
                raise Violation(f"client {client} does not end: an operation of it does not") from None
            if status != 0:
                raise Violation(f"client {client} ended with status {status}: {self.client_log(client)}")
            del self.loads[client]

    # --- the looks at the end ---

    def client(self, *arguments, seconds, host=AUDITOR):
        command = [self.tools["python"], os.path.join(HERE, "client.py"), *arguments]
        return self.run(host, command, seconds)

    def probe(self):
        """Liveness: a write and a read work again, in every store."""
        for store in (DEFAULT_STORE, *NAMED_STORES):
            status, _, error = self.client("probe", self.ticket, "--store", store, seconds=100)
            if status != 0:
                raise Violation(f"no progress after all faults have ended: {error.strip()[-1000:]}")

    def check_orders(self):
        """Ends the application; returns its counts and problems."""
        self.end_load(processes(PRODUCERS))
        counts, problems = {}, []
        self.rooms.deploy_in_order()
        checks = {
            program: [*(self.receipts(name, program) for name in PRODUCERS), *self.worker_receipts(self.workers, program)]
            for program in PROGRAMS
        }
        for program, arguments in {**checks, "outputs": self.rooms.check_arguments()}.items():
            command = self.application(program, "check", *arguments)
            status, out, error = self.run(AUDITOR, command, ORDERS_SECONDS_MAX)
            if status != 0:
                raise Violation(f"the orders of {program}.py cannot be checked: {error.strip()[-1000:]}")
            counts.update(json.loads(out))
            problems += counts.pop("problems")
        self.end_load(processes(self.workers))
        self.rooms.end()
        problems += [f"the application has no {name} to check" for name, count in counts.items() if count == 0]
        return counts, problems

    def read_back(self, store):
        """Reads all groups once more into a record of their own, so that no lost write goes unseen."""
        groups = os.path.join(self.directory, "groups")
        with open(groups, "w") as file:
            file.write("\n".join(history.groups(history.read(self.records[store]))))
        record = os.path.join(self.directory, f"{READ_BACK}-{label(store)}.jsonl")
        status, _, error = self.client("read-back", self.ticket, record, groups, "--store", store, seconds=300)
        if status != 0:
            raise Violation(f"reading back failed: {error.strip()[-1000:]}")
        self.records[store].append(record)

    def holders(self, store):
        """The members with a replica of the store; empty when the cluster does not answer."""
        if store == DEFAULT_STORE:
            return self.voters
        nodes = self.placements().get(store, {}).get("nodes", [])
        return [member for member in self.members if member.id in nodes]

    def stop_forwarding(self) -> None:
        """Restarts the members that forward. Through them, the auditor of one replica could read another."""
        for member in self.members:
            if member.forwards:
                if problem := member.stop():
                    raise Violation(problem)
                member.forwards = False
                member.start()
                self.wait(self.whole, WHOLE_SECONDS_MAX, f"{member.name} is not back from its restart")

    def state_of(self, store, member, holders):
        """What the member has applied, read from a host that reaches no other replica of the store."""
        reached = {member}
        if store != DEFAULT_STORE:  # a client finds a named store only through the default store's leader
            others = [voter for voter in self.voters if voter not in holders]
            guide = (others or self.voters)[0] if member.data_only else member
            self.ask("member", "lead", guide.id)
            reached.add(guide)
        host = self.auditors[member.name]
        ways = [(host, other.name) for other in self.members if other not in reached]
        self.network.drops["audit"] = {*ways, *((b, a) for a, b in ways)}
        self.network.apply()
        status, out, error = self.client("state", self.ticket, "--store", store, seconds=40, host=host)
        return json.loads(out) if status == 0 else {"error": error.strip()[-300:]}

    def equal_states(self, store):
        """The common state of the store's replicas, and who holds them."""
        deadline = time.monotonic() + EQUAL_SECONDS_MAX
        while True:
            holders = self.holders(store)
            states = {member.name: self.state_of(store, member, holders) for member in holders}
            first = next(iter(states.values()), {"error": "no replica is listed"})
            if "error" not in first and all(state == first for state in states.values()):
                return {**first, "members": list(states)}
            if time.monotonic() > deadline:
                raise Violation(f"the members' states of the {label(store)} store are not equal: {states}")
            time.sleep(0.5)
