"""The values that each key may have after a restart."""


class Expectations:
    """A key may have the value that was saved last, or any later one. None stands for a missing key."""

    def __init__(self):
        self._values = {}

    @property
    def keys(self):
        return list(self._values)

    def allow(self, writes):
        """Note writes before they are sent: they may take effect even without a reply."""
        for key, value in writes.items():
            self._values.setdefault(key, [None]).append(value)

    def mark_saved(self, writes):
        """Note that these writes were reported as saved, which rules out all earlier values."""
        for key, value in writes.items():
            values = self._values[key]
            position = max(index for index, each in enumerate(values) if each == value)
            del values[:position]

    def find_problem(self, found):
        """Describe the first key whose value in `found` is not allowed; empty if there is none."""
        for key, values in self._values.items():
            if found[key] not in values:
                return f"{key} is {found[key]}, but was saved as {values[0]}"
        return ""
