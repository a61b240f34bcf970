"""A delete with nextNumOfMsg also receives the next messages.

Usage: next_receive.py HOST:PORT SECRET_ID SECRET_KEY, of a broker in development. One line a check; exit status 1 when
one fails.
"""

import re
import sys
import urllib.request

import wire
from waiting import wait_until
from wire import check, python


def good(action, **given):
    answer = python.call(action, **given)
    assert answer["code"] == 0, answer
    return answer


def fill(queue, bodies, **given):
    for body in bodies:
        good("SendMessage", queueName=queue, msgBody=body, **given)


def counts(queue):
    shown = good("GetQueueAttributes", queueName=queue)
    return shown["activeMsgNum"], shown["inactiveMsgNum"]


def metric(pattern):
    with urllib.request.urlopen(f"http://{sys.argv[1]}/metrics") as page:
        return sum(map(float, re.findall(rf"^{pattern} (\S+)$", page.read().decode(), re.M)))


def requests(action):
    return metric(f'cmq_requests_total{{.*action="{action}".*}}')


def commits_after(deletes):
    wait_until("a new metrics page", lambda: requests("BatchDeleteMessage") >= deletes)
    return metric("cmq_log_commits_total")


def delete(queue, handles, count):
    listed = {f"receiptHandle.{at}": handle for at, handle in enumerate(handles)}
    return python.call("BatchDeleteMessage", queueName=queue, nextNumOfMsg=count, **listed)


def next_of(answer, key):
    return [message[key] for message in answer["next"]["msgInfoList"]]


good("CreateQueue", queueName="jobs", visibilityTimeout=3600, pollingWaitSeconds=30)
fill("jobs", "abcdef")
first = good("ReceiveMessage", queueName="jobs")["receiptHandle"]
for count, module in (0, 10350), (17, 10350), ("two", 10360):
    answer = delete("jobs", [first], count)
    check(f"nextNumOfMsg={count} is refused", answer["message"].startswith(f"({module})"), answer)
    check("and changes nothing", "next" not in answer and counts("jobs") == (5, 1), answer)

answer = good("DeleteMessage", queueName="jobs", receiptHandle=first, nextNumOfMsg=2)
check("a delete receives", next_of(answer, "msgBody") == ["b", "c"] and counts("jobs") == (3, 2), answer)

answer = delete("jobs", [first] + next_of(answer, "receiptHandle"), 1)
check("a bad handle is listed", answer["code"] == 6010
      and [item["receiptHandle"] for item in answer["errorList"]] == [first], answer)
check("and the receive takes place", next_of(answer, "msgBody") == ["d"] and counts("jobs") == (2, 1), answer)
wait_until("a new metrics page", lambda: requests("BatchDeleteMessage") >= 4)
check("both halves are counted", (requests("BatchDeleteMessage"), requests("BatchReceiveMessage")) == (4, 2))

held = next_of(answer, "receiptHandle")
good("InjectFault", fault="refuse", actionName="DeleteMessage", count=1)
answer = delete("jobs", held, 16)
check("a refused delete receives nothing", answer["code"] == 6000 and "next" not in answer
      and counts("jobs") == (2, 1), answer)
good("InjectFault", fault="refuse", actionName="ReceiveMessage", count=1)
answer = delete("jobs", held, 16)
check("a refused receive leaves the delete", answer["code"] == 0 and answer["next"]["code"] == 6000
      and counts("jobs") == (2, 0), answer)

answer = delete("jobs", [good("ReceiveMessage", queueName="jobs")["receiptHandle"]], 16)
answer = delete("jobs", next_of(answer, "receiptHandle"), 16)
check("an empty queue is reported with the delete", answer["code"] == 0 and answer["next"]["code"] == 7000
      and counts("jobs") == (0, 0), answer)
answer = delete("missing", [first], 1)
check("a missing queue", answer["code"] == 4440 and "next" not in answer, answer)

good("CreateQueue", queueName="ordered", visibilityTimeout=3600, fifo="true")
fill("ordered", "ab", msgGroup="one")
fill("ordered", "c", msgGroup="two")
fill("ordered", "d", msgGroup="three")
handles = {message["msgBody"]: message["receiptHandle"]
           for message in (good("ReceiveMessage", queueName="ordered") for _ in range(2))}
answer = delete("ordered", [handles["c"]], 16)
check("a FIFO group stays blocked", next_of(answer, "msgBody") == ["d"], answer)

good("CreateQueue", queueName="chain", visibilityTimeout=3600, fifo="true")
bodies = [str(number) for number in range(42)]
fill("chain", bodies, msgGroup="one")
answer = delete("chain", [good("ReceiveMessage", queueName="chain")["receiptHandle"]], 1)
before, got = commits_after(deletes=11), []
while answer["next"]["code"] == 0 and len(got) < 40:
    answer = delete("chain", next_of(answer, "receiptHandle"), 1)
    got += next_of(answer, "msgBody") if answer["next"]["code"] == 0 else []
check("a delete frees its FIFO group for its own receive", got == bodies[2:], got)
commits = commits_after(deletes=11 + len(got)) - before
check("and both share a commit", commits < 60, commits)
sys.exit(1 if wire.failures else 0)
