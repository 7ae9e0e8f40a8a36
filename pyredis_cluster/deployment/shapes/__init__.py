"""The life cycle of a deployment, in a class for each shape. It is the same wherever the nodes run."""
