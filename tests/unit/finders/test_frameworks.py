"""The search finds the same four bugs, and accepts their fixes, however a test reaches them."""

from __future__ import annotations

import json
import re
import textwrap

import pytest

pytest_plugins = "pytester"

pytestmark = pytest.mark.level(3)

SHOP = """
import os, redis.asyncio

async def lost_update(r):
    await r.set("likes", int(await r.get("likes")) + 1)
async def token_used_twice(r):
    if user := await r.get("token"):
        await r.delete("token")
    return user
async def late_ttl(r):
    await r.incr("hits")
    await r.expire("hits", 60)
async def lost_job(r):
    await r.rpush("ready", await r.lpop("delayed"))

async def fixed_update(r):
    async with r.lock("lock", timeout=60, sleep=0.001):
        await r.set("likes", int(await r.get("likes")) + 1)
async def fixed_token(r):
    user = await r.get("token")
    return user if await r.delete("token") else None
async def fixed_ttl(r):
    await r.pipeline().incr("hits").expire("hits", 60).execute()
async def fixed_job(r):
    await r.lmove("delayed", "ready")

async def serve(name):
    async with redis.asyncio.from_url(os.environ["REDIS_URL"], decode_responses=True) as r:
        return str(await globals()[name](r))
"""
BLOCKING_SHOP = re.sub(r"async |await |\.asyncio", "", SHOP)
BUGS = {
    ("race_condition", "lost_update"),
    ("race_condition", "token_used_twice"),
    ("lost_ttl", "late_ttl"),
    ("lost_data", "lost_job"),
}
SUITE = """
import asyncio, pytest, shop
from web import *

@pytest.fixture(params=[name for name in vars(shop) if "_" in name.strip("_")])
def name(request, redis_server):
    redis_server.run("MSET", "likes", 5, "token", "ann")
    redis_server.run("RPUSH", "delayed", "job")
    return request.param
"""

FASTAPI = """
import fastapi, httpx
from fastapi.testclient import TestClient
api = fastapi.FastAPI()
@api.post("/{name}")
"""
ENDPOINTS = {
    "def": FASTAPI + "def view(name): return shop.serve(name)",
    "async": FASTAPI + "async def view(name): return await shop.serve(name)",
    "blocking": FASTAPI + "async def view(name): return shop.serve(name)",
}
ASGI_TESTS = {
    "TestClient": 'def test(name): assert TestClient(api).post(f"/{name}").is_success',
    "with-TestClient": """
    @pytest.fixture(scope="session")
    def http():
        with TestClient(api) as http: yield http
    def test(name, http): assert http.post(f"/{name}").is_success
    """,
    "ASGITransport": """
    async def test(name):
        async with httpx.AsyncClient(transport=httpx.ASGITransport(api), base_url="http://test") as http:
            assert (await http.post(f"/{name}")).is_success
    """,
}
AIOHTTP = """
from aiohttp import test_utils, web
async def view(request): return web.Response(text=await shop.serve(request.match_info["name"]))
def new_client():
    (api := web.Application()).router.add_post("/{name}", view)
    return test_utils.TestClient(test_utils.TestServer(api))
"""
FLASK = """
import flask
api = flask.Flask("web")
@api.post("/<name>")
def view(name): return shop.serve(name)
"""
DJANGO = """
import django.conf, django.http, django.urls
django.conf.settings.configure(
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}},
    INSTALLED_APPS=["django.contrib.sites"], ROOT_URLCONF="web", SECRET_KEY="key",
)
django.setup()
from django.contrib.sites.models import Site
@django.db.transaction.atomic
def view(request, name):
    site = Site.objects.all().get(name="shop")
    Site.objects.create(domain=f"{Site.objects.count()}.{site.domain}")
    return django.http.HttpResponse(shop.serve(name))
urlpatterns = [django.urls.path("<name>", view)]
"""
DJANGO_TEST = """
def test(name, client, db):
    Site.objects.create(name="shop", domain="shop.test")
    assert client.post(f"/{name}").status_code == 200
"""
DJANGO_CASE = """
import django.test
class Case(django.test.TestCase):
    def setUp(self):
        Site.objects.create(name="shop", domain="shop.test")
        with shop.redis.from_url(shop.os.environ["REDIS_URL"]) as r:
            r.pipeline().mset({"likes": 5, "token": "ann"}).rpush("delayed", "job").execute()
""" + "".join(f'    def test_{x}(self): self.client.post("/{x}")\n' for x in re.findall(r"(\w+)\(r\):", SHOP))
POOL = "from concurrent.futures import ThreadPoolExecutor\npool = ThreadPoolExecutor(4)\n"
AWAITING = "async def view(name): return await shop.serve(name)"
WAYS = {
    **{f"{way}-{kind}": (web, test) for way, test in ASGI_TESTS.items() for kind, web in ENDPOINTS.items()},
    "aiohttp": (AIOHTTP, 'async def test(name):\n async with new_client() as c: await c.post(f"/{name}")'),
    "with-aiohttp": (
        AIOHTTP,
        'async def test(name):\n async with new_client() as c, c.post(f"/{name}"): pass',
    ),
    "Flask": (FLASK, 'def test(name): api.test_client().post(f"/{name}")'),
    "with-Flask": (
        FLASK,
        'def test(name):\n with api.app_context(), api.test_client() as c: c.get("/"); c.post(f"/{name}")',
    ),
    "Django": (DJANGO, DJANGO_TEST),
    "Django-TestCase": (DJANGO, DJANGO_CASE),
    "asyncio.run": (AWAITING, "def test(name): asyncio.run(view(name))"),
    "uvloop": (AWAITING, "import uvloop\ndef test(name): uvloop.run(view(name))"),
    "executor-in-test": (POOL, "def test(name): pool.submit(shop.serve, name).result()"),
    "executor": (
        POOL + "def view(name): return pool.submit(shop.serve, name).result()",
        "def test(name): view(name)",
    ),
    "to_thread": (
        "import asyncio\nasync def view(name): return await asyncio.to_thread(shop.serve, name)",
        "async def test(name): await view(name)",
    ),
    "Celery": (
        "import celery\nview = celery.Celery(task_always_eager=True).task(shop.serve)",
        "def test(name): view.delay(name).get()",
    ),
    "click": (
        'import click.testing\n@click.command()\n@click.argument("name")\n'
        "def view(name): print(shop.serve(name))",
        "def test(name): assert not click.testing.CliRunner().invoke(view, [name]).exit_code",
    ),
}
SAMPLE = ("Django", "executor")


