"""Direct connections: the server runs a request in the thread of the client that sends it.

Switching between two threads for each command costs more than the command itself. So the clients that
`client()` creates are connected to their server by an in-memory pipe. If the servers' thread is idle, the
client's thread runs the server code itself, which we call running "inline". Otherwise the request waits in
the pipe until the servers' thread reads it.
"""
