"""`cluster fix` in every state of a slot, with a writing client and a kill at each step."""
