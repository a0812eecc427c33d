"""Runs an example's workers until SIGTERM or SIGINT."""

import os
from collections.abc import Callable

from queen_sdk import Blocking, Queen, Worker


def serve(workers: Callable[[Queen], list[Worker[Blocking]]]) -> None:
    with Queen(os.environ.get("QUEEN_URL", "http://127.0.0.1:6632").split(",")) as queen:
        first, *others = workers(queen)
        for worker in others:
            worker.start()
        first.run()
