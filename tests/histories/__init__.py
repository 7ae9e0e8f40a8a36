"""Plays seeded histories on two real deployments and on ours, and compares them after each step."""
