"""What a partition may and must deliver to a group now: delays, conflation, poison messages."""

from dataclasses import dataclass, field

from . import backoff
from .core import SECOND
from .cursors import has_foreign_copy, pending, position
from .state import Cursor

# One pop filters about 1 MiB of a partition, which includes the overhead of its rows.
FILTERED_BYTES_MIN = 900_000


@dataclass
class Offer:
    messages: list = field(default_factory=list)  # a pop may deliver a prefix of these
    optional: bool = False  # the contract also allows the partition to deliver nothing
    isolated: bool = False  # the first message must be alone in its pop
    has_gaps: bool = False  # copies for other groups lie between, and take room in a batch
    is_long: bool = False  # the filter may not reach the end in one pop
    exhausted: object = None  # a message that has reached the delivery limit

    @property
    def is_vague(self):
        """The broker may show the partition as ready or not."""
        return self.optional or self.has_gaps or bool(self.exhausted)


def original_of(message):
    while message.replay_of:
        message = message.replay_of.message
    return message


def age_in(partition, message):
    """An original from another partition is placed by its time, after messages of equal time."""
    original = original_of(message)
    if original is message or original in partition.messages:
        return original.sequence
    earlier = partition.messages[: message.offset]
    ties = [each.sequence for each in earlier if each.created_at == original.created_at]
    return max([original.sequence, *ties])


def conflate(partition, messages):
    """A replayed copy is as old as its original, so it never hides a newer message."""
    newest = max(messages, key=lambda each: (age_in(partition, each), each.offset))
    return [newest]


def offer(state, partition, group, subscription):
    options = partition.queue.options
    cursor = partition.cursors.get(group) or Cursor(0)
    ends = backoff.end_of(cursor.delay, options), backoff.end_after_expiry(cursor, options)
    earliest, latest = max(ends)
    if group in partition.queue.paused or cursor.lease or earliest > state.now:
        return Offer()
    messages = pending(partition, group, subscription)
    result = Offer(has_gaps=has_foreign_copy(partition, group, subscription))
    if messages and subscription.filters:
        rest = partition.messages[position(partition, group, subscription) :]
        result.is_long = sum(each.size for each in rest) > FILTERED_BYTES_MIN
    if messages and 0 < options["deliveryLimit"] <= cursor.expiries.get(messages[0].offset, 0):
        result.exhausted = messages.pop(0)

    def young(message, option):
        return message.created_at + options[option] * SECOND > state.now

    unseen = [each for each in messages if each.offset >= cursor.delivered_until]
    if unseen and young(unseen[0], "windowBuffer"):
        # The contract does not say whether a message that the group skips opens the window.
        oldest = max(position(partition, group, subscription), cursor.delivered_until)
        if young(partition.messages[oldest], "windowBuffer"):
            messages = messages[: -len(unseen)]
        else:
            result.optional = True
    elif subscription.conflation:
        # A pop may have dropped the copies before it, and then this message opens the window.
        first = next((each for each in unseen if not each.replay_of), None)
        result.optional = bool(first) and young(first, "windowBuffer")
    messages = [each for each in messages if not young(each, "delayedProcessing")]
    if messages and subscription.conflation:
        messages = conflate(partition, messages)
        if messages[0].replay_of:
            # A copy may be dropped if the partition has or had a newer message.
            age = original_of(messages[0]).sequence
            result.optional |= any(original_of(each).sequence > age for each in partition.messages)
            # The broker cannot tell whether a removed message was a copy too.
            removed = partition.messages[: partition.start]
            result.optional |= any(each.sequence > age for each in removed)
    result.optional |= latest > state.now
    result.messages = messages
    result.isolated = bool(messages) and messages[0].offset < cursor.isolated_until
    return result


def distinct_prefix(partition, messages):
    """A leased batch ends before a message whose id occurs earlier in the batch's offset range."""
    for count, message in enumerate(messages):
        earlier = partition.messages[messages[0].offset : message.offset]
        if any(each.transaction_id == message.transaction_id for each in earlier):
            return messages[:count]
    return messages


def legal_sizes(offered, cursor, budget):
    """A batch takes all that fits, but a redelivery may end where earlier deliveries ended."""
    if offered.isolated:
        return {1}
    again = sum(each.offset < cursor.delivered_until for each in offered.messages)
    sizes = {min(budget, len(offered.messages)), min(budget, again)}
    # Retention may have removed the messages that were to be redelivered.
    overtaken = cursor.offset < min(cursor.delivered_until, offered.messages[0].offset)
    may_be_short = offered.optional or offered.has_gaps or offered.is_long or overtaken
    return set(range(1, max(sizes) + 1)) if may_be_short else sizes
