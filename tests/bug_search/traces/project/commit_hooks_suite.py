"""Effects that Django starts after a commit, with none of the project's code on the way."""

from functools import partial

import django
import pytest
import shop
from django.conf import settings
from django.db import transaction

settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}})
django.setup()
HOOKS = {
    "job": partial(shop.broker.rpush, "jobs", "mail"),
    "row": partial(shop.database.executescript, "INSERT INTO orders VALUES ('ann')"),
}


@pytest.fixture(autouse=True)
def stock():
    shop.store.set("stock", 1)


def after_commit(hook):
    return transaction.atomic(lambda: transaction.on_commit(hook))


@pytest.mark.parametrize("name", HOOKS)
def test_the_sale_branch_has_an_effect(name):
    shop.buy(after_commit(HOOKS[name]))


@pytest.mark.parametrize("name", HOOKS)
def test_only_the_sold_out_branch_has_an_effect(name):
    shop.buy(after_commit(bool), on_sold_out=after_commit(HOOKS[name]))


def test_neither_branch_has_an_effect():
    shop.buy(after_commit(bool), on_sold_out=lambda: "sold out")
