"""Step 4: decides whether a run shows a bug. Everything here is a pure function of records."""
