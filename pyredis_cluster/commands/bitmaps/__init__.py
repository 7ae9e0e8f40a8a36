"""Commands that treat strings as arrays of bits."""
