"""Valkey's additions to the server, client, ACL and scripting commands."""
