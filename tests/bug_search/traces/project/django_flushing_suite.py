"""A test that needs a row of the session, and a later one whose flush removes that row."""

import django.test
import pytest
import shop
import visits


@pytest.fixture(scope="session")
def django_db_setup(django_db_blocker):
    with django_db_blocker.unblock():
        django.test.utils.setup_databases(verbosity=0, interactive=False, keepdb=True)
        visits.add()


def test_sale_runs_while_the_row_of_the_session_fixture_exists(db):
    assert visits.Visit.objects.count() == 1
    shop.store.set("stock", 1)
    shop.buy(lambda: bool(visits.add()))


def test_a_transactional_test_makes_django_flush_all_rows(transactional_db):
    assert visits.add().pk
