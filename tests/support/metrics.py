"""Reads a broker's metrics."""

import re
import time
from urllib.request import urlopen

from waiting import TIMEOUT

KEPT_SECONDS = 0.1  # KeptPage::kept_for


def metric(host, pattern):
    """Returns the sum of the series that match, or None if there are none.

    The broker shows the same page for a while, so this waits for one that is newer than the call.
    """
    time.sleep(KEPT_SECONDS)
    with urlopen(f"http://{host}/metrics", timeout=TIMEOUT) as page:
        values = re.findall(rf"^{pattern} (\S+)$", page.read().decode(), re.M)
    return sum(map(float, values)) if values else None
