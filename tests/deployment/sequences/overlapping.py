"""A sequence of rounds on a cluster. In each, two operations start at once, while clients write.

After each round all slots are closed, all nodes agree on their owners, and each acknowledged write is there
exactly once. An operation may only fail if a fault hits it.
"""

import collections
import contextlib
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

import redis
from redis.crc import key_slot

from pyredis_cluster import CommandError
from tests.deployment.drivers import ByFault, RefusedError, ask, decode_reply
from tests.deployment.sequences.writers import Counter, Transfer, Writer
from tests.support.wire import RawClient

SLOTS = range(300)
"""The slots that move. Each primary has others, and so stays a primary."""
WRITERS = [Counter, Counter, Transfer]
FAILURES = (RefusedError, CommandError, RuntimeError, LookupError, redis.RedisError)
"""What the drivers raise for an operation that a fault has hit."""


@dataclass(frozen=True)
class Move:
    slots: range
    route: tuple[int, ...]
    """The ports of the primaries to which the slots move, one after the other."""


@dataclass(frozen=True)
class View:
    """What CLUSTER NODES of one node says. Nodes are named by their ports."""

    ports: set[int]
    owners: dict[int, int]
    open_slots: set[int]

    @classmethod
    def of(cls, port):
        view = cls(set(), {}, set())
        for line in ask(port, "CLUSTER", "NODES").decode().splitlines():
            words = line.split()
            node = int(words[1].partition("@")[0].rpartition(":")[2])
            view.ports.add(node)
            for word in words[8:]:
                bounds = word.removeprefix("[").split("-")
                if word.startswith("["):
                    view.open_slots.add(int(bounds[0]))
                else:
                    view.owners.update(dict.fromkeys(range(int(bounds[0]), int(bounds[-1]) + 1), node))
        return view


def run_at_once(*operations):
    """Start each function in a thread, and wait for all. Raises the error of the first that has failed."""
    barrier = threading.Barrier(len(operations))

    def run(operation):
        barrier.wait()
        return operation()

    with ThreadPoolExecutor(len(operations)) as pool:
        return list(pool.map(run, operations))


def attempt(operation):
    """Run an operation that a fault may hit. Return its error, or None."""
    try:
        operation()
    except FAILURES as error:
        print(f"    failed with {type(error).__name__}: {error}")
        return error
    return None


