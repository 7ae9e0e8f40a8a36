"""Commands for geospatial indexes."""
