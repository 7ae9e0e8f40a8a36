"""Records requests as the search does, but on a server without sockets."""

from functools import cache

from pyredis_cluster.finders.faults import Fault
from pyredis_cluster.finders.record.incoming import IncomingRequest
from pyredis_cluster.finders.record.recorder import Recorder
from tests.support.inprocess import Harness

_shared_server = cache(Harness)


class Recording:
    """One run. It starts from the keys that the requests in `data` create, such as "SET a 1; SET b 2"."""

    def __init__(self, data):
        self.server = _shared_server()
        self._recorder = Recorder(is_detailed=True)
        self._clients = {}
        for request in ["FLUSHALL", *filter(None, data.split("; "))]:
            self.server.run(request)

    def send(self, request, connection, *, is_executed=True, **fields):
        """Record a request, set these fields of its `SentRequest`, and return that."""
        if connection not in self._clients:
            self._clients[connection] = self.server.connect()
        client = self._clients[connection]
        arrival = IncomingRequest.from_request(
            client.session, request.encode().split(), lambda _, argv: client.send(*argv)
        )
        number = self._recorder.add(arrival, Fault).number
        if is_executed:
            self._recorder.execute(arrival, number, is_exact=False)
        client.read_all()
        self._recorder.update(number, **fields)
        return self._recorder.requests[-1]

    def end(self):
        """Close all connections, and return the requests."""
        for client in self._clients.values():
            client.session.leave()
        return tuple(self._recorder.requests)
