"""Goal: the static program says so where musl differs from the host's C library."""

from process import run


def test_an_unknown_name_is_explained(tmp_path):
    """No name server is asked for a label of this length."""
    done = run(tmp_path, "members", "--node", "a" * 64 + ".invalid:8001", status=1)
    assert "no search domain" in done.stderr and "/etc/hosts" in done.stderr
