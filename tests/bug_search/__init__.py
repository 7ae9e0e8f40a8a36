"""The bug search as a whole: on planted bugs, public bugs and real projects, and its side effects."""
