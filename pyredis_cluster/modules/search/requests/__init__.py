"""FT.SEARCH, FT.AGGREGATE and FT.HYBRID: their options, what each shard finds, and the merged reply."""
