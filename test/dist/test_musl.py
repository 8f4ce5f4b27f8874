"""Goal: the static program says so where musl differs from the host's C library."""

from process import run


def test_an_unknown_name_is_explained(tmp_path):
    """No name server is asked for a label of this length."""
    done = run(tmp_path, "members", "--node", "a" * 64 + ".invalid:8001", status=1)
    assert "no search domain" in done.stderr and "/etc/hosts" in done.stderr


def test_daylight_saving_time_without_dates_is_refused(tmp_path):
    done = run(tmp_path, "history", "items", "--data-dir", tmp_path, "--until", "2024-01-15 12:00", TZ="CET-1CEST")
    assert "a time zone that this host does not know" in done.stderr
