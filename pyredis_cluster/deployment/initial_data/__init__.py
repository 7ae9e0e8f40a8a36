"""The data with which a deployment starts, and to which a reset returns."""
