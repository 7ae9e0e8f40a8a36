"""Tests of visits.py that leave no row, each in one of the usual ways."""

import django.test
import pytest
import shop
import visits
from django.db import transaction


@pytest.fixture(scope="session")
def django_db_setup(django_db_blocker):
    """Keep the test database between runs, and make it even for tests that do not ask for one."""
    with django_db_blocker.unblock():
        django.test.utils.setup_databases(verbosity=0, interactive=False, keepdb=True)


@pytest.fixture(autouse=True)
def empty(django_db_setup, django_db_blocker):
    shop.store.set("stock", 1)
    with django_db_blocker.unblock():
        assert visits.Visit.objects.count() == 0
        yield


def test_sale_adds_a_row_that_is_rolled_back(db):
    shop.buy(lambda: bool(visits.add()))


class Case(django.test.TestCase):
    def test_sale_adds_a_row_that_is_rolled_back(self):
        shop.buy(lambda: bool(visits.add()))


def test_sale_adds_a_row_that_django_flushes(transactional_db):
    shop.buy(lambda: bool(visits.add()))


def test_sale_locks_a_row_under_an_atomic_decorator(transactional_db):
    visits.add()
    visits.buy_under_row_lock()


def test_sale_commits_a_row_that_the_test_deletes():
    shop.buy(visits.add).delete()


def test_only_the_sold_out_branch_commits_a_row():
    shop.buy(bool, on_sold_out=transaction.atomic(visits.add))
