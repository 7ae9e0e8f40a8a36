"""The live page of `up --web` and `status --web`. docs/internals/page.md describes the parts."""
