"""What an index is made of: its definition, as FT.CREATE and as RDB data state it."""
