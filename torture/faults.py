"""What goes wrong: one small class for each kind.

A fault is made for the phase it happens in and used once: ready() tells when it may begin; start() does it and says
what it did; stop() undoes it and may say what came of it; settled() tells when the cluster has got over it. `seconds` is how long it
lasts, before the lane's pace.

No fault but Replace and its kin destroys anything, and that only one member, after `aspen health --strict` has
succeeded, so what was acknowledged is never allowed to be lost.
Availability is: majorities are killed, paused and cut off for a while.
"""

import signal

from cluster import BRIDGE_VOTERS_MIN, NAMED_STORES, Violation
from fault_shim import HUNG
from rooms import HOSTS, READERS


class Fault:
    kind = ""
    seconds = (2.0, 8.0)

    def __init__(self, cluster, random):
        self.cluster = cluster
        self.random = random

    def ready(self):
        return True

    def start(self):
        raise NotImplementedError

    def stop(self):
        raise NotImplementedError

    def settled(self):
        return all(member.serving() for member in self.cluster.members)

    # --- for all kinds ---

    def one_member(self):
        """The leader as often as not: it is where most can go wrong.

        The rest goes in equal parts to the data member, to a named store's leader and to any member.
        """
        draw, store = self.random.randrange(6), self.random.choice(NAMED_STORES)
        anybody = self.random.choice(self.cluster.members)
        if draw < 3:
            return self.cluster.leader() or anybody
        if draw == 3:
            return self.cluster.store_leader(store) or anybody
        return self.cluster.data_member if draw == 4 else anybody

    def some_members(self, low, high):
        return self.random.sample(self.cluster.members, self.random.randint(low, high))

    def names(self, members):
        leader = self.cluster.last_leader
        return ", ".join(m.name + (" (leader)" if m is leader else "") for m in members)

    def restart(self, members):
        for member in members:
            member.start(monotonic_offset_s=self.random.randrange(100_000))


# --- processes and disks ---


class Kill(Fault):
    kind = "kill"
    seconds = (0.2, 5.0)

    def start(self):
        self.victims = [self.one_member()]
        return self.kill()

    def kill(self):
        for member in self.victims:
            member.kill()
        return f"SIGKILL: {self.names(self.victims)}"

    def stop(self):
        self.restart(self.victims)


