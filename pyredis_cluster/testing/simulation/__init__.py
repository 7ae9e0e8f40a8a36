"""Runs real servers in virtual time, with a network and disks in memory. The same seed gives the same run."""
