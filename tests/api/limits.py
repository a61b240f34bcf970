"""The errors that a broker's configuration causes: keys, rates, private networks.

Usage: limits.py HOST:PORT SECRET_ID SECRET_KEY. The same secret belongs to AKIDtenant, in another
namespace, and to AKIDdisabled. One message and one control action a second.
"""

import sys

import wire
from waiting import attempts
from wire import python, row


def until_refused(action, **given):
    """Only a machine that needs a second for each request would never be refused."""
    for _ in range(1000):
        answer = python.call(action, **given)
        if answer["code"] != 0:
            return answer


def patiently(action, **given):
    for _ in attempts(f"the rate to allow {action}", pause_max=0.2):
        if (answer := python.call(action, **given))["code"] != 4480:
            return answer


row(4100, "(10080)secret id status error", python.call("ListQueue", SecretId="AKIDdisabled"))
row(4000, "(10461)no cam authentication", patiently("DescribeCluster", SecretId="AKIDtenant"))
row(4480, "(10460)exceed interface frequency limit, please slow down", until_refused("ListQueue"))
patiently("CreateQueue", queueName="q")
row(4420, "(10250)qps throttling", until_refused("SendMessage", queueName="q", msgBody="x"))
row(4440, "(10100)queue is not existed, or deleted",
    python.call("SendMessage", queueName="q", msgBody="x", SecretId="AKIDtenant"), "another namespace")
patiently("CreateTopic", topicName="t")
for number, host in enumerate(("127.0.0.1", "localhost", "127.1.2.3:80", "[::1]:8080")):
    row(4000, "(10630)illegal endpoint", patiently("Subscribe", topicName="t", subscriptionName=f"s{number}",
                                                   protocol="http", endpoint=f"http://{host}/latest"), host)
sys.exit(1 if wire.failures else 0)
