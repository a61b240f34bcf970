"""Costly requests without a valid signature are refused, each for the expected cause.

Usage: unauthenticated.py HOST:PORT SECRET_ID SECRET_KEY
tests/bench/unauthenticated.py measures the CPU time of the same requests.
"""

import http.client
import sys
import time
from urllib.parse import quote

import wire
from waiting import TIMEOUT
from wire import check, host, secret_id

MiB = 1 << 20


def ask(method, target, body, headers):
    connection = http.client.HTTPConnection(host, timeout=TIMEOUT)
    connection.request(method, target, body, {key.replace("_", "-"): value for key, value in headers.items()})
    answer = connection.getresponse().read()
    connection.close()
    return answer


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
malformed = {"4 MiB, unsigned": [b"(10390)"], "4 MiB, a name of blanks": [b"(10310)"]}

if __name__ == "__main__":
    for name, request in hostile.items():
        answer = ask(*request)
        causes = (b"(10270)", b"SecretIdNotFound") if "unknown id" in name else (b"(10030)", b"SignatureFailure")
        check(name, any(cause in answer for cause in malformed.get(name, causes)), answer[:300])
    sys.exit(1 if wire.failures else 0)
