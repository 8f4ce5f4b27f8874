"""Goal: the program reads a local time as date(1) does, or refuses the zone, with glibc and with musl. Method: the
test writes its own zone files. A time in the future is refused with a message that shows the local offset."""

import struct

import pytest
from process import run


def zone_file():
    """A zone that is always 5:45 ahead of UTC (RFC 8536)."""
    block = b"TZif2" + bytes(15) + struct.pack(">6i", 0, 0, 0, 0, 1, 4) + struct.pack(">i2b", 345 * 60, 0, 0) + b"ZZZ\0"
    return block + block + b"\nZZZ-5:45\n"


def message(folder, zone, time="2999-01-15 12:00"):
    words = ["history", "items", "--data-dir", folder, "--until", time]
    return run(folder, *words, TZ=zone, TZDIR=str(folder)).stderr


@pytest.mark.parametrize("name", ["EST5EDT", "GB-Eire", "Nowhere"])
def test_a_zone_file_comes_before_a_rule(tmp_path, name):
    (tmp_path / name).write_bytes(zone_file())
    assert " +05:45." in message(tmp_path, name)


@pytest.mark.parametrize("rule", ["ZZZ-5:45", ":ZZZ-5:45", "<+0545>-5:45"])
def test_a_rule_needs_no_file(tmp_path, rule):
    assert " +05:45." in message(tmp_path, rule)


def test_a_zone_file_gives_the_abbreviations_of_its_past(tmp_path):
    """The clocks go back from ZZST to ZZT at 2020-01-01 00:00 UTC."""
    def block(instant_format):
        header = b"TZif2" + bytes(15) + struct.pack(">6i", 0, 0, 0, 1, 2, 9)
        types = struct.pack(">i2b", 7200, 1, 0) + struct.pack(">i2b", 3600, 0, 5)
        return header + struct.pack(instant_format, 1577836800) + b"\1" + types + b"ZZST\0ZZT\0"

    path = tmp_path / "Somewhere"
    path.write_bytes(block(">i") + block(">q") + b"\nZZT-1\n")
    zone = f":{path}"
    assert "'2020-01-01 01:30:00 +02:00' or '2020-01-01 01:30:00 +01:00'" in message(tmp_path, zone, "2020-01-01 01:30")
    assert "in place of 'ZZT'" in message(tmp_path, zone, "2019-06-01 12:00 ZZT")
    for time in ("2019-06-01 12:00 ZZST", "2020-01-01 01:30 ZZST", "2020-01-01 01:30 ZZT"):
        assert message(tmp_path, zone, time) == message(tmp_path, zone, "2019-06-01 12:00 UTC")


@pytest.mark.parametrize("name", ["Etc/GMT-8", "GB-Eire"])
def test_a_name_without_its_file_is_refused(tmp_path, name):
    assert "a time zone that this host does not know" in message(tmp_path, name)


def test_daylight_saving_time_without_dates_is_refused(tmp_path):
    assert "a time zone that this host does not know" in message(tmp_path, "CET-1CEST")
