"""Sends each argument as a request, and writes the replies to report.json, until the connection breaks."""

import contextlib
import json
import os
import socket
import sys
from pathlib import Path
from urllib.parse import urlsplit

url = urlsplit(os.environ["REDIS_URL"])
replies = []
with socket.create_connection((url.hostname, url.port), 20) as link, contextlib.suppress(ConnectionError):
    for request in sys.argv[1:]:
        link.sendall(f"{request}\r\n".encode())
        if not (reply := link.recv(4096)).endswith(b"\r\n"):
            break
        replies.append(f"{request}: {reply.decode()}")
Path("report.json").write_text(json.dumps(replies, indent=1) + "\n")
