"""Keeps Amazon's clients and OpenTofu on this machine. The programs that use it run under `cmq with`."""

import os

ENDPOINT = os.environ["AWS_ENDPOINT_URL_SQS"]


def isolate(home):
    """Replaces the user's settings, and points every service at the broker."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "TF_", "TOFU_", "XDG_", "OTEL_")) or name.lower().endswith("_proxy"):
            del os.environ[name]
    os.environ.update(HOME=home, AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test", AWS_REGION="us-east-1",
                      AWS_DEFAULT_REGION="us-east-1", AWS_EC2_METADATA_DISABLED="true", CHECKPOINT_DISABLE="1")
    for suffix in ("", "_SQS", "_SNS", "_STS", "_IAM"):
        os.environ[f"AWS_ENDPOINT_URL{suffix}"] = ENDPOINT