class Sequence:
    """`survives_kills` says that the nodes have `appendfsync always`, and no replicas to fail over to."""

    def __init__(self, driver, seed, survives_kills):
        self.driver = driver
        self.choose = random.Random(seed)
        self.survives_kills = survives_kills
        self.primaries = driver.ports[:3]
        self.initial_owners = self.owners = View.of(self.primaries[0]).owners

    def run(self, round_count):
        rounds = [
            self.move_twice,
            self.move_twice,
            self.move_and_half_migrate,
            self.move_and_change_nodes,
            self.move_and_snapshot,
            self.move_and_reset,
            self.move_to_full_target,
        ]
        if self.survives_kills:
            rounds += [self.kill_during_move, self.kill_during_move, self.kill_after_move]
        self.fill()
        for play in self.choose.sample(rounds, round_count):
            latencies_ms = {port: self.choose.choice([0, 0, 20, 100]) for port in self.primaries}
            print(f"{play.__name__}, with {latencies_ms=}")
            for port, latency_ms in latencies_ms.items():
                if latency_ms:
                    self.driver.delay_bus(port, latency_ms)
            play()

    def move_twice(self):
        """Nodes are paused meanwhile, which a move must wait for."""
        moves = self.draw_moves()
        pause = self.choose.choice([self.driver.pause_briefly, self.pause_writes])
        pause = partial(pause, self.choose.choice(self.primaries), self.choose.randint(20, 200))
        with self.writing(moves):
            self.run_with_fault([partial(self.move, move) for move in moves], pause)
        self.check(moves)

    def move_and_half_migrate(self):
        """A slot that has just moved goes on in two halves. Old news of the bus arrives while it is open."""
        slot = self.choose.choice(SLOTS[1:])
        source, target, third = self.choose.sample(self.primaries, 3)
        neighbor = Move(range(slot - 1, slot), (source,))
        half = Move(range(slot, slot + 1), (target,))
        move = Move(self.draw_slots(), (third,))
        print(f"    {neighbor}\n    {half}\n    {move}")

        def migrate_in_halves(writer):
            self.move(neighbor)
            self.driver.move_slots(half.slots, source)
            finish = self.driver.half_migrate(slot, target)
            writer.wait_for_writes(100)
            if slot in move.slots:
                self.move(half)  # The other move may have finished the migration, and taken the slot away.
            else:
                finish()

        with self.writing([half, move]) as writers:
            run_at_once(partial(migrate_in_halves, writers[0]), partial(self.move, move))
        self.check([neighbor, half, move])

    def move_and_change_nodes(self):
        """A node is added and removed. If it is a primary, it has slots in between."""
        move, visit = self.draw_moves()
        primary = self.choose.choice([None, None, *move.route])

        def add_and_remove():
            port = self.driver.add(primary)
            if primary is None:
                self.driver.move_slots(visit.slots, port)
            self.move(visit)
            self.driver.remove(port)

        with self.writing([move, visit]):
            run_at_once(partial(self.move, move), add_and_remove)
        self.check([move, visit])

    def move_and_snapshot(self):
        """The snapshot has each key once, with a value that it had during the round."""
        move = self.draw_move(self.draw_slots())
        before = {counter.keys[0]: min(counter.possible) for counter in self.counters}
        owners_before = self.owners
        with self.writing([move]):
            run_at_once(partial(self.move, move), self.driver.snapshot)
        self.check([move])

        self.driver.restore()
        for counter in self.counters:
            least = before.get(counter.keys[0], 0)
            counter.possible = set(range(least, max(counter.possible) + 1))
        self.owners = owners_before
        self.check([Move(move.slots, (port,)) for port in move.route], may_be_undone=True)

    def move_and_reset(self):
        """Nobody writes, because a writer could not tell on which side of the reset its write was."""
        move = self.draw_move(self.draw_slots())
        operation = partial(self.move, move)
        if isinstance(self.driver, ByFault):  # A reset cancels FAULT.
            operation = partial(attempt, operation)
        run_at_once(operation, self.driver.reset)
        self.ledgers, self.owners = [], self.initial_owners
        self.check([Move(move.slots, (port,)) for port in move.route], may_be_undone=True)
        self.fill()

    def move_to_full_target(self):
        slots, other_slots = self.draw_separate_slots()
        full, other = self.choose.sample(
            [port for port in self.primaries if port != self.owners[slots[0]]], 2
        )
        refused, move = Move(slots, (full,)), Move(other_slots, (other,))
        print(f"    {refused}\n    {move}")
        with self.writing([refused, move]):
            ask(full, "CONFIG", "SET", "maxmemory", 1)
            error, _ = run_at_once(partial(attempt, partial(self.move, refused)), partial(self.move, move))
            assert "OOM" in str(error)
            open_slots = set().union(*[View.of(port).open_slots for port in self.primaries])
            untouched = [slot for slot in open_slots if ask(full, "CLUSTER", "COUNTKEYSINSLOT", slot) == b"0"]
            assert not untouched, "slots without a moved key are still open"
            ask(full, "CONFIG", "SET", "maxmemory", 0)
            self.move(refused)
        self.check([refused, move])

    def kill_during_move(self):
        moves = self.draw_moves()
        victim = self.choose.choice([self.owners[moves[0].slots[0]], *moves[0].route])
        print(f"    killing {victim}")

        def kill_and_start():
            self.driver.kill(victim)
            self.driver.start(victim)

        with self.writing(moves):
            attempts = [partial(attempt, partial(self.move, move)) for move in moves]
            self.repeat_failed(moves, self.run_with_fault(attempts, kill_and_start))
        self.check(moves)

    def kill_after_move(self):
        """Nobody writes, because that would also flush what a move has left in the buffer of the AOF."""
        move, other = self.draw_moves()
        move = Move(move.slots, move.route[:1])
        victim = self.choose.choice([self.owners[move.slots[0]], *move.route * 3])
        print(f"    killing {victim} after the first step")

        def move_kill_and_start():
            self.driver.move_slots_and_kill(move.slots, *move.route, victim)
            self.driver.start(victim)

        errors = run_at_once(move_kill_and_start, partial(attempt, partial(self.move, other)))
        self.repeat_failed([move, other], errors)
        self.check([move, other])

    def draw_slots(self):
        first = self.choose.choice(SLOTS)
        return SLOTS[first : first + self.choose.choice([1, 10, 200])]

    def draw_separate_slots(self):
        middle = self.choose.choice(SLOTS[1:])
        count = self.choose.choice([1, 10, 200])
        return SLOTS[:middle][-count:], SLOTS[middle:][:count]

    def draw_move(self, slots):
        """Draw a move to another primary, which may go on to the third one, or back."""
        source = self.owners[slots[0]]
        target, third = self.choose.sample([port for port in self.primaries if port != source], 2)
        move = Move(slots, self.choose.choice([(target,), (target, third), (target, source)]))
        print(f"    {move}")
        return move

    def draw_moves(self):
        """Draw two moves, of separate or of overlapping slots."""
        slots, other_slots = self.draw_separate_slots()
        if self.choose.random() < 0.5:
            other_slots = range(self.choose.choice(slots), other_slots.stop)
        return [self.draw_move(slots), self.draw_move(other_slots)]

    def move(self, move):
        for port in move.route:
            self.driver.move_slots(move.slots, port)

    def repeat_failed(self, moves, errors):
        self.driver.wait()
        for move, error in zip(moves, errors, strict=True):
            if error:
                self.move(move)

    def pause_writes(self, port, duration_ms):
        ask(port, "CLIENT", "PAUSE", duration_ms, "WRITE")

    def run_with_fault(self, operations, fault):
        """Start two operations at once, and return their results. `fault` strikes by the end of the first."""
        first, second = operations
        delay_s = self.choose.choice([0.02, 0.1, 0.5, 5]) * self.choose.random()
        has_ended = threading.Event()

        def run_first():
            try:
                return first()
            finally:
                has_ended.set()

        def strike():
            has_ended.wait(delay_s)
            fault()

        return run_at_once(run_first, second, strike)[:2]

    @property
    def counters(self):
        return [counter for ledger in self.ledgers for counters in ledger.values() for counter in counters]

    def fill(self):
        """Give each writer a ledger with its counters by slot, and put keys into each slot."""
        self.ledgers = [collections.defaultdict(list) for _ in WRITERS]
        for number, (kind, ledger) in enumerate(zip(WRITERS, self.ledgers, strict=True)):
            if kind is Counter:
                ledger.update({slot: [Counter(slot, f"first{number}", {1})] for slot in SLOTS})
        for port in self.primaries:
            keys = [counter.keys[0] for counter in self.counters if self.owners[counter.slot] == port]
            with RawClient(port) as client:
                assert set(client.pipeline([["INCR", key] for key in keys])) <= {b":1\r\n"}

    @contextlib.contextmanager
    def writing(self, moves):
        """Write to the slots of `moves` from before the block until after it. Yields the writers."""
        # Each move gets about as many writes, however few slots it has.
        slots = [slot for move in moves for slot in self.choose.choices(move.slots, k=30)]
        with contextlib.ExitStack() as stack:
            writers = [
                stack.enter_context(Writer(kind, ledger, slots, self.primaries[0], self.choose.random()))
                for kind, ledger in zip(WRITERS, self.ledgers, strict=True)
            ]
            for writer in writers:
                writer.wait_for_writes(1)
            yield writers
            for writer in writers:
                writer.wait_for_writes(1)

    def check(self, moves, may_be_undone=False):
        """End the faults, and check the slots and keys after `moves`, which may have run in any order."""
        self.driver.heal()
        self.driver.wait()
        views = {port: View.of(port) for port in self.driver.ports}
        owners = views[self.primaries[0]].owners
        for port, view in views.items():
            assert not view.open_slots, f"slots are still open on {port}"
            assert view.ports == set(self.driver.ports)
            assert not view.owners.items() ^ owners.items(), f"{port} has other owners"
        for slot, former in self.owners.items():
            expected = [move.route[-1] for move in moves if slot in move.slots]
            if may_be_undone or not expected:
                expected.append(former)
            assert owners.get(slot) in expected, f"slot {slot} has a wrong owner"
        self.owners = owners
        self.check_keys()

    def check_keys(self):
        values = {}
        for port in self.primaries:
            keys = ask(port, "KEYS", "*")
            strays = [key for key in keys if self.owners[key_slot(key)] != port]
            assert not strays, f"{port} has keys in slots that it does not own"
            with RawClient(port) as client:
                replies = client.pipeline([["GET", key] for key in keys])
            values |= {key.decode(): int(decode_reply(raw)) for key, raw in zip(keys, replies, strict=True)}
        for counter in self.counters:
            counter.check([values.pop(key, 0) for key in counter.keys])
        assert not values, "nobody has written these keys since the last reset"
