"""Profiles, which describe the limits of managed services, and servers that enforce them."""
