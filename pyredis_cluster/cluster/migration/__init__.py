"""Atomic slot migration as pure state machines; docs/internals/slot-migration.md describes it."""
