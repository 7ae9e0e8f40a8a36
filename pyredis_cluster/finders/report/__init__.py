"""Groups the findings, and turns them into text and JSON."""
