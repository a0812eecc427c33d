"""Cron lines, evaluated by trying every minute."""

from datetime import timedelta
from functools import lru_cache
from zoneinfo import ZoneInfo

from .core import EPOCH, microseconds

MINUTE = timedelta(minutes=1)
ALIASES = {"@hourly": "0 * * * *", "@daily": "0 0 * * *"}
WEEKDAYS = {"mon": "1", "tue": "2", "wed": "3", "thu": "4", "fri": "5", "sat": "6", "sun": "7"}
RANGES = [(0, 59), (0, 23), (1, 31), (1, 12), (1, 7)]
EXAMPLES = ["*/30 * * * *", "15 * * * *", "30 2 * * *", "0,45 1-3 * * sat-sun", "@hourly"]


def values(text, lowest, highest):
    result = set()
    for part in text.split(","):
        span, _, step = part.partition("/")
        ends = [lowest, highest] if span == "*" else [WEEKDAYS.get(e, e) for e in span.split("-")]
        result.update(range(int(ends[0]), int(ends[-1]) + 1, int(step or 1)))
    return result


@lru_cache(maxsize=4096)
def next_run(line, zone_name, after_minute):
    """The first run after the given minute since 1970, in microseconds."""
    fields, zone = ALIASES.get(line, line).split(), ZoneInfo(zone_name)
    minutes, hours, days, months, weekdays = (values(f, *r) for f, r in zip(fields, RANGES))
    periodic = any(sign in fields[0] + fields[1] for sign in "*/")
    join = all if "*" in (fields[2], fields[4]) else any

    def selected(local):
        time = local.minute in minutes and local.hour in hours and local.month in months
        return time and join([local.day in days, local.isoweekday() in weekdays])

    moment = EPOCH + after_minute * MINUTE
    previous = moment.astimezone(zone).replace(tzinfo=None)
    for _ in range(366 * 24 * 60):
        moment += MINUTE
        local = moment.astimezone(zone).replace(tzinfo=None)
        # Local times that a clock change skips run at the end of the gap. In a repeated hour,
        # only periodic lines run again.
        skipped = (previous + n * MINUTE for n in range(1, (local - previous) // MINUTE))
        if (selected(local) and (periodic or not local.fold)) or any(map(selected, skipped)):
            return microseconds(moment)
        previous = local
    raise ValueError(f"{line} has no run within a year")
