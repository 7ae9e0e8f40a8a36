"""Lets the command FAULT, on any one node, act on the whole deployment."""