@pytest.fixture
def search_through(pytester, monkeypatch):
    def run(web, test):
        for package in re.findall(r"(?:import|from) (aiohttp|fastapi|uvloop)", web + test):
            pytest.importorskip(package)  # They are not built for every platform.
        shop = SHOP if "await shop" in web else BLOCKING_SHOP
        pytester.makepyfile(shop=shop, web=f"import shop\n{web}", test_it=SUITE + textwrap.dedent(test))
        plugins = ["pyredis_cluster.testing", "pytest_asyncio", *["pytest_django"] * ("django" in web)]
        options = ["-oredis_server_env=REDIS_URL", "-oasyncio_mode=auto", *(f"-p{x}.plugin" for x in plugins)]
        options += ["--redis-find-bugs-json=bugs.json", "--redis-fault-kinds=concurrent_call,app_crash"]
        assert pytester.runpytest_subprocess(*options, timeout=240).parseoutcomes()["passed"] == 8
        return json.loads((pytester.path / "bugs.json").read_text())

    monkeypatch.setenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", "1")
    return run


@pytest.mark.parametrize(
    "way", [pytest.param(way, marks=pytest.mark.level(2)) if way in SAMPLE else way for way in WAYS]
)
def test_search_finds_the_four_planted_bugs_through_each_framework(search_through, way):
    report = search_through(*WAYS[way])
    assert {(each["rule"], each["function"]) for each in report["findings"]} == BUGS
    assert (report["unchecked"], report["not_reached"]) == ([], {})
    assert re.search(r"A returns (\d+ )?\W?ann\W?, B returns", report["findings"][1]["seen"][-3])


def test_row_lock_disabled_by_a_test_transaction_is_not_reported_as_a_race(search_through):
    report = search_through(DJANGO.replace(".all()", ".select_for_update()"), DJANGO_TEST)
    assert {each["rule"] for each in report["findings"]} == {"lost_ttl", "lost_data"}
    assert {each["reason"] for each in report["unchecked"]} == {"row locks have no effect in this test"}
