"""What the SDK's own handlers add to a worker."""

from typing import Protocol

from .context import WorkerContext
from .services import Services


class WorkerExtension(Protocol):
    """Owns the work that handlers leave running. A stopping worker gives it `grace` too."""

    async def start(self, context: WorkerContext, services: Services) -> None:
        """Precedes the first poll."""

    def busy_partitions(self) -> list[str]:
        """The partitions that have such work. Any thread may call this."""

    def abandons_wait(self, partition: str) -> bool:
        """Whether the partition's step must stop waiting for a full queue."""

    async def drain(self, seconds: float) -> None:
        """Waits at most this long for the work to end."""

    def close(self) -> None:
        """The worker has stopped."""
