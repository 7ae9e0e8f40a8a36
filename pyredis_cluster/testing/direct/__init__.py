"""Direct connections: the server runs a request in the thread of the client that sends it.

Switching between two threads for each command costs more than the command itself. So the clients that
`client()` creates are connected to their server by a pair of sockets. If the servers' thread is idle, the
client's thread passes the request to the server code itself, which we call running "inline". Otherwise the
request goes through the socket. Replies always do.
"""
