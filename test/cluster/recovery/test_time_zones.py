"""Goal: the program reads a local time as date(1) does, or refuses the zone, with glibc and with musl. Method: the
test writes its own zone files. A time in the future is refused with a message that shows the local offset."""

import struct

import pytest
from process import run


def zone_file():
    """A zone that is always 5:45 ahead of UTC (RFC 8536)."""
    block = b"TZif2" + bytes(15) + struct.pack(">6i", 0, 0, 0, 0, 1, 4) + struct.pack(">i2b", 345 * 60, 0, 0) + b"ZZZ\0"
    return block + block + b"\nZZZ-5:45\n"


def message(folder, zone):
    words = ["history", "items", "--data-dir", folder, "--until", "2999-01-15 12:00"]
    return run(folder, *words, TZ=zone, TZDIR=str(folder)).stderr


@pytest.mark.parametrize("name", ["EST5EDT", "GB-Eire", "Nowhere"])
def test_a_zone_file_comes_before_a_rule(tmp_path, name):
    (tmp_path / name).write_bytes(zone_file())
    assert " +05:45." in message(tmp_path, name)


@pytest.mark.parametrize("rule", ["ZZZ-5:45", ":ZZZ-5:45", "<+0545>-5:45"])
def test_a_rule_needs_no_file(tmp_path, rule):
    assert " +05:45." in message(tmp_path, rule)


@pytest.mark.parametrize("name", ["Etc/GMT-8", "GB-Eire"])
def test_a_name_without_its_file_is_refused(tmp_path, name):
    assert "a time zone that this host does not know" in message(tmp_path, name)
