"""Tests of `up`, `down`, `ps` and `node`, which run as processes."""