class KillMost(Kill):
    """A majority of the voters or all at once, and every other time the data member.

    What was acknowledged is on their disks.
    """

    kind = "kill-most"

    def start(self):
        voters = self.cluster.voters
        self.victims = self.random.sample(voters, self.random.randint(len(voters) // 2 + 1, len(voters)))
        if self.random.random() < 0.5:
            self.victims.append(self.cluster.data_member)
        return self.kill()


class KillWorker(Fault):
    """One of the application's workers, with the items, jobs, daemons, actors and workflows that it holds."""

    kind = "kill-worker"
    seconds = (0.2, 5.0)

    def start(self):
        self.victim = self.random.choice(self.cluster.workers)
        self.cluster.kill_worker(self.victim)
        return f"SIGKILL: {self.victim}"

    def stop(self):
        self.cluster.start_worker(self.victim)


class Pause(Fault):
    kind = "pause"

    def start(self):
        count = len(self.cluster.members)
        self.victims = [self.one_member()] if self.random.random() < 0.5 else self.some_members(1, count)
        for member in self.victims:
            member.pause()
        return f"SIGSTOP: {self.names(self.victims)}"

    def stop(self):
        for member in self.victims:
            member.resume()


class DiskFull(Fault):
    """The member may stop when it cannot write; then it is started again, as an operator would."""

    kind = "disk-full"

    def start(self):
        self.victim = self.one_member()
        self.log_bytes = self.victim.log_bytes()
        self.victim.fill_disk()
        self.victim.may_end = True
        return f"no space: {self.names([self.victim])}"

    def stop(self):
        self.victim.kill()
        self.victim.may_end = False
        self.victim.free_disk()
        noticed = b"No space left" in self.victim.log_since(self.log_bytes)
        self.restart([self.victim])
        return "it had stopped" if noticed else "it had nothing to write"


class SlowDisk(Fault):
    kind = "slow-disk"
    seconds = (12.0, 20.0)  # even at the quickest pace, longer than a member takes to notice

    def start(self) -> str:
        delay = self.random.choice([0.05, 0.2, 1.0])
        return f"syncs take {delay} s: {self.delay_one(delay)}"

    def delay_one(self, seconds: float) -> str:
        self.victim = self.one_member()
        self.victim.faults.delay_syncs(seconds)
        return self.names([self.victim])

    def stop(self) -> None:
        self.victim.faults.delay_syncs(0)


class HungDisk(SlowDisk):
    kind = "hung-disk"

    def start(self) -> str:
        return f"syncs hang: {self.delay_one(HUNG)}"


class Replace(Fault):
    """A member loses log and state and comes back as another incarnation, which has to be taken in and caught up."""

    kind = "replace"
    seconds = (0.2, 2.0)

    def ready(self):
        return self.cluster.healthy()

    def start(self):
        self.victim = self.one_member()
        self.victim.kill()
        self.victim.wipe()
        return f"log and state lost: {self.names([self.victim])}"

    def stop(self):
        self.victim.ticket = self.cluster.ticket  # a founder too can only join now
        self.restart([self.victim])

    def settled(self):
        # It says that it serves when it is a voter that has caught up; a data member, when it has joined.
        return super().settled() and self.cluster.whole()


class Remove(Replace):
    """As the manual says: `aspen member remove` until it succeeds, then a join with an empty directory."""

    kind = "remove"
    seconds = (0.0, 0.0)

    def start(self):
        self.victim = self.one_member()
        self.victim.may_end = True
        self.removed = False
        return f"removed, then joins as a new node: {self.names([self.victim])}"

    def stop(self):
        pass

    def settled(self):
        if not self.removed:
            self.removed = self.cluster.operator.succeeded("member", "remove", self.victim.id)
            if self.removed:
                self.victim.kill()
                self.victim.may_end = False
                self.victim.empty()
                super().stop()
            return False
        if not super().settled():
            return False
        self.cluster.ticket = self.victim.ready["ticket"]  # names the current members
        return True


class RemoveDead(Remove):
    """The same for a machine that is gone, with all its copies."""

    kind = "remove-dead"
    seconds = (0.2, 5.0)

    def start(self):
        what = super().start()
        self.victim.kill()
        return f"killed, {what}"


# --- network and clocks ---


def both_ways(a, b):
    return {(x, y) for x in a for y in b} | {(y, x) for x in a for y in b}


class NetworkFault(Fault):
    def settled(self):
        return True

    def stop(self):
        network = self.cluster.network
        for rules in (network.drops, network.losses, network.delayed):
            rules.pop(self, None)
        network.apply()

    def all_pairs(self):
        hosts = [m.name for m in self.cluster.members] + self.cluster.clients
        return {(a, b) for a in hosts for b in hosts if a != b}


class Partition(NetworkFault):
    """In two sides; or, of five voters, so that two that cannot meet both have a majority with the ones between."""

    kind = "partition"

    def start(self):
        names = [m.name for m in self.cluster.voters]
        self.random.shuffle(names)
        if len(names) >= BRIDGE_VOTERS_MIN and self.random.random() < 0.3:
            half = len(names) // 2
            left, right = names[:half], names[half + 1 :]
            self.random.choice([left, right]).append(self.cluster.data_member.name)
            what = f"{left} | {right}, and {names[half]} between"
        else:
            size = self.random.randint(1, len(names) // 2)
            left, right = names[:size], names[size:]
            if self.random.random() < 0.4 and (leader := self.cluster.leader()):
                left, right = [leader.name], [n for n in names if n != leader.name]
            self.random.choice([left, right]).append(self.cluster.data_member.name)
            for client in self.cluster.clients:
                side = self.random.choice([left, right, []])  # in none: it reaches all
                side += [client] if side else []
            what = f"{left} | {right}"
        self.cluster.network.drops[self] = both_ways(left, right)
        self.cluster.network.apply()
        return what


class OneWay(NetworkFault):
    """One member is heard but hears nothing, or hears but is not heard."""

    kind = "one-way"

    def start(self):
        victim = self.one_member().name
        others = [m.name for m in self.cluster.members if m.name != victim]
        if self.random.random() < 0.3:
            others = self.random.sample(others, 1)
        out = self.random.random() < 0.5
        pairs = {(victim, other) if out else (other, victim) for other in others}
        self.cluster.network.drops[self] = pairs
        self.cluster.network.apply()
        return f"{victim} -> {others} lost" if out else f"{others} -> {victim} lost"


class Loss(NetworkFault):
    kind = "loss"

    def start(self):
        percent = self.random.randint(5, 30)
        self.cluster.network.losses[self] = {pair: percent for pair in self.all_pairs()}
        self.cluster.network.apply()
        return f"{percent} % of all packets lost"


class Delay(NetworkFault):
    """Delays, of which the random part makes packets overtake each other, and packets that come twice."""

    kind = "delay"

    def start(self):
        delay_ms, jitter_ms = self.random.randint(0, 60), self.random.randint(20, 150)
        duplicate = self.random.choice([0, 0.05, 0.2])
        pairs = self.all_pairs()
        if self.random.random() < 0.5:
            slow = self.one_member().name
            pairs = {pair for pair in pairs if slow in pair}
        self.cluster.network.shape(delay_ms, jitter_ms, duplicate)
        self.cluster.network.delayed[self] = pairs
        self.cluster.network.apply()
        return f"{delay_ms} to {delay_ms + jitter_ms} ms, {duplicate:.0%} twice, on {len(pairs)} ways"


class Clock(NetworkFault):
    """Wall clocks jump, and jump back."""

    kind = "clock"

    def start(self):
        self.victims = self.some_members(1, len(self.cluster.members))
        jumps = []
        for member in self.victims:
            seconds = self.random.choice([-1, 1]) * self.random.choice([0.5, 60, 3600, 86_400, 30 * 86_400])
            member.faults.shift_clock(seconds)
            jumps.append(f"{member.name} {seconds:+.1f} s")
        return ", ".join(jumps)

    def stop(self):
        for member in self.victims:
            member.faults.shift_clock(0)


class WrongClock(Clock):
    """One member's clock is in another time zone, for long enough to meet elections and restarts."""

    kind = "wrong-clock"
    seconds = (8.0, 20.0)

    def start(self) -> str:
        self.victims, hours = [self.one_member()], self.random.choice([-8, 8])
        self.victims[0].faults.shift_clock(hours * 3600)
        return f"{self.names(self.victims)} {hours:+} h"


# --- hosts of daemons, and readers of their outputs ---


class RestartReader(Fault):
    kind = "restart-reader"
    seconds = (0.2, 8.0)
    ending, status = signal.SIGTERM, 0

    def choose(self) -> str:
        return self.random.choice(READERS)

    def start(self) -> str:
        self.cluster.check_load()
        self.victim = self.choose()
        self.process = self.cluster.loads.pop(self.victim)
        self.process.send_signal(self.ending)
        version = self.cluster.rooms.versions.get(self.victim)
        return f"{self.ending.name}: {self.victim}" + (f", which returns as version {version}" if version else "")

    def stop(self) -> None:
        pass

    def settled(self) -> bool:
        if (status := self.process.poll()) is None:
            return False
        if status != self.status:
            raise Violation(f"{self.victim} ended with status {status}: {self.cluster.client_log(self.victim)}")
        if self.victim not in self.cluster.loads:
            self.cluster.rooms.start(self.victim)
        return self.cluster.rooms.is_ready(self.victim)


class KillReader(RestartReader):
    kind = "kill-reader"
    ending, status = signal.SIGKILL, -signal.SIGKILL


class KillHost(KillReader):
    """In the middle of a deploy it is the newer host, whose snapshots the other one must not read."""

    kind = "kill-host"
    seconds = (0.2, 30.0)

    def choose(self) -> str:
        return max(self.random.sample(HOSTS, len(HOSTS)), key=self.cluster.rooms.versions.get)


class Deploy(RestartReader):
    """One step of a rolling deploy, so the hosts' versions differ after every other one."""

    kind = "deploy"

    def choose(self) -> str:
        versions = self.cluster.rooms.versions
        oldest = min(self.random.sample(HOSTS, len(HOSTS)), key=versions.get)
        versions[oldest] += 1
        return oldest


class KillDeploy(Deploy):
    """The old host leaves events that the new version must not replay."""

    kind = "kill-deploy"
    ending, status = signal.SIGKILL, -signal.SIGKILL


class PauseReader(Fault):
    kind = "pause-reader"
    seconds = (8.0, 25.0)  # even two in a row stay below the minute after which a reliable subscriber is given up

    def start(self) -> str:
        self.victim = self.random.choice(READERS)
        self.cluster.loads[self.victim].send_signal(signal.SIGSTOP)
        return f"SIGSTOP: {self.victim}"

    def stop(self) -> None:
        self.cluster.loads[self.victim].send_signal(signal.SIGCONT)

    def settled(self) -> bool:
        return True


class StallReader(PauseReader):
    """Its node answers, but its program does not read."""

    kind = "stall-reader"

    def start(self) -> str:
        self.victim = self.random.choice(READERS)
        self.cluster.rooms.stall_switch(self.victim).touch()
        return self.victim

    def stop(self) -> None:
        self.cluster.rooms.stall_switch(self.victim).unlink()


PROCESS = {
    fault.kind: fault
    for fault in (Kill, KillMost, KillWorker, Pause, DiskFull, SlowDisk, HungDisk, Replace, Remove, RemoveDead)
}
NETWORK = {fault.kind: fault for fault in (Partition, OneWay, Loss, Delay, Clock, WrongClock)}
HOST = {fault.kind: fault for fault in (KillHost, Deploy, KillDeploy)}
READER = {fault.kind: fault for fault in (RestartReader, KillReader, PauseReader, StallReader)}
LANES = {"processes": PROCESS, "network": NETWORK, "hosts": HOST, "readers": READER}
KINDS = [kind for kinds in LANES.values() for kind in kinds]
