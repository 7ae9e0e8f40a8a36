"""The life cycle of a deployment, with one class for each shape: single server, replicated and cluster."""
