"""Builds the configuration of each server and sentinel from the options."""
