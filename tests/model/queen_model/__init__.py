"""A reference model of the client API, and the tools that compare it with a real node."""
