"""Fails each file operation of `up --dir` in turn, and checks that no saved key is lost."""
