"""docs/quickstart.md as it stands: each of its command lines is run, in order, and prints what the page
shows."""

from pathlib import Path

from pages import commands_of, open_terminal, run_page

PAGE = Path(__file__).resolve().parents[3] / "docs/quickstart.md"


def test_quickstart(tmp_path):
    """Goal: whoever types what the page says sees what the page shows."""
    shown = commands_of(PAGE)
    assert len(shown) > 15
    with open_terminal(tmp_path / "here") as here:
        run_page(here, shown)
