"""Each library's effect in the branch that the test takes, and in the one that only a race reaches."""

from unittest.mock import Mock

import libraries
import pytest
import shop

each_library = pytest.mark.parametrize("name", [name for name in vars(libraries) if name.startswith("with_")])


@pytest.fixture(autouse=True)
def stock():
    shop.store.set("stock", 1)


@each_library
def test_the_sale_branch_has_an_effect(name):
    shop.buy(getattr(libraries, name))


@each_library
def test_only_the_sold_out_branch_has_an_effect(name):
    shop.buy(Mock(), on_sold_out=getattr(libraries, name))


def test_neither_branch_has_an_effect():
    shop.buy(Mock())
