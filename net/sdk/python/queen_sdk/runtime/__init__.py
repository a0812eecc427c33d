"""All I/O and concurrency of the SDK, in a blocking and an asyncio implementation."""
