"""The test clients of Flask and Werkzeug."""

from __future__ import annotations

import contextlib
import contextvars
import copy
import sys
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.frameworks.base import CallOutcome, Framework, ThreadSetUp, http_outcome


class Flask(Framework):
    """The adapter for Flask. It gives each request its own context, as a production server does."""

    packages = ("werkzeug",)
    result_class = "Response"
    client_class = "Client"
    dispatchers = ("Flask.wsgi_app", "Flask.full_dispatch_request")

    def read_outcome(self, result: Any) -> CallOutcome:
        is_finite = "Content-Length" in result.headers and not result.direct_passthrough
        body = result.get_data() if is_finite else None  # Reading a stream might never end.
        return http_outcome(result.status_code, result.headers, body)

    def copy_client(self, client: Any, *, blocks_loop: bool) -> Any:
        client_copy = copy.copy(client)
        if jar := vars(client).get("cookie_jar"):  # before Werkzeug 2.3
            not_copied = {id(jar._cookies_lock): jar._cookies_lock}  # A lock cannot be copied.
            client_copy.cookie_jar = copy.deepcopy(jar, memo=not_copied)
        client_copy._cookies = copy.copy(vars(client).get("_cookies"))
        return client_copy

    @contextlib.contextmanager
    def allow_overlap(self) -> Iterator[ThreadSetUp]:
        """Patch Flask's test client during the block, so that each request has its own application context.

        The context is not kept after the request, even inside `with client`.
        """
        if "flask.testing" not in sys.modules:
            yield contextlib.nullcontext
            return
        client_class = sys.modules["flask.testing"].FlaskClient
        original_open = client_class.open

        def open_in_own_context(client: Any, /, *args: Any, **options: Any) -> Any:
            client_copy = copy.copy(client)
            client_copy.preserve_context = False
            client_copy._context_stack = contextlib.ExitStack()
            context = _context_without_flask()
            request = partial(original_open, client_copy, *args, **options)
            return context.run(_request_with_flask_g, client.application, _copy_flask_g(client), request)

        with patch.object(client_class, "open", open_in_own_context):
            yield contextlib.nullcontext


def _context_without_flask() -> contextvars.Context:
    """Return a copy of the current context variables, without those of Flask and Werkzeug."""
    context = contextvars.Context()
    for variable, value in contextvars.copy_context().items():
        if not variable.name.startswith(("flask.", "local_storage")):
            context.run(variable.set, value)
    return context


def _copy_flask_g(client: Any) -> dict[str, Any]:
    """Return the values that the test has put into `flask.g`, so that a request can start with them.

    The result is empty if the test has not pushed a context of the client's application.
    """
    flask = sys.modules["flask"]
    if not flask.has_app_context() or flask.current_app._get_current_object() is not client.application:
        return {}
    # Inside `with client`, this may be the last request's context. A new request would not see its values.
    if client.preserve_context and flask.has_request_context() and not _is_pushed_by_test(flask):
        return {}
    return dict(vars(flask.g._get_current_object()))


def _is_pushed_by_test(flask: Any) -> bool:
    """Return whether the test itself has pushed the current application context.

    Such a context has been pushed twice: by the test, and by the client that keeps it after a request.
    """
    context = vars(flask.globals).get("app_ctx")
    return len(getattr(context, "_cv_tokens", ())) > 1


def _request_with_flask_g(application: Any, values: dict[str, Any], request: Callable[[], Any]) -> Any:
    """Make a request in a new application context, whose `flask.g` begins with these values."""
    if not values:
        return request()
    with application.app_context() as context:
        vars(context.g).update(values)
        try:
            return request()
        finally:
            for name in values:  # The teardown of this context must not close what the test still uses.
                context.g.pop(name, None)
