"""Commands about the whole server. INFO and DEBUG have packages of their own."""
