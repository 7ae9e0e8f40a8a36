"""Keeps the extra calls of the race search from having side effects, such as sending a mail twice.

An *extra call* is an application call that the search repeats. A *side effect* is any change outside the
test's process. The *rehearsal* is an earlier run of the test that only records its side effects. `guard.py`
has the rules. `outside.py` uses the same hooks to keep all repeated runs from reaching other machines.
"""
