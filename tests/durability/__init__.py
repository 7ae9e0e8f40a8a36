"""Fails each file operation of `up --dir` in turn, and checks that no saved write is lost."""
