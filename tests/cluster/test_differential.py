"""Runs the same random operations on one broker, and on a cluster in which every link crosses shards.

Every answer must be equal, and so must all messages and counts once the outboxes have settled. Both clocks stand
still, so a slow machine changes no result. SEEDS=n runs more seeds, and SEED=n replays one.

A comment that begins with "Differs:" allows for an exception under "Links between shards" in
man/shards.md.
"""

import base64
import copy
import hmac
import http.client
import json
import os
import random
import re
import time
from collections import Counter
from urllib.parse import urlencode

import pytest

from broker import STEADY_TIMERS, Broker
from waiting import TIMEOUT, attempts

SIDES = ("near", "far")
QUEUES = [f"{side}-{number}" for side in SIDES for number in range(3)]
SUBSCRIPTIONS = [f"{side}-topic.{name}" for side in SIDES for name in "ab"]
SEEDS, SAMPLED_SEEDS, OPERATIONS = 6, 2, 60
HOUR, DAY, FOREVER = 3600, 86400, 2147483647
UNLIMITED = 1_000_000
RETRY_PAUSE = 15  # seconds within which one broker tries a full or missing target again


def comparable(value):
    """Leaves out ids, handles, positions, times (a generation is made of one) and client addresses."""
    if isinstance(value, list):
        return [comparable(item) for item in value]
    if isinstance(value, str):
        return re.sub(r"\d{16,}", "ID", value)
    if not isinstance(value, dict):
        return value
    own = ("Id", "Time", "TimeMs", "Since", "Handle", "Salt", "equence", "address", "generation")
    kept = {key: comparable(item) for key, item in value.items() if not key.endswith(own)}
    kept.get("deadLetterSource", []).sort(key=str)  # by id so far
    return kept


def differences(one, other, path=""):
    if isinstance(one, dict) and isinstance(other, dict):
        return [line for key in {**one, **other} for line in differences(one.get(key), other.get(key), f"{path} {key}")]
    return [] if one == other else [f"{path}\n    broker:  {one}\n    cluster: {other}"]


def subscription(name):
    return dict(zip(("topicName", "subscriptionName"), name.split(".")))


class NoChoice(Exception):
    """The state has nothing that an operation could work on."""


class Api:
    def __init__(self, host, secret_id, secret_key):
        self.host, self.secret_id, self.secret_key = host, secret_id, secret_key
        self.connection = http.client.HTTPConnection(host, timeout=TIMEOUT)
        self.ids = {}  # by body

    def __call__(self, action, **given):
        form = {"Action": action, "Nonce": time.time_ns(), "SecretId": self.secret_id, "Timestamp": int(time.time())}
        for key, value in {**given, "anyRange": "true"}.items():
            value = value(self) if callable(value) else value
            is_list = isinstance(value, list)
            form.update({f"{key}.{at}": item for at, item in enumerate(value)} if is_list else {key: value})
        text = f"POST{self.host}/?" + "&".join(f"{key}={form[key]}" for key in sorted(form))
        form["Signature"] = base64.b64encode(hmac.digest(self.secret_key.encode(), text.encode(), "sha1"))
        self.connection.request("POST", "/", urlencode(form).encode())
        answer = json.load(self.connection.getresponse())
        self.ids.update(zip(given.get("msgBody", []), (sent["msgId"] for sent in answer.get("msgList", []))))
        return answer

    def good(self, action, **given):
        answer = self(action, **given)
        assert answer["code"] == 0, f"{action} {given}: {answer}"
        return answer

    def peek(self, name):
        messages, start = [], 0
        while start is not None:
            page = self.good("PeekMessage", queueName=name, numOfMsg=100, phase="undeleted", startSequence=start)
            messages += page["msgInfoList"]
            start = page.get("nextSequence")
        for message in messages:
            assert self.ids.setdefault(message["msgBody"], message["msgId"]) == message["msgId"], f"new id: {message}"
            message["msgBody"] = message["msgBody"].rstrip()
        return messages

    def state(self):
        """Returns all that clients can see of each queue, subscription and schedule, by name."""
        state = {}
        for listed in self.good("ListQueue", withCounts="true")["queueList"]:
            name = listed["queueName"]
            del listed["storedBytes"]  # It leaves out outboxes, and falls only with a sweep.
            del listed["consumerNum"]  # Only a leader knows its consumers, so a split or an election resets it.
            state[name] = {**self.good("GetQueueAttributes", queueName=name), "listed": listed}
        for listed in self.good("ListSubscriptionByTopic", allTopics="true")["subscriptionList"]:
            name = listed["subscriptionName"]
            state[name] = {**self.good("GetSubscriptionAttributes", **subscription(name)), "listed": listed}
        for name, its in state.items():
            its["messages"] = self.peek(name)
        for listed in self.good("ListSchedule")["scheduleList"]:
            state[listed["scheduleName"]] = {**listed, "messages": []}
        return comparable(state)


