"""Errors as the clients report them, and what AWS calls each."""

from contextlib import contextmanager

# Cases name an SQS error as the JSON protocol does. These have another code in the Query protocol.
SQS_CODES = {
    "QueueDoesNotExist": "AWS.SimpleQueueService.NonExistentQueue",
    "QueueNameExists": "QueueAlreadyExists",
    **{name: f"AWS.SimpleQueueService.{name}" for name in (
        "BatchEntryIdsNotDistinct", "BatchRequestTooLong", "EmptyBatchRequest", "InvalidBatchEntryId",
        "PurgeQueueInProgress", "QueueDeletedRecently", "TooManyEntriesInBatchRequest", "UnsupportedOperation")},
}

# Cases name these two by their code. The SDK reports that or, in newer versions, the type of the JSON protocol.
SQS_TYPES = {"InvalidParameterValue": "InvalidParameterValueException",
             "MissingParameter": "MissingRequiredParameterException"}

# Cases name an SNS error by its code. The SDK appends "Exception", except for this one.
SNS_EXCEPTIONS = {"ParameterValueInvalid": "InvalidParameterValueException"}

# Any other has status 400. For the last two, AWS's reference says 400 and its service models say 404.
STATUSES = {
    "PurgeQueueInProgress": {403},
    "NotFound": {404},
    "ResourceNotFound": {404},
    "ReceiptHandleIsInvalid": {400, 404},
    "ResourceNotFoundException": {400, 404},
}


class Refusal(Exception):
    """An error response. Only the npm SDK reports the name of an exception."""

    def __init__(self, service, status, code, message, exception=None):
        super().__init__(f"{status} {code}{f' ({exception})' if exception else ''}: {message}")
        self.service, self.status, self.code, self.exception = service, status, code, exception

    def is_a(self, name):
        if self.service == "sqs":
            code, exception = SQS_CODES.get(name, name), name
            if self.exception == SQS_TYPES.get(name):
                exception = self.exception
        else:
            code, exception = name, SNS_EXCEPTIONS.get(name, f"{name}Exception")
        return self.code == code and self.exception in (None, exception) and self.status in STATUSES.get(name, {400})


@contextmanager
def refused(*names):
    """The block must end with one of these errors; with no name, with any that blames the caller.

    A case gives several names where AWS's documentation does not say which applies.
    """
    expected = " or ".join(names) or "a status 4xx"
    try:
        yield
    except Refusal as refusal:
        as_expected = any(map(refusal.is_a, names)) if names else 400 <= refusal.status < 500
        assert as_expected, f"expected {expected}, got {refusal}"
    else:
        raise AssertionError(f"expected {expected}, but the call succeeded")
