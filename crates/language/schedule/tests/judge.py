"""Prints seeded cron expressions and their times as JSON. The arguments are the library, the seed and the count."""

import functools
import itertools
import json
import random
import sys
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

from apscheduler.triggers.cron import CronTrigger
from cronsim import CronSim, CronSimError

# Changes at night, at midnight and by half an hour. In Pacific/Chatham, with changes at 2:45, cronsim can hang.
ZONES = ["America/New_York", "Europe/Berlin", "America/Santiago", "Africa/Cairo", "Australia/Lord_Howe"]
MONTHS = "jan feb mar apr may jun jul aug sep oct nov dec".split()
WEEKDAYS = "sun mon tue wed thu fri sat".split()
TIMES = 8
SECOND = timedelta(seconds=1)

choices = random.Random(sys.argv[2])


def part(least: int, most: int, names: list[str]) -> str:
    """A value or a range, with or without a step."""
    low, high = sorted(choices.sample(range(least, most + 1), 2))
    step = choices.randint(1, high - low)
    forms = [f"{low}", f"{high}", f"{low}-{high}", f"{low}-{high}/{step}", f"{low}/{step}", f"*/{step}"]
    if high - least < len(names):
        first, last = names[low - least], names[high - least]
        forms += [last.upper(), f"{first}-{last}", f"{first}-{last}/{step}"]
    return choices.choice(forms)


def field(any_share: float, least: int, most: int, names: list[str], special: list[str]) -> str:
    """`*`, or a list of parts."""
    if choices.random() < any_share:
        return "*"
    count = choices.choice([1, 1, 1, 2, 3])
    is_special = [bool(special) and choices.random() < 0.25 for _ in range(count)]
    return ",".join(choices.choice(special) if one else part(least, most, names) for one in is_special)


@functools.cache
def clock_changes(zone: str) -> list[datetime]:
    """The last midnight in UTC before each change from 2026 to 2030."""
    days = [datetime(2026, 1, 1, tzinfo=UTC) + timedelta(days=day) for day in range(5 * 365)]
    offset = {day: day.astimezone(ZoneInfo(zone)).utcoffset() for day in days}
    return [day for day, following in itertools.pairwise(days) if offset[day] != offset[following]]


@functools.cache
def change_after(zone: str, midnight: datetime) -> datetime:
    """The instant of the change that follows `midnight`."""
    quarters = (midnight + timedelta(minutes=15 * quarter) for quarter in itertools.count())
    before = midnight.astimezone(ZoneInfo(zone)).utcoffset()
    return next(time for time in quarters if time.astimezone(ZoneInfo(zone)).utcoffset() != before)


def seconds(times: Iterator[datetime], after: datetime) -> list[int]:
    """The first times after `after`. Within a repeated hour, cronsim also returns times of the first pass."""
    later = (int(time.timestamp()) for time in times if time.timestamp() > after.timestamp())
    return list(itertools.islice(later, TIMES))


def instants(local: datetime, zone: ZoneInfo) -> list[int]:
    """`local` by the offsets before and after a change: ascending if it is repeated, descending if it is skipped."""
    return [int(local.replace(tzinfo=zone, fold=fold).timestamp()) for fold in (0, 1)]


def by_the_manual(expression: str, zone: ZoneInfo, after: datetime) -> list[int]:
    """Applies Fleet's rule for clock changes to the local times that cronsim computes without a zone."""
    start = after.astimezone(zone).replace(tzinfo=None) - timedelta(hours=2)
    local_times = CronSim(expression, start)
    follows_clock = len(local_times.hours) == 24
    found: set[int] = set()
    shift = None
    for local in local_times:
        first, second = instants(local, zone)
        if first <= second:
            shift, ticks = None, {first, second} if follows_clock else {first}
        elif follows_clock:
            continue
        else:
            if shift is None:
                offset = datetime.fromtimestamp(first, zone).utcoffset()
                minutes = range(second - second % 60, first + 1, 60)
                shift = first - next(at for at in minutes if datetime.fromtimestamp(at, zone).utcoffset() == offset)
            ticks = {first - shift}
        found |= {tick for tick in ticks if tick > after.timestamp()}
        # Only after a skipped time or within a repeated hour can a later local time be an earlier instant.
        if first == second and len(found) >= TIMES and sorted(found)[TIMES - 1] <= first:
            break
    return sorted(found)[:TIMES]


