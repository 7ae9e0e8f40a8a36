"""The test clients of Flask and Werkzeug."""

from __future__ import annotations

import contextlib
import contextvars
import copy
import sys
from collections.abc import Iterator
from typing import Any
from unittest.mock import patch

from pyredis_cluster.finders.frameworks.base import Framework, Outcome, ThreadSetUp, http_outcome


class Flask(Framework):
    """In a test, requests may share contexts that in production each has to itself."""

    packages = ("werkzeug",)
    result_class = "Response"
    client_class = "Client"
    dispatchers = ("Flask.wsgi_app", "Flask.full_dispatch_request")

    def outcome_of(self, result: Any) -> Outcome:
        is_finite = "Content-Length" in result.headers and not result.direct_passthrough
        return http_outcome(result.status_code, result.headers, result.get_data() if is_finite else None)

    def copy_client(self, client: Any, *, blocks_loop: bool) -> Any:
        twin = copy.copy(client)
        if jar := vars(client).get("cookie_jar"):  # before Werkzeug 2.3
            twin.cookie_jar = copy.deepcopy(jar, {id(jar._cookies_lock): jar._cookies_lock})
        twin._cookies = copy.copy(vars(client).get("_cookies"))
        return twin

    @contextlib.contextmanager
    def overlapping(self) -> Iterator[ThreadSetUp]:
        """Give each request its own application context, and let no `with client` keep that afterwards."""
        if "flask.testing" not in sys.modules:
            yield contextlib.nullcontext
            return
        kind = sys.modules["flask.testing"].FlaskClient
        usual_open = kind.open

        def open_alone(client: Any, /, *args: Any, **options: Any) -> Any:
            twin = copy.copy(client)
            twin.preserve_context, twin._context_stack = False, contextlib.ExitStack()
            context = contextvars.Context()
            for variable, value in contextvars.copy_context().items():
                if not variable.name.startswith(("flask.", "local_storage")):
                    context.run(variable.set, value)
            return context.run(usual_open, twin, *args, **options)

        with patch.object(kind, "open", open_alone):
            yield contextlib.nullcontext
