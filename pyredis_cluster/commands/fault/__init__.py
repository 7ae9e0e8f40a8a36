"""FAULT, which causes errors and network faults for tests of clients in any language."""
