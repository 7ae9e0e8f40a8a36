"""Cluster behaviour of versions after 7.2. A node of an older version imports none of these modules."""
