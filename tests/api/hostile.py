"""What a request costs the broker that nobody with a key has sent.

Usage: hostile.py HOST:PORT SECRET_ID SECRET_KEY PID
Each is compared with a request that is signed correctly and as large as requests may be: without a key, a request must
not cause more work than with one, and with an unknown key id much less, because the body need not be decoded or hashed.
"""

import http.client
import pathlib
import sys
import time
from urllib.parse import quote

import wire
from wire import check, host, secret_id, xutl

pid = sys.argv[4]
MiB = 1 << 20
times = 8
rounds = 4


def processor_time():
    """Of all threads, in ms."""
    tasks = pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(task.read_text().split()[0]) for task in tasks) / 1e6


def cost(method, target, body="", **headers):
    """Of one request, in ms; and the last answer to it."""
    before = processor_time()
    for _ in range(times):
        connection = http.client.HTTPConnection(host, timeout=60)
        connection.request(method, target, body, {key.replace("_", "-"): value for key, value in headers.items()})
        answer = connection.getresponse().read()
        connection.close()
    return (processor_time() - before) / times, answer


def form(key_id, large, client="SDK_Python_1.3", action="SendMessage"):
    return (f"Action={action}&Nonce=1&SecretId={key_id}&Timestamp={int(time.time())}&RequestClient={client}"
            f"&queueName=q&more=@x&Signature={quote('A' * 43 + '=')}&msgBody={large}")


def tc3(key_id, names="content-type;host"):
    now = int(time.time())
    date = time.strftime("%Y-%m-%d", time.gmtime(now))
    return {"X_TC_Action": "CreateCmqQueue", "X_TC_Version": "2020-02-17", "X_TC_Timestamp": str(now),
            "Content_Type": "application/json",
            "Authorization": f"TC3-HMAC-SHA256 Credential={key_id}/{date}/cmq/tc3_request, SignedHeaders={names}, "
                             f"Signature={'0' * 64}"}


plain = "x" * (4 * MiB - 1000)
stranger, path = "AKIDnobody", "/v2/index.php"
xutl.call("CreateQueue", queueName="q")
signed = ("POST", path, xutl.text("SendMessage", queueName="q", msgBody=plain), {})
hostile = {
    "4 MiB, unsigned": ("POST", path, "Action=SendMessage&msgBody=" + plain, {}),
    "4 MiB, an unknown id": ("POST", path, form(stranger, plain), {}),
    "4 MiB of escapes, an unknown id": ("POST", path, form(stranger, "%41" * (len(plain) // 3)), {}),
    "4 MiB of escapes, an unknown id, API 3.0":
        ("POST", "/", form(stranger, "%41" * (len(plain) // 3), action="SendCmqMsg") + "&Version=2020-02-17", {}),
    "4 MiB, a wrong signature": ("POST", 2 * path, form(secret_id, plain), {"Host": "cmq.example.com"}),
    "4 MiB, a name of blanks": ("POST", path, form(secret_id, "x&" + " " * (len(plain) - 1000) + "=x"), {}),
    "4 MiB of JSON, an unknown id": ("POST", "/", '{"a": "' + plain + '"}', tc3(stranger)),
    "4 MiB of empty lists, a wrong signature":
        ("POST", "/", '{"a": [' + "[]," * (len(plain) // 3 - 9) + "[]]}", tc3(secret_id)),
    "a long name for 900 values": ("POST", "/", '{"' + "a" * MiB + '": [' + "1," * 899 + "1]}", tc3(secret_id)),
    "a header signed 3,000 times": ("POST", "/", "{}", {**tc3(secret_id, "a;" * 3000 + "host"), "a": "a" * 8000}),
}
mean, answers = {}, {}
for _ in range(rounds):  # They take turns, because the speed of a machine varies.
    for name, (method, target, body, headers) in {"signed": signed, **hostile}.items():
        spent, answers[name] = cost(method, target, body, **headers)
        mean[name] = mean.get(name, 0) + spent / rounds
good = mean.pop("signed")
print(f"{good:8.2f} ms  4 MiB, signed well", answers["signed"][:60])
for name, spent in mean.items():
    print(f"{spent:8.2f} ms  {name}", answers[name][:100])
    check(name, spent < (good / 2 if "unknown id" in name else 2 * good), spent)
sys.exit(1 if wire.failures else 0)
