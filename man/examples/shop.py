"""A shop that takes orders. It finds its broker by the variables that cmq sets."""
import base64
import hashlib
import hmac
import json
import os
import random
import ssl
import time
import urllib.parse
import urllib.request


class Refused(Exception):
    """What the broker answered; `code` is one of `man cmq-errors`."""

    def __init__(self, answer):
        super().__init__(answer["message"])
        self.code = answer["code"]


def call(action, **fields):
    """One request to the broker: https://host:port/v2/index.php, signed with our key."""
    address = os.environ["CMQ_ENDPOINT"].split(",")[0] + "/v2/index.php"
    fields |= {"Action": action, "SecretId": os.environ["CMQ_SECRET_ID"],
               "SignatureMethod": "HmacSHA256", "Timestamp": int(time.time()),
               "Nonce": random.getrandbits(31)}
    text = "&".join(f"{name}={fields[name]}" for name in sorted(fields))
    signed = "POST" + address.removeprefix("https://") + "?" + text
    digest = hmac.new(os.environ["CMQ_SECRET_KEY"].encode(), signed.encode(), hashlib.sha256)
    fields["Signature"] = base64.b64encode(digest.digest()).decode()
    trust = ssl.create_default_context(cafile=os.environ["CMQ_CA_FILE"])
    form = urllib.parse.urlencode(fields).encode()
    with urllib.request.urlopen(address, form, context=trust) as reply:
        answer = json.load(reply)
    if answer["code"] != 0:
        raise Refused(answer)
    return answer


def place(customer, price, attempts=5):
    """Stores an order. Asking again with the same dedupId never stores it twice."""
    body = json.dumps({"customer": customer, "price": price})
    order = f"{customer}-{random.getrandbits(64)}"
    for attempt in range(attempts):
        try:
            return call("SendMessage", queueName="orders", msgBody=body, dedupId=order)["msgId"]
        except (Refused, OSError):
            if attempt + 1 == attempts:
                raise
            time.sleep(0.01 * 2**attempt)


def ship():
    """Returns the next order, or None."""
    try:
        message = call("ReceiveMessage", queueName="orders", pollingWaitSeconds=0)
    except Refused as refused:
        if refused.code == 7000:  # no message
            return None
        raise
    call("DeleteMessage", queueName="orders", receiptHandle=message["receiptHandle"])
    return json.loads(message["msgBody"])
