"""Direct connections: the server runs a request in the thread of the client that sends it.

Two threads that take turns for each command cost more than the command. So the clients that `client()` makes
get a pipe in memory to their server, and run the server's end of it themselves if the servers' thread has
nothing to do. Otherwise the request waits in the pipe for its turn.
"""
