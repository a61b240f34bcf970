"""The one way in which Python tests poll for a condition. Scripts that run by themselves find it through links."""

import asyncio
import time

# In seconds. It is less than wait_timeout of await.h, so a script reports its timeout before it is killed as silent.
TIMEOUT = 150


def _pauses(what, pause_max, timeout):
    """Yields the pause before each attempt. The last attempt begins after the timeout."""
    begun, waited = time.monotonic(), 0
    yield 0
    while waited < timeout:
        waited = time.monotonic() - begun
        yield min(0.001 + waited / 8, pause_max)
    raise AssertionError(f"timed out waiting for {what() if callable(what) else what}")


def attempts(what, pause_max=0.05, timeout=TIMEOUT):
    """Drives a loop that must be left before the timeout. `what` is a text, or a function that returns one."""
    for pause in _pauses(what, pause_max, timeout):
        time.sleep(pause)
        yield


async def async_attempts(what, pause_max=0.05, timeout=TIMEOUT):
    """Does the same for `async for`."""
    for pause in _pauses(what, pause_max, timeout):
        await asyncio.sleep(pause)
        yield


def wait_until(what, holds):
    """Returns the first true result of `holds`."""
    for _ in attempts(what):
        if result := holds():
            return result