def difference(fields: list[str], zone: ZoneInfo, after: datetime, times: list[int]) -> tuple[str, list[int]] | None:
    """The documented difference that gives Fleet other times than `times`, if any."""
    open_steps = [one for one in fields[-1].split(",") if one[0].isdigit() and "/" in one and "-" not in one]
    weekday = ",".join(one.replace("/", "-6/") if one in open_steps else one for one in fields[-1].split(","))
    expression = " ".join([*fields[:-1], weekday])
    documented = by_the_manual(expression, zone, after)
    if documented == times:
        return None
    parsed = CronSim(expression, after.astimezone(zone))
    follows_clock = len(fields) == 6 or fields[-5].startswith("*") or fields[-4].startswith("*")
    if open_steps and seconds(parsed, after) == documented:
        return "weekday steps end on Saturday", documented
    if follows_clock != (len(parsed.hours) == 24):
        return "only the hours select the rule", documented
    if not follows_clock and len(parsed.minutes) > 1 and skips_several(expression, zone, after, documented[-1]):
        return "each skipped time runs", documented
    has_only_gaps = all(time in documented or time > documented[-1] for time in times)
    if follows_clock and zone.key == "Australia/Lord_Howe" and has_only_gaps:
        return "cronsim loses times at a change by half an hour", documented
    return None


def skips_several(expression: str, zone: ZoneInfo, after: datetime, until: int) -> bool:
    """Whether a clock change skips two successive local times of `expression`."""
    start = after.astimezone(zone).replace(tzinfo=None) - timedelta(hours=2)
    end = datetime.fromtimestamp(until, zone).replace(tzinfo=None)
    local_times = itertools.takewhile(lambda local: local <= end, CronSim(expression, start))
    skipped = (first > second for first, second in (instants(local, zone) for local in local_times))
    return any(one and other for one, other in itertools.pairwise(skipped))


def cronsim_case() -> dict[str, object] | None:
    """Most cases start shortly before a clock change, and many have hours that it affects."""
    zone = ZoneInfo(choices.choice(ZONES))
    change = change_after(zone.key, choices.choice(clock_changes(zone.key)))
    after = change - choices.randint(-3_600, choices.choice([3_600, 3 * 3_600, 2 * 86_400, 180 * 86_400])) * SECOND
    fields = [
        choices.choice([str(choices.randrange(60)), field(0.05, 0, 59, [], [])]),
        field(0.25, 0, choices.choice([4, 23]), [], ["23"]),
        field(0.7, 1, 31, [], ["L", "LW"]),
        field(0.8, 1, 12, MONTHS, []),
        field(0.7, 0, 7, WEEKDAYS, [f"{choices.randrange(8)}{ending}" for ending in ("L", "#1", "#3", "#5")]),
    ]
    if choices.random() < 0.1:
        fields.insert(0, choices.choice(["0", "30", "*/20", "5,50"]))
    expression = " ".join(fields)
    try:
        times = seconds(CronSim(expression, after.astimezone(zone)), after)
    except CronSimError:
        # It refuses dates that never come.
        return None
    # Later rules of the zones are guesses, in which two copies of the data may differ.
    if len(times) < TIMES or times[-1] > datetime(2037, 1, 1, tzinfo=UTC).timestamp():
        return None
    case = {"expression": expression, "zone": zone.key, "after": int(after.timestamp()), "times": times}
    return case | {"difference": difference(fields, zone, after, times)}


def apscheduler_case() -> dict[str, object] | None:
    """Clock changes are no part of the translation, so the zone has none."""
    after = datetime(2026, 1, 1, tzinfo=UTC) + choices.randrange(4 * 365 * 86_400) * SECOND
    fields = {
        "minute": choices.choice(["0", "15,45"]),
        "hour": choices.choice(["0", "9", "23", "*/12"]),
        "day": field(0.3, 1, 31, [], ["last", "1-7", "8-14", "15-28", "29-31", "1-31"]),
        "month": field(0.7, 1, 12, MONTHS, []),
        "day_of_week": field(0.1, 0, 6, WEEKDAYS[1:] + WEEKDAYS[:1], ["mon#1", "0-6"]),
    }
    if choices.random() < 0.1:
        fields = {"second": "30"} | fields
    trigger = CronTrigger(**fields, timezone="Asia/Tokyo", end_date="2060-01-01")
    times, time = [], after
    while len(times) < TIMES and (time := trigger.get_next_fire_time(None, time + SECOND)):
        times.append(int(time.timestamp()))
    case = {"expression": " ".join(fields.values()), "zone": "Asia/Tokyo", "after": int(after.timestamp())}
    return case | {"times": times} if times else None


def cases(make: Callable[[], dict[str, object] | None], count: int) -> list[dict[str, object]]:
    """Cases with `count` different expressions."""
    found = {}
    while len(found) < count:
        if case := make():
            found[case["expression"]] = case
    return list(found.values())


json.dump(cases({"cronsim": cronsim_case, "apscheduler": apscheduler_case}[sys.argv[1]], int(sys.argv[3])), sys.stdout)
