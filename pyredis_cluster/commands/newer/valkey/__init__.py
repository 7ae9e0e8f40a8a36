"""What Valkey has added to the commands about the server, its clients, users and scripts."""
