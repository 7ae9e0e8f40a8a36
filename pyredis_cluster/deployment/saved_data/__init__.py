"""What stopped servers have left in a folder, and which of it is newest. For `up --dir` and `--load`."""
