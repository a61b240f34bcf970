"""Sends, receives and deletes a message without an SDK, using the current context and the queue "orders"."""
import base64
import hashlib
import hmac
import json
import random
import ssl
import subprocess
import time
import urllib.parse
import urllib.request

broker = json.loads(subprocess.check_output(["cmq", "context", "show", "--reveal", "-o", "json"]))
address = broker["endpoint"].split(",")[0] + "/v2/index.php"
trust = ssl.create_default_context(cafile=broker["ca_file"])


def call(action, **fields):
    fields |= {"Action": action, "SecretId": broker["secret_id"], "SignatureMethod": "HmacSHA256",
               "Timestamp": int(time.time()), "Nonce": random.getrandbits(31)}
    text = "POST" + address.removeprefix("https://") + "?" + "&".join(f"{k}={fields[k]}" for k in sorted(fields))
    digest = hmac.new(broker["secret_key"].encode(), text.encode(), hashlib.sha256).digest()
    form = urllib.parse.urlencode(fields | {"Signature": base64.b64encode(digest).decode()})
    answer = json.load(urllib.request.urlopen(address, form.encode(), context=trust))
    if answer["code"] != 0:
        raise RuntimeError(answer["message"])
    return answer


call("SendMessage", queueName="orders", msgBody="hello from Python")
message = call("ReceiveMessage", queueName="orders", pollingWaitSeconds=5)
print(message["msgBody"])
call("DeleteMessage", queueName="orders", receiptHandle=message["receiptHandle"])
