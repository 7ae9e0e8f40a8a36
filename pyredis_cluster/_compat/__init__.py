"""Import hooks: the paths of released versions, and loading each module once. PYTEST_DONT_REWRITE"""