class Run:
    """One seed. Operations choose their arguments by the state of the single broker."""

    def __init__(self, seed, broker, cluster, seen):
        self.random, self.seed = random.Random(seed), seed
        self.broker, self.cluster = broker, cluster
        self.seen = seen  # counts the situations that all runs together must reach
        self.state, self.history, self.sent = {}, [], 0
        self.reordered, self.recounted = set(), set()

    def both(self, action, **given):
        """Returns the answers by Api. A parameter that differs between them is a function of the Api."""
        shown = {key: value(self.broker) if callable(value) else value for key, value in given.items()}
        self.history.append(" ".join(f"{action} {shown}".split()))
        answers = {api: api(action, **given) for api in (self.broker, self.cluster)}
        self.history[-1] += f" -> {answers[self.broker]['message'] or 'ok'}"
        alone, sharded = map(comparable, answers.values())
        # A listed difference: the source's shard does not know whether the target has room.
        if sharded.get("outcome") == "deadLetterInTransit":
            assert alone.get("outcome") in ("deadLettered", "waitingForRoom"), alone
            sharded["outcome"] = alone["outcome"]
        found = differences(alone, sharded)
        assert not found, "the answers differ:\n" + "\n".join(found)
        self.seen[action] += answers[self.broker]["code"] == 0
        self.seen["a move stops at a full queue"] += "fullQueueName" in answers[self.broker]
        return answers

    def move_clocks(self, seconds):
        for api in (self.broker, self.cluster):
            api.good("MoveClock", milliseconds=seconds * 1000, standStill=1)

    def wait_for(self, objections):
        found = []
        for _ in attempts(lambda: "these differences to end:\n" + "\n".join(found), pause_max=0.1):
            if not (found := objections()):
                return

    def settle(self):
        self.move_clocks(RETRY_PAUSE)
        self.wait_for(self.unsettled)

    def unsettled(self):
        """Returns what is still on its way, or differs."""
        self.state = self.broker.state()
        if due := [name for name in self.state if self.waits_for(name) and not self.obstacle(self.waits_for(name))]:
            return [f"the broker does not move the messages of {due}"]
        outboxes = self.cluster.good("ListOutboxes")["outboxList"]
        found = [f"outbox {its}" for its in outboxes if its["failure"] != self.obstacle(its["target"])]
        found += differences(self.excused(self.state), self.excused(self.cluster.state()))
        if not found:
            self.seen.update(f"{its['kind']} waits: {its['failure']}" for its in outboxes)
        return found

    def excused(self, state):
        state = copy.deepcopy(state)
        for name, its in state.items():
            # Differs: a dead letter that waits in an outbox comes last, and has its origin already.
            if name in self.reordered or self.has_waiting_dead_letters(name):
                its["messages"] = sorted(message["msgBody"] for message in its["messages"])
            if name in self.recounted:
                its["sentMsgNum"] = its["listed"]["sentMsgNum"] = None
        return state

    # What the state says.

    def messages(self, name):
        return self.state.get(name, {}).get("messages", [])

    def dead_letter_queue(self, name):
        return self.state.get(name, {}).get("listed", {}).get("deadLetterQueueName")

    def has_waiting_dead_letters(self, name):
        return bool(self.dead_letter_queue(name)) and any(its["dequeueCount"] for its in self.messages(name))

    def waits_for(self, name):
        """Returns the queue for which messages of `name` wait, if any do."""
        if self.has_waiting_dead_letters(name):
            return self.dead_letter_queue(name)
        return self.messages(name) and self.state[name].get("endpoint")

    def room(self, queue):
        return self.state[queue]["maxMsgHeapNum"] - len(self.messages(queue)) if queue in self.state else 0

    def obstacle(self, queue):
        if queue not in self.state:
            return "the queue does not exist"
        return "the queue is full" if self.room(queue) <= 0 else None

    def targets_of(self, name):
        its = self.state[name]
        return {its.get("endpoint"), its.get("snsRedriveQueueName"), self.dead_letter_queue(name)}

    # Choices.

    def pick(self, names, wanted=lambda name: True):
        names = [name for name in names if wanted(name)]
        if not names:
            raise NoChoice
        return self.random.choice(names)

    def existing(self, names, wanted=lambda name: True):
        """Prefers the ends of links at which messages wait."""
        ends = [end for name in sorted(self.state) if self.waits_for(name) for end in (name, self.waits_for(name))]
        names = names + 2 * [end for end in ends if end in names]
        return self.pick(names, lambda name: name in self.state and wanted(name))

    def across(self, source, wanted=lambda name: True):
        return self.pick(QUEUES, lambda name: name[0] != source[0] and wanted(name))

    def new_target(self, source, but=None):
        # Differs: links that lead to the same queue take their turns in any order.
        taken = {but}.union(*(self.targets_of(name) for name in self.state if name != source))
        return self.across(source, lambda name: name not in taken)

    def is_plain(self, name):
        # Differs: dead letters in an outbox cannot be received, and do not count towards the source's limit.
        return not self.has_waiting_dead_letters(name)

    def may_refuse(self, queue):
        # Differs: what happens if the redrive queue of an SNS subscription is full or missing.
        return all(its.get("snsRedriveQueueName") != queue for its in self.state.values())

    def new_messages(self):
        first, self.sent = self.sent, self.sent + self.random.randint(1, 5)
        sizes = [0] * 7 + [2000]
        return {"msgBody": [f"{self.seed}-{at}".ljust(self.pick(sizes)) for at in range(first, self.sent)],
                **self.pick([{}, {"msgGroup": "g"}, {"msgAttributeName": ["a"], "msgAttributeValue": ["b"]}])}

    def some_messages(self, name):
        bodies = [its["msgBody"] for its in self.messages(name)]
        chosen = self.random.sample(bodies, min(len(bodies), 3))
        found = {api: [its for its in api.peek(name) if its["msgBody"] in chosen]
                 for api in (self.broker, self.cluster)}
        return {key: lambda api, key=key: [its[key] for its in found[api]] for key in ("msgId", "sequence")}

    def receive(self, name, count):
        """Returns a parameter for the handle of each message."""
        answers = self.both("BatchReceiveMessage", queueName=name, numOfMsg=count, pollingWaitSeconds=0,
                            visibilityTimeout=HOUR)
        return [lambda api, at=at: answers[api]["msgInfoList"][at]["receiptHandle"]
                for at in range(len(answers[self.broker].get("msgInfoList", [])))]

    # Operations.

    def create_queue(self, name=None):
        self.both("CreateQueue", queueName=name or self.pick(QUEUES, lambda name: name not in self.state),
                  msgRetentionSeconds=FOREVER, maxMsgHeapNum=self.pick([2, 4, UNLIMITED]))

    def before_deletion(self, name):
        # Differs: messages that wait for room outlive their source.
        if self.waits_for(name) and self.waits_for(name) in self.state:
            self.both("ClearQueue", queueName=name)
        return name

    def delete_queue(self, name=None):
        self.both("DeleteQueue", queueName=self.before_deletion(name or self.existing(QUEUES, self.may_refuse)))

    def change_queue(self, name=None):
        name = name or self.existing(QUEUES, lambda name: self.is_plain(name) and self.may_refuse(name))
        changes = [{"maxMsgHeapNum": count, "maxMsgSize": 65536} for count in (1, 3, 6, UNLIMITED)]
        # Differs: a full queue checks only the size of the first message in an outbox.
        changes += [{"maxMsgHeapNum": UNLIMITED, "maxMsgSize": 1024}] * 2
        changes += [{"delaySeconds": delay} for delay in (0, 2 * DAY)]
        self.both("SetQueueAttributes", queueName=name, **self.pick(changes))

    def subscribe(self):
        name = self.pick(SUBSCRIPTIONS, lambda name: name not in self.state)
        settings = {"protocol": "pull", "snsRules": self.pick(["false", "true"])}
        if self.random.random() < 0.7:
            settings.update(protocol="queue", endpoint=self.new_target(name))
            redrive_queue = self.new_target(name)
            if settings["snsRules"] == "true" and redrive_queue != settings["endpoint"] and redrive_queue in self.state:
                self.both("SetQueueAttributes", queueName=redrive_queue, maxMsgHeapNum=UNLIMITED)  # see may_refuse
                settings["snsRedriveQueueName"] = redrive_queue
        self.both("Subscribe", **subscription(name), **settings)

    def unsubscribe(self):
        self.both("Unsubscribe", **subscription(self.before_deletion(self.existing(SUBSCRIPTIONS))))

    def redirect(self):
        name = self.existing(SUBSCRIPTIONS, lambda name: not self.dead_letter_queue(name))
        to = {"protocol": "queue", "endpoint": self.new_target(name, but=self.state[name].get("snsRedriveQueueName"))}
        self.both("SetSubscriptionAttributes", **subscription(name), **self.pick([to, to, to, {"protocol": "pull"}]))

    def link_dead_letters(self):
        name = self.existing(QUEUES + SUBSCRIPTIONS, lambda name: not self.state[name].get("endpoint"))
        link = {"deadLetterQueueName": self.new_target(name), "maxReceiveCount": 1}
        if name in QUEUES:
            self.both("SetQueueAttributes", queueName=name, **link)
        else:
            self.both("SetSubscriptionAttributes", **subscription(name), **link)

    def unlink_dead_letters(self):
        name = self.existing(QUEUES + SUBSCRIPTIONS, self.dead_letter_queue)
        if name in QUEUES:
            self.both("UnbindDeadLetter", queueName=name)
        else:
            self.both("SetSubscriptionAttributes", **subscription(name), deadLetterQueueNameCleared="true")
        if self.has_waiting_dead_letters(name):
            # Differs: what returns from an outbox is appended to its source, and counts as sent again.
            self.recounted.add(name)
            self.reordered.add(name)
            self.settle()
            self.both("ClearQueue", queueName=name)
            self.reordered.remove(name)

    def send(self):
        self.both("BatchSendMessage", queueName=self.existing(QUEUES), **self.new_messages())

    def publish(self):
        topic = subscription(self.existing(SUBSCRIPTIONS))["topicName"]
        self.both("BatchPublishMessage", topicName=topic, **self.new_messages())

    def consume(self):
        name = self.existing(QUEUES + SUBSCRIPTIONS, lambda name: self.messages(name) and not self.waits_for(name))
        if handles := self.receive(name, self.random.randint(1, 4)):
            self.both("BatchDeleteMessage", queueName=name, receiptHandle=lambda api: [one(api) for one in handles])

    def fail(self):
        name = self.existing(QUEUES + SUBSCRIPTIONS, lambda name: self.dead_letter_queue(name) and self.is_plain(name))
        count = self.random.randint(1, 4)
        if name in QUEUES:
            if count > self.room(self.dead_letter_queue(name)):  # see is_plain
                self.both("SetQueueAttributes", queueName=name, maxMsgHeapNum=UNLIMITED)
                self.settle()
            self.both("BatchSendMessage", queueName=name, **self.new_messages())
        handles = self.receive(name, count)
        if self.random.random() < 0.3:
            return self.both("MoveClock", milliseconds=HOUR * 1000)
        for handle in handles:
            self.both("ChangeMessageVisibility", queueName=name, receiptHandle=handle, visibilityTimeout=0, reason="no")

    def purge(self):
        self.both("ClearQueue", queueName=self.existing(QUEUES + SUBSCRIPTIONS, self.messages))

    def delete_messages(self):
        name = self.existing(QUEUES + SUBSCRIPTIONS, self.messages)
        self.both("DeleteMessagesById", queueName=name, **self.some_messages(name))

    def drain(self):
        name = self.existing(QUEUES + SUBSCRIPTIONS, lambda name: self.messages(name) and self.is_plain(name))
        self.both("MoveMessages", queueName=name, targetQueueName=self.across(name), numOfMsg=self.pick([2, 100]))

    def redrive(self):
        name = self.existing(QUEUES, lambda name: self.is_plain(name) and
                             any("originalQueueName" in its for its in self.messages(name)))
        for source in (self.state.get(its.get("originalQueueName"), {}) for its in self.messages(name)):
            if source.get("snsRules") and source["endpoint"] not in ("", *self.state):
                raise NoChoice  # Differs: a dead letter that returns to an SNS subscription whose queue is missing.
        if self.random.random() < 0.5:
            self.both("MoveMessages", queueName=name, numOfMsg=self.pick([2, 100]))
        else:
            self.both("RedriveMessagesById", queueName=name, **self.some_messages(name))

    def expire(self):
        """Ends all delays, and the retention of what waits for a subscription."""
        for name in filter(self.dead_letter_queue, SUBSCRIPTIONS):
            if len(self.messages(name)) > self.room(self.dead_letter_queue(name)):
                raise NoChoice  # The state would not show that they are dead letters.
        self.both("MoveClock", milliseconds=3 * DAY * 1000)
        self.wait_for(lambda: [name for name in SUBSCRIPTIONS if name in self.state and self.broker.peek(name)])

    def run_schedule(self):
        def await_schedule(*keys):
            self.wait_for(lambda: [f"schedule {its}" for api in (self.broker, self.cluster)
                                   for its in api.good("ListSchedule")["scheduleList"] if not any(map(its.get, keys))])

        target = self.across("near", lambda name: self.is_plain(name) and self.may_refuse(name))
        self.both("CreateSchedule", scheduleName="hourly", queueName=target, intervalSeconds=HOUR,
                  msgBody=self.new_messages()["msgBody"][0])
        await_schedule("nextTime")
        self.pick([self.delete_queue, self.change_queue, self.change_queue])(target)
        self.settle()
        # Differs: the first run that finds its queue full or missing waits in the outbox.
        if not self.obstacle(target):
            self.both("MoveClock", milliseconds=HOUR * 1000)
            await_schedule("sentMsgNum", "missedMsgNum")
            self.settle()
        self.both("DeleteSchedule", scheduleName="hourly")

    WEIGHTS = {create_queue: 4, delete_queue: 3, change_queue: 5, subscribe: 6, unsubscribe: 1, redirect: 4,
               link_dead_letters: 4, unlink_dead_letters: 1, send: 3, publish: 9, consume: 4, fail: 7, purge: 2,
               delete_messages: 3, drain: 5, redrive: 6, expire: 1, run_schedule: 1}

    def run(self):
        for side in SIDES:
            self.both("CreateTopic", topicName=f"{side}-topic")
        self.name_deleted_dead_letter_queue()
        for name in QUEUES:
            self.create_queue(name)
        self.settle()
        done = 0
        while done < OPERATIONS:
            try:
                self.random.choices(list(self.WEIGHTS), self.WEIGHTS.values())[0](self)
            except NoChoice:
                continue
            self.settle()
            done += 1
        self.delete_all()

    def name_deleted_dead_letter_queue(self):
        """Only the rules of SNS allow that, and random operations rarely get there."""
        link = {**subscription("near-topic.a"), "deadLetterQueueName": "far-0", "maxReceiveCount": 1}
        self.both("CreateQueue", queueName="far-0")
        self.both("Subscribe", **link, protocol="pull")
        for rules in ("false", "true", "true", "false"):
            self.both("SetSubscriptionAttributes", **link, snsRules=rules)
            self.both("DeleteQueue", queueName="far-0")
        self.both("Unsubscribe", **subscription("near-topic.a"))

    def delete_all(self):
        for name in SUBSCRIPTIONS:
            self.both("Unsubscribe", **subscription(self.before_deletion(name)))
        for action in ("UnbindDeadLetter", "DeleteQueue"):
            for name in QUEUES:
                self.both(action, queueName=name)
        for side in SIDES:
            self.both("DeleteTopic", topicName=f"{side}-topic")
        self.settle()


