"""Writes and reads a `timedelta` as a duration of ISO 8601, exact to the microsecond."""

import re
from datetime import timedelta

PATTERN = r"^(-)?P(?:([0-9]+)W)?(?:([0-9]+)D)?(?:T(?:([0-9]+)H)?(?:([0-9]+)M)?(?:([0-9]+)(?:\.([0-9]{1,6}))?S)?)?$"


def duration_text(duration: timedelta) -> str:
    length = abs(duration)
    days = f"{length.days}D" if length.days else ""
    fraction = f".{length.microseconds:06}".rstrip("0") if length.microseconds else ""
    seconds = f"T{length.seconds}{fraction}S" if length.seconds or fraction or not days else ""
    return f"{'-' if duration.days < 0 else ''}P{days}{seconds}"


def read_duration(text: str) -> timedelta:
    """Months and years are refused, because they have no fixed length."""
    match = re.fullmatch(PATTERN, text)
    if match is None or text.endswith(("P", "T")):
        raise ValueError
    sign, *numbers, fraction = match.groups("0")
    units = dict(zip(["weeks", "days", "hours", "minutes", "seconds"], map(int, numbers), strict=True))
    length = timedelta(microseconds=int(fraction.ljust(6, "0")), **units)
    return -length if sign == "-" else length
