"""The query language: from its text to a tree, to matching documents, to their scores."""
