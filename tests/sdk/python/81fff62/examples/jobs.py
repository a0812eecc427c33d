"""Thumbnails as independent jobs: eight run at a time, and one that fails delays no other."""

from typing import Any

from serve import serve

from queen_sdk import Blocking, Item, Message, NonRetryable, Queen, Queue, Step, Worker

thumbnails: Queue[str] = Queue(
    "thumbnails",
    unordered=True,
    retry_limit=3,
    retry_delay=1000,  # Up to 1, 2 and 4 seconds, and then a dead letter.
    retry_backoff=2,
    max_stored_bytes=64 << 20,  # At this size, `submit` waits for room.
)
finished: Queue[str] = Queue("thumbnails.finished")


def submit(queen: Queen, image: str) -> None:
    """The transaction id makes a second submission within the dedup window a duplicate."""
    queen.queue(thumbnails).push(Item(image, transaction_id=image))


def resize(image: str) -> str:
    """Stands in for an image service."""
    if image.startswith("offline"):
        raise ConnectionError("the image service is unreachable")
    return f"small/{image}"


def workers(queen: Queen) -> list[Worker[Blocking]]:
    @queen.worker(thumbnails, group="resize", concurrency=8)
    def make_thumbnail(message: Message[str], step: Step[Any]) -> None:
        if not message.data.endswith(".png"):
            raise NonRetryable("not an image")
        thumbnail = resize(message.data)
        # The result commits with the ack. A caller can wait for it with `admin.watch_kv`.
        step.kv.put("thumbnails", message.data, thumbnail, ttl="1d")
        step.push(finished, thumbnail)

    return [make_thumbnail]


if __name__ == "__main__":
    serve(workers)
