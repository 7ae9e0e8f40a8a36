"""The directory of the nodes: the one given by --dir, or a temporary one."""
