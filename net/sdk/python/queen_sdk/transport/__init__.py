"""Node selection, authentication and retries."""
