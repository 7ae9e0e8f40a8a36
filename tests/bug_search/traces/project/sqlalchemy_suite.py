"""Tests of orders.py that leave no row, each in one of the usual ways."""

import orders
import pytest
import shop
from sqlalchemy import orm


@pytest.fixture(autouse=True)
def tables():
    shop.store.set("stock", 1)
    orders.Base.metadata.create_all(orders.engine)
    with orm.Session(orders.engine) as session:
        assert orders.count(session) == 0


@pytest.fixture
def connection():
    with orders.engine.connect() as connection:
        outer = connection.begin()
        yield connection
        orders.Session.remove()
        outer.rollback()


@pytest.fixture
def session():
    with orm.Session(orders.engine) as session:
        yield session


@pytest.fixture
def saved_at_the_end(session):
    rows = []
    yield rows
    session.commit()
    session.delete(rows[0])
    session.commit()


def test_sale_adds_a_row_that_is_never_committed(session):
    shop.buy(lambda: bool(orders.add(session, "flush")))


def test_sale_commits_inside_a_transaction_that_is_rolled_back(connection):
    with orm.Session(connection) as session:
        shop.buy(lambda: bool(orders.add(session, "commit")))


def test_sale_commits_through_a_scoped_session(connection):
    orders.Session(bind=connection)
    shop.buy(lambda: orders.add(orders.Session, "commit"))


def test_sale_only_reads_before_the_tables_are_dropped(request):
    request.addfinalizer(lambda: orders.Base.metadata.drop_all(orders.engine))
    request.addfinalizer(orders.Session.remove)
    shop.buy(lambda: orders.count(orders.Session))


def test_sale_commits_a_row_that_the_test_deletes(session):
    session.delete(shop.buy(lambda: orders.add(session, "commit")))
    session.commit()


def test_sale_adds_a_row_that_a_fixture_commits(session, saved_at_the_end):
    saved_at_the_end.append(shop.buy(lambda: orders.add(session)))


def test_only_the_sold_out_branch_commits_a_row(session):
    shop.buy(bool, on_sold_out=lambda: orders.add(session, "commit"))
