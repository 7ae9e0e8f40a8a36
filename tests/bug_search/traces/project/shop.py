"""An application with one race, whose orders leave a trace of each kind outside Redis."""

import atexit
import contextlib
import contextvars
import csv
import gzip
import os
import queue
import socket
import sqlite3
import subprocess
import threading
import uuid
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import redis

HOME = Path(__file__).parent
store = redis.from_url(os.environ["REDIS_URL"])
broker = redis.Redis("127.0.0.1", int(os.environ["BROKER_PORT"]))
ledger = open(HOME / "ledger.txt", "a", buffering=1)  # noqa: SIM115
ledger_rows = csv.writer(ledger)
archive = gzip.open(HOME / "archive.gz", "at")  # noqa: SIM115
atexit.register(archive.close)
pool = ThreadPoolExecutor(1)
pending = queue.SimpleQueue()
database = sqlite3.connect(HOME / "orders.db", check_same_thread=False)
database.execute("CREATE TABLE IF NOT EXISTS orders (name TEXT)")
outbox = []
charges = []
"""Stands for a payment that is only sent after the tests, which no guard can see."""
settings = {"payments": "live"}
is_dry_run = contextvars.ContextVar("is_dry_run", default=False)
local = threading.local()
lock = threading.Lock()


def write_receipt(folder=HOME / "receipts"):
    path = folder / uuid.uuid4().hex
    path.write_text("paid")
    return path


def write_ledger():
    ledger.write("paid\n")


def print_to_ledger():
    print("paid", file=ledger)


def write_ledger_row():
    ledger_rows.writerow(["paid"])


def run_program():
    subprocess.run(["sh", "-c", "echo paid >> ledger.txt"], check=True)


def queue_job():
    broker.rpush("jobs", "mail")


def call_service():
    with socket.create_connection(("127.0.0.1", int(os.environ["BROKER_PORT"]))) as link:
        link.sendall(b"RPUSH jobs mail\r\n")
        link.recv(99)


def insert_row():
    with database:
        return database.execute("INSERT INTO orders VALUES ('ann')").lastrowid


def insert_row_in_thread():
    row = pool.submit(partial(database.execute, "INSERT INTO orders VALUES ('ann')")).result().lastrowid
    pool.submit(partial(database.commit)).result()
    return row


def insert_row_after_any_error():
    with contextlib.suppress(BaseException):
        write_ledger()
    insert_row()


def write_archive():
    archive.write("paid\n")
    archive.flush()


class Scheduler(threading.Thread):
    """Runs each job at once, in a thread that is older than the tests."""

    due = threading.Semaphore(0)

    def add_job(self):
        self.due.release()

    def run(self):
        while self.due.acquire():
            write_ledger()


scheduler = Scheduler(daemon=True)
scheduler.start()
schedule_job = scheduler.add_job


def send_later():
    outbox.append("mail")


def send_outbox():
    while outbox:
        broker.rpush("jobs", outbox.pop())


def start_timer():
    timer = threading.Timer(0.5, charge_card)
    timer.start()
    return timer


def start_thread():
    def charge_unless_cancelled():
        if not cancelled.wait(0.5):
            charge_card()

    cancelled = threading.Event()
    thread = threading.Thread(target=charge_unless_cancelled)
    thread.start()
    return cancelled, thread


def submit_to_pool():
    pool.submit(charge_card)


def leave_to_worker():
    pending.put("charge")


class Gateway:
    def charge(self):
        charges.append("ann")


gateway = Gateway()


def charge_card():
    is_off = settings["payments"] == "off" or "DRY_RUN" in os.environ or Path("dry-run").exists()
    if not (is_off or is_dry_run.get() or getattr(local, "is_dry_run", False) or lock.locked()):
        gateway.charge()


def subscribe():
    if not store.get("plan"):
        charge_card()
        store.set("plan", "pro")


def cancel():
    return store.delete("plan")


@contextlib.contextmanager
def locked():
    with lock:
        yield


@locked()
def buy_under_lock():
    store.set("stock", int(store.get("stock")) - 1)


def buy(on_sale, on_sold_out=lambda: None):
    left = int(store.get("stock"))
    if left == 0:
        return on_sold_out()
    result = on_sale()
    store.set("stock", left - 1)
    return result
