"""Visits as rows, with Django."""

import uuid

import shop
from django.contrib.sessions.models import Session as Visit
from django.db import transaction
from django.utils import timezone


def add():
    return Visit.objects.create(session_key=uuid.uuid4().hex, expire_date=timezone.now())


@transaction.atomic
def buy_under_row_lock():
    Visit.objects.update(session_data="buying")
    return shop.buy(bool)
