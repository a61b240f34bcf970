"""Fills in limits.txt, the tables of man/limits.md, from the constants of the source.

{api.delay:seconds} is the constant `delay` of `api`, which counts seconds. A Range is shown as "LEAST to MOST", and
{api.delay.most} is one of its members. Each constant of api/limits.h must be in the tables, or in UNLISTED.
"""

import re
import string
import sys
from collections import namedtuple
from functools import cache
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2] / "src"
DEFINITION = r"(\w+)(?: =\s+([^,;]+)|\{([^;]*)\})"
UNITS = {
    "bytes": [(1 << 40, " TiB"), (1 << 30, " GiB"), (1 << 20, " MiB"), (1 << 10, " KiB"), (1, " bytes")],
    "seconds": [(86_400, "d"), (3_600, "h"), (60, "m"), (1, "s")],
    "ms": [(86_400_000, "d"), (60_000, "m"), (1, "ms")],
    "": [(1_000_000_000, " billion"), (1_000_000, " million"), (1, "")],
}
# Defaults, units, and bounds that users meet only through another limit.
UNLISTED = set("""
    backlog_field body_start_bytes copies_max deleted_keys_max due_at_once_max forever jumps_max label_bytes_max
    labels_max new_retention no_backlog_limit no_query_limit node_key_bytes note_bytes_max notes_max
    notification_note_bytes_max outbox_read_max outbox_sequences pause_length priority_max sealed_key_bytes_max
    sns_setting_bytes_max stream_source_bytes_max token_id_bytes topic_retention usual_rewind year
""".split())

Range = namedtuple("Range", "least most usual")


def definitions(file):
    for statement in re.findall(r"\bconstexpr [\w:]+ (\w+(?: =|\{)[^;]*);", file.read_text()):
        yield from ((name, assigned or braced) for name, assigned, braced in re.findall(DEFINITION, statement))


@cache
def module_definitions(module):
    files = [file for file in SOURCE.glob(f"**/{module}/**/*") if file.suffix in (".h", ".cpp")]
    return {definition for file in files for definition in definitions(file)}


def constant(module, name):
    found = [text for known, text in module_definitions(module) if known == name]
    if len(found) != 1:
        sys.exit(f"{__file__}: the module {module} has {len(found)} definitions of {name}")
    text = re.sub(r"std::\w+|[{}']|(?<=\d)[uU]\b", "", found[0]).replace("INT32_MAX", str(2**31 - 1))
    others = {other: constant(module, other) for other in re.findall(r"(?<![.\w])[a-z]\w*", text)}
    value = eval(f"({text})", {"__builtins__": {}}, others)  # What is left of the C++ is arithmetic.
    return Range(*value) if isinstance(value, tuple) else value


class Constants(string.Formatter):
    def get_field(self, field_name, args, kwargs):
        module, name, *member = field_name.split(".")
        value = constant(module, name)
        return getattr(value, *member) if member else value, module

    def format_field(self, value, format_spec):
        if isinstance(value, Range):
            return " to ".join(self.format_field(end, format_spec) for end in (value.least, value.most))
        size, unit = next((size, unit) for size, unit in UNITS[format_spec] if (value or 1) % size == 0)
        return format(value // size, "" if format_spec else ",") + unit


def limits():
    template = Path(__file__).with_name("limits.txt").read_text()
    listed = set(re.findall(r"\{api\.(\w+)", template))
    if missing := {name for name, _ in definitions(SOURCE / "common/api/limits.h")} - listed - UNLISTED:
        sys.exit(f"tests/manual/limits.txt lacks these constants of api/limits.h: {sorted(missing)}")
    return Constants().format(template)
