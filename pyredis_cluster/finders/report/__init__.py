"""Step 5: groups the findings, and turns them into text and JSON."""
