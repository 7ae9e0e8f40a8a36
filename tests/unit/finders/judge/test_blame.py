"""The line to change when two requests should have been one."""

import pytest

from pyredis_cluster.finders.callers import Caller
from pyredis_cluster.finders.judge.blame import common_call_site, line_to_change

VIEW = [("app:1", "view")]


@pytest.mark.parametrize(("second", "blamed"), [(("lib:6", "add"), "lib:5"), (("lib:9", "touch"), "app:1")])
def test_a_finding_names_a_library_line_if_one_library_function_sends_both_requests(second, blamed):
    callers = [
        Caller(path=VIEW, in_packages=[("lib:1", "wrap"), last]) for last in (("lib:5", "add"), second)
    ]
    assert line_to_change(*callers).line == blamed
    assert common_call_site(*callers).line == "app:1"


def test_a_finding_names_the_applications_line_if_the_application_calls_a_library_twice():
    first = Caller(path=VIEW, in_packages=[("lib:5", "add")])
    second = Caller(path=[("app:2", "view")], in_packages=[("lib:6", "add")])
    assert line_to_change(first, second).line == "app:1"


def test_a_finding_names_the_caller_of_a_helper_if_the_helper_is_called_twice():
    first = Caller(path=[("app:1", "view"), ("app:9", "send")])
    second = Caller(path=[("app:2", "view"), ("app:9", "send")])
    assert line_to_change(first, second).line == "app:1"


def test_a_finding_names_the_line_of_the_second_request_if_the_only_common_caller_is_flask():
    first = Caller(path=[("flask:1", "Flask.wsgi_app"), ("lib:1", "open_session")])
    second = Caller(source="lib:7", path=[("flask:2", "Flask.wsgi_app"), ("lib:7", "save_session")])
    assert line_to_change(first, second).line == "lib:7"
