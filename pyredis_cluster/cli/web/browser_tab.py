"""Serves one browser tab: sends it frames (JSON snapshots of the cluster), and answers its requests."""

from __future__ import annotations

import asyncio
import contextlib
import json
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Final

from pyredis_cluster.cli.web.actions import allowed_actions
from pyredis_cluster.cli.web.console import locate_key, run_line
from pyredis_cluster.cli.web.event_stream import Channel
from pyredis_cluster.cli.web.frame import Json
from pyredis_cluster.cli.web.pace import SPEEDS
from pyredis_cluster.cli.web.page_state import PageState
from pyredis_cluster.cli.web.watched_nodes import RefusalError

Request = Mapping[str, object]

_CONSOLE_LIMIT_S: Final = 5.0
_MOST_REQUESTS: Final = 32


class BrowserTab:
    """The server side of one open browser tab. Calling `hurry` triggers the next frame without delay."""

    def __init__(self, state: PageState, channel: Channel, hurry: Callable[[], None]) -> None:
        self._state = state
        self._channel = channel
        self._hurry = hurry
        self._console = state.client(_CONSOLE_LIMIT_S)
        self._selected = ""
        self._told: dict[int, str] = {}
        self._frame = ""
        self._has_frame = asyncio.Event()
        self._handlers: dict[str, Callable[[Request], Awaitable[object]]] = {
            "select": self._select,
            "locate": self._locate,
            "describe": self._describe,
            "act": self._act,
            "console": self._run_line,
            "traffic": self._switch_traffic,
            "speed": self._set_speed,
        }

    def draw(self) -> None:
        """Build the next frame (the JSON that the tab displays), unless the last one is still unsent."""
        if self._has_frame.is_set():
            return
        entries = self._state.timeline.entries
        news = [
            {"number": each.number, "time": each.time_s, "text": each.text, "tone": each.tone}
            | {"commands": each.commands}
            for each in entries
            if self._told.get(each.number) != each.text
        ]
        self._told = {each.number: each.text for each in entries}
        watched = self._state.watched
        more = {"story": news, "allowed": allowed_actions(watched), "note": watched.note}
        self._frame = json.dumps({"frame": self._state.frame(self._selected) | more})
        self._has_frame.set()

    async def attend(self) -> None:
        """Send frames to the tab and answer its requests, until this task is cancelled."""
        tasks = {asyncio.create_task(self._send_frames())}
        try:
            while True:
                message = await self._channel.received.get()
                if len(tasks) > _MOST_REQUESTS:
                    await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
                tasks.add(task := asyncio.create_task(self._answer(message)))
                task.add_done_callback(tasks.discard)
        finally:
            for task in tasks:
                task.cancel()
            self._console.close()

    async def _send_frames(self) -> None:
        while await self._has_frame.wait():
            await self._channel.send(self._frame)
            self._has_frame.clear()

    async def _answer(self, message: bytes) -> None:
        """Pass a request to the handler of its kind, and send the result or the refusal to the page."""
        request = _parse_request(message)
        kind = str(request.get("kind"))
        answer: Json = {"id": request.get("id")}
        try:
            if kind not in self._handlers:
                raise RefusalError(
                    f"A request is a JSON object whose kind is one of {', '.join(self._handlers)}."
                )
            if kind in ("console", "traffic", "speed") and kind not in allowed_actions(self._state.watched):
                raise RefusalError(f"This page has no {kind}. {self._state.watched.note}".rstrip())
            answer["result"] = await self._handlers[kind](request)
        except RefusalError as error:
            answer["refusal"] = str(error)
        if kind != "describe":
            self._hurry()
        await self._channel.send(json.dumps(answer))

    async def _select(self, request: Request) -> None:
        self._selected = str(request.get("node"))

    async def _locate(self, request: Request) -> object:
        return locate_key(str(request.get("key")).encode("utf-8", "replace"))

    async def _describe(self, request: Request) -> Json:
        title, commands = await self._state.actions.describe(request)
        return {"title": title, "commands": commands}

    async def _act(self, request: Request) -> None:
        state = self._state
        if request.get("action") == "add" and state.pace is not None and not state.pace.speed:
            raise RefusalError("Nodes meet only while their clock runs.")

        def announce(title: str, commands: list[str]) -> None:
            state.timeline.add(time.time(), title, commands=commands)
            if request["action"] == "reset":
                state.begin_again()

        # An action goes on if its page is closed: half of it would leave the nodes in an odd state.
        await asyncio.shield(state.actions.run(request, announce))

    async def _run_line(self, request: Request) -> object:
        address = str(request.get("node"))
        if self._state.survey.at(address) is None:
            raise RefusalError(f"There is no node at {address}.")
        return await run_line(self._console, address, str(request.get("line")))

    async def _switch_traffic(self, request: Request) -> None:
        self._state.traffic.switch(on=request.get("on") is True)

    async def _set_speed(self, request: Request) -> None:
        speed, pace = request.get("speed"), self._state.pace
        if not isinstance(speed, int | float) or speed not in SPEEDS or pace is None:
            raise RefusalError(f"The speed of the clock is one of {', '.join(map(str, SPEEDS))}.")
        pace.set(speed)


def _parse_request(message: bytes) -> Request:
    """Parse a JSON object. Return an empty one for any other message."""
    with contextlib.suppress(ValueError, RecursionError):
        if isinstance(request := json.loads(message), dict):
            return request
    return {}