@pytest.mark.parametrize("cluster", [6], indirect=True, ids=["six nodes"])
@pytest.mark.parametrize("count", [SAMPLED_SEEDS, pytest.param(SEEDS, marks=pytest.mark.long("differential"))],
                         ids=["sample", "whole"])
def test_random_operations_give_the_same_results_on_one_broker_and_across_shards(cmq, cluster, count):
    alone = Broker(cmq, variables=STEADY_TIMERS).ready()
    cluster.split(1, "--topic", "far-topic", *(f"--queue={name}" for name in QUEUES if name.startswith("far")))
    apis = [Api(node.address(), *node.key) for node in (alone, cluster.nodes[0])]
    is_replay = "SEED" in os.environ
    seeds = [int(os.environ["SEED"])] if is_replay else range(int(os.environ.get("SEEDS", count)))
    seen = Counter()
    for seed in seeds:
        run = Run(seed, *apis, seen)
        try:
            run.run()
        except AssertionError as error:
            print(*run.history, sep="\n")
            pytest.fail(f"SEED={seed}: {error}")
    wanted = ["a move stops at a full queue", "queue waits: the queue is full", "subscription waits: the queue is full",
              "subscription waits: the queue does not exist", "RedriveMessagesById", "CreateSchedule", *seen]
    missing = [situation for situation in wanted if not seen[situation]]
    assert not missing or len(seeds) < SEEDS, f"never happened: {missing}"
