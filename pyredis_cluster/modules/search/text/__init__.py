"""Natural language: words, their stems and sounds, and excerpts."""
