"""Buckets and calendar periods in groups(), in every client."""

from collections import Counter
from datetime import date, datetime, timedelta, timezone
from zoneinfo import ZoneInfo

# A day on which each zone's clocks have changed.
CHANGES = [
    ("Europe/Berlin", "2024-03-31"),
    ("America/Sao_Paulo", "2018-11-04"),  # midnight is skipped
    ("America/Sao_Paulo", "2019-02-17"),  # the hour before midnight is repeated
    ("America/Havana", "2023-11-05"),  # midnight is repeated
    ("Pacific/Apia", "2011-12-30"),  # the whole day is skipped
    ("Australia/Lord_Howe", "2023-10-01"),  # by half an hour
    ("Europe/London", "2021-10-31"),  # to UTC
]
NAMES = {
    "day": str,
    "week": lambda day: str(day - timedelta(day.weekday())),
    "month": lambda day: f"{day:%Y-%m}",
    "year": lambda day: f"{day:%Y}",
}


def periods(language, every, zone, first, last, **more):
    if language == "js":
        return {"every": every, "timeZone": zone, "from": first, "to": last, **more}
    return {"$periods": {"every": every, "time_zone": zone, "first": first, "last": last, **more}}


def counts(groups, field):
    return {each["group"].get(field): each["count"] for each in groups}


def test_each_moment_is_in_the_period_of_its_local_date(connect, language, name):
    client = connect()
    client.collection(name, "index", ["case", "seconds"])
    for case, (zone, day) in enumerate(CHANGES):
        middle = datetime.fromisoformat(day).replace(tzinfo=timezone.utc)
        moments = [middle + timedelta(minutes=30 * n, milliseconds=ms) for n in range(-60, 90) for ms in (-1, 0)]
        client.collection(name, "add_all", [
            {"case": case, "seconds": each.timestamp(), "milliseconds": round(each.timestamp() * 1000),
             "text": [each.isoformat(), f"{each:%Y-%m-%dT%H:%M}Z", f"{each:%Y-%m-%dT%H:%M:%S.%f}Z"]}
            for each in moments
        ])
        first, last = ({"$time": each.isoformat()} for each in (moments[0], moments[-1]))
        for every, field in [*((every, "text") for every in NAMES), ("day", "seconds"), ("day", "milliseconds")]:
            buckets = periods(language, every, zone, first, last, **({} if field == "text" else {"epoch": field}))
            expected = Counter(NAMES[every](each.astimezone(ZoneInfo(zone)).date()) for each in moments)
            groups = client.collection(name, "groups", {"case": case}, by=field, buckets=buckets)
            assert counts(groups, field) == expected, (zone, every, field)


def test_times_with_offsets_count_by_their_instants(connect, language, name):
    client = connect()
    zones = [ZoneInfo(zone) for zone, _ in CHANGES]
    start = datetime(2024, 3, 29, tzinfo=timezone.utc)
    moments = [(start + timedelta(minutes=17 * n)).astimezone(zones[n % len(zones)]) for n in range(400)]
    client.collection(name, "index", "indexed")
    client.collection(name, "add_all", [{"scanned": each.isoformat(), "indexed": each.isoformat()} for each in moments])
    for field in ("scanned", "indexed"):
        for zone in ("UTC", "Europe/Berlin", "America/Havana"):
            days = {}
            for each in moments:
                days.setdefault(str(each.astimezone(ZoneInfo(zone)).date()), []).append(each.isoformat())
            buckets = periods(language, "day", zone, "2024-03-27", "2024-04-04")
            assert client.collection(name, "groups", {}, by=field, buckets=buckets, min=field, max=field) == [
                {"group": {field: day}, "count": len(texts), "min": {field: texts[0]}, "max": {field: texts[-1]}}
                for day, texts in days.items()
            ]


def test_a_plain_date_counts_for_its_own_day(connect, language, name):
    client = connect()
    days = [date(2026, 2, 26) + timedelta(n) for n in range(5)]
    moments = [datetime(2026, 2, 26, tzinfo=timezone.utc) + timedelta(hours=n) for n in range(0, 120, 2)]
    texts = [*map(str, days), *map(str, days), *(f"{each:%Y-%m-%dT%H:%M}" for each in moments)]
    client.collection(name, "index", "indexed")
    client.collection(name, "add_all", [{"scanned": text, "indexed": text} for text in texts])
    for zone in "America/New_York", "America/Noronha", "Pacific/Pago_Pago", "UTC", "Pacific/Kiritimati":
        local = [*days, *days, *(each.astimezone(ZoneInfo(zone)).date() for each in moments)]
        for every, first, last in ("day", days[1], days[3]), ("month", date(2026, 2, 1), date(2026, 3, 31)):
            expected = Counter(NAMES[every](day) if first <= day <= last else None for day in local)
            buckets = periods(language, every, zone, str(first), str(last))
            for field in "scanned", "indexed":
                assert counts(client.collection(name, "groups", {}, by=field, buckets=buckets), field) == expected, zone
    assert client.collection(name, "explain", {}, by="indexed", buckets=buckets)["page"]["method"] == "groups"


def test_buckets_work_in_every_kind_of_read(connect, language, name):
    client = connect()
    client.collection(name, "add_all", [{"n": 5, "at": "2024-12-31T18:30:00Z"}, {"n": 10.0, "at": "1999"}, {"n": 99}])
    assert counts(client.collection(name, "groups", {}, by="n", buckets=[0, 10, 99]), "n") == {0: 1, 10: 1, None: 1}
    edges = ["1999", {"$time": "2024-01-01T00:00:00+00:00"}, "3,0"]
    groups = client.collection(name, "groups", {}, by="at", buckets=edges)
    assert counts(groups, "at") == {"1999": 1, "2024-01-01T00:00:00.000Z": 1, None: 1}

    most_days = periods(language, "day", "Asia/Kolkata", str(date(2025, 1, 1) - timedelta(3998)), "2025-01-01")
    options = {"by": ["at", "n"], "buckets": most_days, "limit": 1}
    expected = [{"group": {"at": "2025-01-01", "n": 5}, "count": 1}]
    assert client.collection(name, "groups", {}, **options) == expected
    assert client.read([["groups", name, {}, options]]) == [expected]
    assert client.begin("transact").event() == {"run": 1}
    assert client.tx("groups", name, {}, **options) == expected
    client.tx("put", name, "report", {})
    client.end()
    assert client.collection(name, "count", {}) == 4


def test_wrong_buckets_are_refused(connect, language, name):
    client = connect()
    for buckets, words in [
        (10, "edges such as"),
        ([1, None], "An edge of buckets"),
        ([2, 1], "ascending"),
        (periods(language, "hour", "UTC", "2026-01-01", "2026-01-02"), "month"),
        (periods(language, "day", None, "2026-01-01", "2026-01-02"), "Europe/Berlin"),
        (periods(language, "day", "Europe/Nowhere", "2026-01-01", "2026-01-02"), "Europe/Nowhere"),
        (periods(language, "day", "UTC", "2026-02-30", "2026-12-01"), "a day such as"),
        (periods(language, "day", "UTC", "2026-01-02", "2026-01-01"), "is before"),
        (periods(language, "day", "UTC", "2000-01-01", "2026-01-01"), "3999 periods"),
        (periods(language, "day", "UTC", "2026-01-01", "2026-01-01", epoch="ms"), "milliseconds"),
    ]:
        assert words in client.begin("collection", name, "groups", {}, by="at", buckets=buckets).error()["message"]
    assert "is missing" in client.begin("collection", name, "groups", {}, sum="n", buckets=[1, 2]).error()["message"]
