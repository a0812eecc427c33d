"""Which rows stand for a message, and what follows from those that exist.

Pure functions, by docs/design/identity.md.
"""

from base64 import b64decode, b64encode
from collections.abc import Awaitable, Callable, Mapping
from typing import Literal, NamedTuple, NoReturn, TypeAlias

from ..inbox_scope import FunctionInput
from ..worker.identity import Lineage, digest

Verdict: TypeAlias = Literal[
    "new",
    "redelivery",
    "repeat",
    "unverified",
    "conflict",
    "override",
    "undone",
    "unapplied",
    "shared",
    "rewound",
]
# The verdicts for which the function has run earlier.
SKIPPED = "redelivery", "repeat", "unverified"


class Claim(NamedTuple):
    """The keys of one inbox transaction. Those that do not apply are empty."""

    # The message's id, or a business key.
    message: str
    is_replay: bool = False
    # The emitting step and the content.
    work: str = ""
    # All that 0.10.0 recorded: the emitting step and the position, or a business key.
    place: str = ""
    # Says that the content or the tenant of `place` was recorded too.
    place_mark: str = ""
    # Says that output of the emitting step was applied, for a message outside an output set.
    step_mark: str = ""
    # For each output set: output of its step was applied, and that output was of this set.
    sets: tuple[tuple[str, str], ...] = ()
    # The keys are the handler's, and the dead-letter hook reverses its SQL.
    is_undo: bool = False
    # The message may be a repeated timeout or a new round of a loop.
    has_returned: bool = False
    # A workflow's function has no dead letter, so a conflict blocks a run that lacks consent.
    on_conflict: Callable[[], NoReturn] | None = None
    # An operator has replayed the dead letter of a conflict in this group.
    has_consent: bool = False
    # The message is older than `keep`, so the rows of an earlier attempt may have expired.
    is_old: bool = False
    # Holds `owner` while only this message has used the work. Empty without a dead-letter hook.
    owner_key: str = ""
    owner: str = ""
    # The handler has the name of a delayed job, which differs in each attempt.
    has_job_name: bool = False
    # The consumer and the transaction's name, which the marks store. Empty with a business key.
    destination: str = ""
    # Lists the work of a workflow's function for `inbox_lost`.
    function_mark: str = ""
    # For a workflow's function: the row holds the `input` with which it was applied.
    input_key: str = ""
    input: FunctionInput | None = None
    # The row that records an undo for this message. A replay has its own. Empty without a hook.
    undo_key: str = ""
    # In an undo: the text of the dead letter's error.
    failure: str = ""
    # Fails the step even if its handler ignores the error.
    fail_step: Callable[[Exception], None] | None = None
    # Makes a conflict the step's error, even if the handler raises another.
    record_conflict: Callable[[Exception], None] | None = None
    # With `undo_key`: raises unless the step is still running under the message's lease.
    confirm_lease: Callable[[], Awaitable[None]] | None = None
    # In a dead-letter hook: the row that an operator inserts to override a conflict.
    consent_key: str = ""
    # With `undo_key`: says that this message applied the work since its group last moved back.
    epoch_key: str = ""
    # `message` is a business key with its tenant, and `place` is that key in any tenant.
    has_tenant: bool = False


# The row of an undo that reversed nothing.
EMPTY_UNDO = b"[]"


class Undo(NamedTuple):
    """What an undo row holds: the text of the dead letter's error, and the result of the undo."""

    failure: str
    result: bytes
    is_empty: bool = False

    def encode(self) -> bytes:
        """The text is in Base64, because the database's encoding may lack its characters."""
        return b'["%b",%b]' % (b64encode(self.failure.encode(errors="replace")), self.result)


def decode_undo(row: bytes) -> Undo | None:
    """None if no undo is recorded."""
    if row == b"null":
        return None
    if row == EMPTY_UNDO:
        return Undo("", b"null", is_empty=True)
    failure, result = row[2:-1].split(b'",', 1)
    return Undo(b64decode(failure).decode(errors="replace"), result)


def with_identity(
    claim: Claim, lineage: Lineage, content: str, to_key: Callable[[str], str]
) -> Claim:
    """`to_key` adds the consumer group and the transaction's name."""
    origin, family, path = lineage.origin, lineage.family, lineage.path
    sets = tuple(
        (to_key(f"{family}#{scope}"), to_key(f"{family}#{scope}={whole}"))
        for scope, whole in zip(path[::2], path[1::2])
    )
    is_member = lineage.occurrence and sets
    step = f"{family}#{path[-3 if is_member else -1]}"
    return claim._replace(
        work=to_key(f"{step}={digest(content, lineage.occurrence or '0')}"),
        place=origin and to_key(origin),
        place_mark=origin and to_key(f"{origin}#0" if origin == family and sets else f"{origin}#"),
        step_mark="" if is_member else to_key(step),
        sets=sets,
    )


def with_tenant(claim: Claim, tenant: str) -> Claim:
    """Scopes a business key. Older SDKs still read and write the key without its tenant."""
    key = claim.message
    return claim._replace(
        message=f"tenant#{tenant}#{key}", place=key, place_mark=f"tenant##{key}", has_tenant=True
    )


def has_other_input(claim: Claim, stored: Mapping[str, str]) -> bool:
    """Whether the function was applied with another input or signals. 0.10.0 recorded neither."""
    is_applied = claim.message in stored or claim.place in stored
    if not (claim.input and is_applied and claim.input_key in stored):
        return False
    input_digest, signals_digest, history = stored[claim.input_key][1:-1].split(" ")
    # A retry is the same work, even if concurrent branches now receive signals in another order.
    if claim.message in stored and history == claim.input.history:
        return False
    if claim.input.has_distinct_names:
        return input_digest != claim.input.input_digest
    return signals_digest != claim.input.signals_digest


def _may_follow_restore(claim: Claim, stored: Mapping[str, str]) -> bool:
    """A function can keep its `step.key` in a restore, so only the input row shows a mere retry."""
    if not claim.input:
        return False
    row = stored.get(claim.input_key, "")
    return claim.input.has_distinct_names or not row.endswith(f' {claim.input.history}"')


def judge(claim: Claim, stored: Mapping[str, str]) -> Verdict:
    """`stored` has the keys that existed before the transaction."""
    if has_other_input(claim, stored):
        return "conflict"
    if claim.message in stored:
        return "unverified" if _may_follow_restore(claim, stored) else "redelivery"
    conflict: Verdict = "override" if claim.has_consent else "conflict"
    may_be_new = claim.has_returned and not claim.is_undo
    if claim.work in stored:
        return conflict if may_be_new else "repeat"
    known = [whole for step, whole in claim.sets if step in stored]
    if claim.step_mark in stored or any(whole not in stored for whole in known):
        return conflict
    if claim.place not in stored:
        return "new"
    if claim.place_mark not in stored:
        return conflict if may_be_new else "unverified"
    # Within an unchanged set, another member may have had this position.
    return "new" if known or claim.has_tenant else conflict


def undone_keys(claim: Claim, stored: Mapping[str, str], has_overridden: bool) -> list[str]:
    """The keys that an undo deletes, so that the work applies again. None if it is not applied."""
    if judge(claim, stored) not in SKIPPED:
        return []
    # If the message has overridden a conflict, the other keys describe another message.
    if has_overridden:
        return [claim.message, claim.work]
    keys = [claim.message, claim.work, claim.place]
    # In an output set, the place mark may also list another member for `inbox_lost`.
    owns_marks = claim.step_mark or claim.has_tenant
    return [*keys, claim.place_mark, claim.step_mark] if owns_marks else keys
