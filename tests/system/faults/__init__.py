"""One damaged file or one broken link at a time, on real processes."""
