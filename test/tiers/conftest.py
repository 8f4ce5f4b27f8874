import os
from pathlib import Path

import pytest


@pytest.fixture(scope="session")
def builds(tmp_path_factory):
    """The tiers expect this build as `release` in a folder of builds. With plain CMake, it may have any name."""
    folder = tmp_path_factory.mktemp("builds")
    (folder / "release").symlink_to(Path(os.environ["BUILD"]).resolve())
    return folder
