#!/usr/bin/env python3
"""Validates message bodies against a JSON Schema: cmq expect QUEUE --check 'python3 check_schema.py SCHEMA'

It needs the library jsonschema, from pip or from Debian's python3-jsonschema.
"""

import json
import sys
from pathlib import Path

from jsonschema.validators import validator_for


def main(schema_file: str) -> int:
    schema = json.loads(Path(schema_file).read_bytes())
    validator_class = validator_for(schema)
    validator_class.check_schema(schema)
    validator = validator_class(schema)
    status = 0
    for line in sys.stdin.buffer:
        message = json.loads(line)
        try:
            body = json.loads(message["body"])
        except (KeyError, ValueError):
            faults = ["the body is not JSON"]
        else:
            faults = [f"/{'/'.join(map(str, error.absolute_path))}: {error.message}"
                      for error in validator.iter_errors(body)]
        for fault in faults:
            print(f"message {message['id']}: {fault}")
            status = 1
    return status


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]) if len(sys.argv) == 2 else __doc__)
