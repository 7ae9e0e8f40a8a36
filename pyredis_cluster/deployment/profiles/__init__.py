"""Profiles, which describe the limits of hosted services, and servers that enforce them."""
