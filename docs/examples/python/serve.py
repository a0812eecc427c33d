"""Runs an example's workers until SIGTERM or SIGINT."""

import asyncio
import os
from collections.abc import Callable
from typing import Any

from queen_sdk import AsyncQueen, Blocking, Queen, Worker, Workflow

URLS = os.environ.get("QUEEN_URL", "http://127.0.0.1:6632").split(",")


def serve(workers: Callable[[Queen], list[Worker[Blocking]]]) -> None:
    with Queen(URLS) as queen:
        first, *others = workers(queen)
        for worker in others:
            worker.start()
        first.run()


def serve_workflow(definition: Workflow[Any, Any]) -> None:
    async def main() -> None:
        async with AsyncQueen(URLS) as queen:
            await queen.workflow(definition).worker().run()

    asyncio.run(main())
