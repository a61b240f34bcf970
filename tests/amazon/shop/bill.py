"""The shop with boto3. Bob's card is declined once. BUG plants one of the bugs that test_shops.py lists."""

import json
import os
import signal
import sys
import time

import boto3

BUG = os.environ["BUG"]
sqs = boto3.resource("sqs", endpoint_url=os.environ["AWS_ENDPOINT_URL_SQS"])
held = []


def send(queue, *bodies):
    for body in bodies:
        sqs.get_queue_by_name(QueueName=queue).send_message(MessageBody=body)


def record(number):
    steps = [2, 1] if (BUG, number) == ("swaps-steps", 2) else [1, 2]
    entries = [{"Id": str(step), "MessageBody": json.dumps({"number": number, "step": step})} for step in steps]
    while entries:
        answer = sqs.get_queue_by_name(QueueName="history").send_messages(Entries=entries)
        failed = [] if BUG == "ignores-failed" else [one["Id"] for one in answer.get("Failed", [])]
        entries = [entry for entry in entries if entry["Id"] in failed]


def invoice_for(order):
    bug = BUG if order["customer"] == "bob" else None
    items = [{"qty": 3, "price": 5}, {"qty": -2 if bug == "negative-quantity" else 2, "price": 4}]
    total = sum(item["qty"] * item["price"] for item in items) + (bug == "wrong-total")
    currency = {} if bug == "no-currency" else {"currency": "EUR"}
    return json.dumps({**order, **currency, "items": items, "total": total})


def bill(customer, invoice):
    match BUG, customer:
        case "drops" | "drops-and-doubles", "bob":
            pass
        case "doubles" | "drops-and-doubles", "eve":
            send("invoices", invoice, invoice)
        case "reorders", "bob":
            held.append(invoice)
        case "wrong-queue", "eve":
            send("refunds", invoice)
        case _:
            send("invoices", invoice, *held)


def handle(message):
    customer = json.loads(message.body)["customer"]
    attempt = int(message.attributes["ApproximateReceiveCount"])
    if (customer, attempt) == ("bob", 1) or BUG == "starts-late-and-fails":
        print("cannot charge", customer, file=sys.stderr)
        message.change_visibility(VisibilityTimeout=120 * attempt)
        return
    record(json.loads(message.body)["number"])
    bill(customer, invoice_for(json.loads(message.body)))
    if (BUG, customer, attempt) == ("crashes-before-deleting", "eve", 1):
        signal.raise_signal(signal.SIGKILL)
    if BUG != "never-deletes":
        message.delete()
    if (BUG, customer) == ("dies", "eve"):
        print("out of memory", file=sys.stderr, flush=True)
        os._exit(3)


time.sleep({"never-starts": 3600, "starts-late-and-fails": 3}.get(BUG, 0))
orders = sqs.get_queue_by_name(QueueName="orders.fifo")
while True:
    for received in orders.receive_messages(WaitTimeSeconds=20, AttributeNames=["All"]):
        handle(received)
