"""Runs jobs side by side until all have ended, a deadline passes or a signal arrives."""

import contextlib
import ctypes
import os
import signal
import time
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path

from .jobs import Job, Result, State, is_blocked, next_job, with_builds

PR_SET_CHILD_SUBREAPER = 36
CLEANUP_S = 5  # how long interrupted jobs get to remove their files


@dataclass(frozen=True)
class Running:
    job: Job
    seed: int
    log: Path
    started_at: float

    @property
    def deadline(self) -> float:
        return self.started_at + self.job.limit_s


def child_pids(parent: int) -> list[int]:
    children = []
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):  # the process has ended
            if int(stat.read_bytes().rpartition(b")")[2].split()[1]) == parent:
                children.append(int(stat.parent.name))
    return children


def kill_tree(pid: int) -> None:
    """Also reaches the descendants that have left the process group."""
    with contextlib.suppress(ProcessLookupError):
        os.kill(pid, signal.SIGSTOP)  # so that it starts no further child
        for child in child_pids(pid):
            kill_tree(child)
        os.kill(pid, signal.SIGKILL)


class Runner:
    """Takes over this process's children and its termination signals."""

    def __init__(self, logs: Path, budget_s: float) -> None:
        self.interrupted = False
        self._logs, self._deadline = logs, time.monotonic() + budget_s
        self._running: dict[int, Running] = {}
        self._signals = {signal.SIGCHLD, signal.SIGINT, signal.SIGTERM}
        if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:  # nohup ignores it
            self._signals.add(signal.SIGHUP)
        signal.pthread_sigmask(signal.SIG_BLOCK, self._signals)
        # The orphans of a job become children of this process, which can then end them.
        ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)

    def must_stop(self) -> bool:
        return self.interrupted or time.monotonic() >= self._deadline

    def run(
        self,
        jobs: Iterable[Job],
        seeds: Mapping[str, int],
        on_result: Callable[[Job, Result], None],
    ) -> None:
        """Runs the jobs and their builds, preferring earlier ones. No process outlives the call."""
        waiting = with_builds(jobs)
        states: dict[str, State] = {}
        try:
            while (waiting or self._running) and not self.must_stop():
                running = [each.job for each in self._running.values()]
                if job := next_job(waiting, running, states, len(os.sched_getaffinity(0))):
                    waiting.remove(job)
                    self._start(job, seeds[job.name])
                    continue
                if blocked := [job for job in waiting if is_blocked(job, states)]:
                    waiting = [job for job in waiting if job not in blocked]
                    ended = [(job, Result(State.BLOCKED)) for job in blocked]
                else:
                    deadlines = [each.deadline for each in self._running.values()]
                    ended = self._wait(min([self._deadline, *deadlines])) + self._fail_overdue()
                for job, result in ended:
                    states[job.name] = result.state
                    on_result(job, result)
        finally:
            unfinished = self._end_children()
        for job, result in unfinished:
            on_result(job, result)

    def _start(self, job: Job, seed: int) -> None:
        self._logs.mkdir(parents=True, exist_ok=True)
        log = self._logs / f"{job.name}.log"
        # A session of its own would give the job its own scheduling group, and defeat `nice`.
        pid = os.posix_spawn(
            "/bin/sh",
            ["sh", "-c", job.command],
            {**os.environ, "SEED": str(seed)},
            file_actions=[
                (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
                (os.POSIX_SPAWN_OPEN, 1, log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o644),
                (os.POSIX_SPAWN_DUP2, 1, 2),
            ],
            setpgroup=0,
            setsigmask=(),
            setsigdef=(*self._signals, signal.SIGPIPE, signal.SIGXFSZ),
        )
        self._running[pid] = Running(job, seed, log, time.monotonic())
        print(f"{time.strftime('%T')} {job.name} started", flush=True)

    def _wait(self, deadline: float, state: State | None = None) -> list[tuple[Job, Result]]:
        """Waits for one signal, and returns the jobs that have ended."""
        received = signal.sigtimedwait(self._signals, max(0, deadline - time.monotonic()))
        if received and received.si_signo != signal.SIGCHLD:
            self.interrupted = True
        ended = []
        while self._running:
            pid, status, usage = os.wait4(-1, os.WNOHANG)
            if pid == 0:
                break
            if pid in self._running:
                outcome = state or (State.FAILED if status else State.PASSED)
                ended.append(self._finish(pid, outcome, usage.ru_utime + usage.ru_stime))
        return ended

    def _fail_overdue(self) -> list[tuple[Job, Result]]:
        """Kills the jobs that have exceeded their limits. Their files stay, for the diagnosis."""
        failed = []
        for pid, running in list(self._running.items()):
            if time.monotonic() < running.deadline:
                continue
            kill_tree(pid)
            os.killpg(pid, signal.SIGKILL)  # the job's orphans
            usage = os.wait4(pid, 0)[2]
            notice = f"{running.job.name} exceeded its time limit of {running.job.limit_s:g} s"
            print(f"{time.strftime('%T')} {notice}", flush=True)
            with running.log.open("a") as log:
                print(f"\n{notice}", file=log)
            failed.append(self._finish(pid, State.FAILED, usage.ru_utime + usage.ru_stime))
        return failed

    def _finish(self, pid: int, state: State, cpu_s: float) -> tuple[Job, Result]:
        ended = self._running.pop(pid)
        wall_s = time.monotonic() - ended.started_at
        print(f"{time.strftime('%T')} {ended.job.name} {state} after {wall_s:.0f} s", flush=True)
        return ended.job, Result(state, ended.seed, wall_s, cpu_s, time.time(), str(ended.log))

    def _end_children(self) -> list[tuple[Job, Result]]:
        groups, unfinished = list(self._running), []
        for group in groups:
            os.killpg(group, signal.SIGINT)
        deadline = time.monotonic() + CLEANUP_S
        while self._running and time.monotonic() < deadline:
            unfinished += self._wait(deadline, State.UNFINISHED)
        while children := child_pids(os.getpid()):
            for pid in children:
                os.kill(pid, signal.SIGKILL)
                os.waitpid(pid, 0)
        return unfinished + [self._finish(pid, State.UNFINISHED, 0) for pid in list(self._running)]
