"""The jobs of config/scripts/verify and config/scripts/soak, and the runner that both use."""
