"""A test that needs a setting, and a later one that changes this setting for good."""

import shop
from django.conf import settings


def test_sale_needs_the_original_setting():
    assert settings.USE_TZ
    shop.store.set("stock", 1)
    shop.buy(bool)


def test_a_setting_is_changed():
    settings.USE_TZ = False
    assert not settings.USE_TZ
