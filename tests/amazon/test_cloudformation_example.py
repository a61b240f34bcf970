"""man/examples/cloudformation.py creates the queues, topics and subscriptions of a template."""

import json
import os
import re
import shlex
import sys
from collections.abc import Iterator
from typing import Any

import boto3
import pytest

from broker import Broker
from process import ROOT, Command

SCRIPT = ROOT / "man/examples/cloudformation.py"
SQS, SNS = "arn:aws:sqs:us-east-1:000000000000:", "arn:aws:sns:us-east-1:000000000000:"
SAM = """
AWSTemplateFormatVersion: 2010-09-09
Transform: AWS::Serverless-2016-10-31
Parameters:
  Stage: {Type: String, Default: dev}
  Timeout: {Type: Number, Default: 45}
  Kinds: {Type: CommaDelimitedList, Default: "paid, sent"}
  Unused: {Type: String}
Conditions:
  Live: !Equals [!Ref Stage, live]
  Trial: !And [!Not [!Condition Live], !Or [!Condition Live, !Equals [!Ref Timeout, 45]]]
Resources:
  Work:
    Type: AWS::SQS::Queue
    Properties:
      QueueName: !Sub ${AWS::StackName}-${Stage}
      FifoQueue: false
      VisibilityTimeout: !Ref Timeout
      DelaySeconds: !If [Live, 9, !Ref AWS::NoValue]
      KmsMasterKeyId: !ImportValue key
      RedrivePolicy: {deadLetterTargetArn: !GetAtt Failed.Arn, maxReceiveCount: 3}
  Failed:
    Type: AWS::SQS::Queue
    Condition: Trial
    Properties: {QueueName: !Sub ["${Base}-${Events.TopicName}", {Base: !Join [_, [dead, !Ref Stage]]}]}
  Audit: {Type: AWS::SQS::Queue, Condition: Live}
  Events:
    Type: AWS::SNS::Topic
    Properties:
      Subscription:
        - {Protocol: email, Endpoint: ann@example.com}
        - !If [Live, {Protocol: sqs, Endpoint: !GetAtt Audit.Arn}, !Ref AWS::NoValue]
        - {Protocol: https, Endpoint: "https://pager.invalid/hook"}
  Ordered: {Type: AWS::SNS::Topic, Properties: {FifoTopic: true, ContentBasedDeduplication: true}}
  Paid:
    Type: AWS::SNS::Subscription
    Properties:
      {TopicArn: !Ref Events, Protocol: sqs, Endpoint: !GetAtt [Work, Arn], RawMessageDelivery: true,
       FilterPolicy: {kind: !Ref Kinds, price: [{numeric: [">", 5]}]}}
  Ship:
    Type: AWS::Serverless::Function
    Properties:
      Events:
        Direct: {Type: SNS, Properties: {Topic: !Ref Events}}
        Queued: {Type: SNS, Properties: {Topic: !Ref Ordered, SqsSubscription: true}}
"""
QUEUE = {"Type": "AWS::SQS::Queue"}


class Account:
    def __init__(self, broker: Broker) -> None:
        self.cmq, self.endpoint = broker.cmq, broker.url()
        self.sqs, self.sns = (boto3.client(name, endpoint_url=self.endpoint, region_name="us-east-1",
                                           aws_access_key_id="test", aws_secret_access_key="test")
                              for name in ("sqs", "sns"))

    def deploy(self, template: str, *words: str, status: int = 0) -> str:
        (self.cmq.home / "template").write_text(template)
        variables = {"AWS_ENDPOINT_URL_SQS": self.endpoint, "AWS_ACCESS_KEY_ID": "test", "AWS_SECRET_ACCESS_KEY": "x"}
        done = self.cmq.execute(sys.executable, SCRIPT, "template", *words, variables=variables, statuses=[status])
        assert "Traceback" not in done.stderr
        return done.stdout + done.stderr

    def queues(self) -> dict[str, Any]:
        urls = {url.rpartition("/")[2]: url for url in self.sqs.list_queues().get("QueueUrls", [])}
        return {name: self.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["All"])["Attributes"]
                for name, url in urls.items()}


@pytest.fixture
def account(file_broker: Broker) -> Iterator[Account]:
    yield Account(file_broker)
    file_broker.cmq("reset")


def test_a_sam_template_in_yaml(account: Account) -> None:
    for _ in range(2):  # A second run changes nothing.
        said = account.deploy(SAM, "Stage=test", "AWS::StackName=shop")
    skipped = [line for line in said.splitlines() if line.startswith("skipped")]
    assert len(skipped) == 4
    assert all(name in "".join(skipped) for name in ("Audit:", "pager.invalid", "Ship:", "ShipDirect:"))
    queues = account.queues()
    assert queues.keys() == {"shop-test", "dead_test-Events", "ShipQueuedQueue.fifo", "email-ann-example-com"}
    work = queues["shop-test"]
    assert (work["VisibilityTimeout"], work["DelaySeconds"]) == ("45", "0")
    assert json.loads(work["RedrivePolicy"]) == {"deadLetterTargetArn": SQS + "dead_test-Events", "maxReceiveCount": 3}
    subscriptions = {(each["TopicArn"], each["Endpoint"]): each["SubscriptionArn"]
                     for each in account.sns.list_subscriptions()["Subscriptions"]}
    paid = (SNS + "Events", SQS + "shop-test")
    assert subscriptions.keys() == {paid, (SNS + "Events", "ann@example.com"),
                                    (SNS + "Ordered.fifo", SQS + "ShipQueuedQueue.fifo")}
    attributes = account.sns.get_subscription_attributes(SubscriptionArn=subscriptions[paid])["Attributes"]
    assert attributes["RawMessageDelivery"] == "true"
    assert json.loads(attributes["FilterPolicy"]) == {"kind": ["paid", "sent"], "price": [{"numeric": [">", 5]}]}


@pytest.mark.parametrize("name, named", [({"Fn::ImportValue": "other"}, "ImportValue"),
                                         ({"Ref": "Missing"}, "Missing"),
                                         ({"Fn::Sub": "${Stored}"}, "Stored=VALUE"),
                                         ({"Fn::GetAtt": ["Bucket", "Arn"]}, "Bucket"),
                                         ({"Fn::GetAtt": ["Second", "QueueName"]}, "recursion"),
                                         ("{{resolve:ssm:name}}", "resolve:ssm")])
def test_nothing_is_created_if_a_value_cannot_be_resolved(account: Account, name: Any, named: str) -> None:
    template = {"Parameters": {"Stored": {"Type": "AWS::SSM::Parameter::Value<String>", "Default": "path"}},
                "Resources": {"First": QUEUE, "Bucket": {"Type": "AWS::S3::Bucket"},
                              "Second": QUEUE | {"Properties": {"QueueName": name}}}}
    assert named in account.deploy(json.dumps(template), status=1)
    assert not account.queues()


def test_a_misspelt_parameter_and_another_kind_of_file_fail(account: Account) -> None:
    assert "Stag" in account.deploy(SAM, "Stag=test", "AWS::StackName=shop", status=1)
    assert "serverless package" in account.deploy("service: shop\nresources: {Resources: {}}", status=1)


def test_a_template_in_json_as_an_init_script(cmq: Command) -> None:
    """CDK and the Serverless Framework write long forms, and join ARNs from pseudo parameters."""
    parts = ["arn", {"Ref": "AWS::Partition"}, "sns", {"Ref": "AWS::Region"}, {"Ref": "AWS::AccountId"}, "News"]
    subscription = {"Protocol": "sqs", "TopicArn": {"Fn::Join": [":", parts]}, "RawMessageDelivery": "true",
                    "Endpoint": {"Fn::GetAtt": ["Inbox4A7E", "Arn"]}}
    resources = {"Link": {"Type": "AWS::SNS::Subscription", "Properties": subscription},
                 "Inbox4A7E": QUEUE, "News": {"Type": "AWS::SNS::Topic"}}
    (cmq.home / "stack.json").write_text(json.dumps({"Resources": resources}, indent="\t"))
    cmq("with", "--account-id", "123456789012", "--init", shlex.join([sys.executable, str(SCRIPT), "stack.json"]), "--",
        "sh", "-c", "cmq publish News hello && cmq expect Inbox4A7E --match '== hello'",
        variables={"PATH": f"{cmq.binary.parent}:{os.environ['PATH']}"})


def test_values_stay_as_they_are_written(account: Account) -> None:
    account.deploy("""
        Parameters: {Account: {Type: String, Default: 0123}, Version: {Type: String, Default: 1.10}}
        Resources:
          Work: {Type: AWS::SQS::Queue, Properties: {QueueName: !Sub "q-${Account}"}}
          Events: {Type: AWS::SNS::Topic}
          Link:
            Type: AWS::SNS::Subscription
            Properties:
              {TopicArn: !Ref Events, Protocol: sqs, Endpoint: !GetAtt Work.Arn, FilterPolicyScope: MessageBody,
               FilterPolicy: {version: [null, !Ref Version, !Ref AWS::NoValue]}}
        """)
    assert account.queues().keys() == {"q-0123"}
    [link] = account.sns.list_subscriptions()["Subscriptions"]
    stored = account.sns.get_subscription_attributes(SubscriptionArn=link["SubscriptionArn"])["Attributes"]
    assert json.loads(stored["FilterPolicy"]) == {"version": [None, "1.10"]}


def skipped_in(said: str) -> set[str]:
    return set(re.findall(r"^skipped (?:.*? )??(\w+):", said, re.MULTILINE))


def test_a_mapping_and_a_topic_of_another_stack(account: Account) -> None:
    said = account.deploy("""
        Mappings:
          Stages: {test: {Timeout: 45}}
        Resources:
          Work:
            Type: AWS::SQS::Queue
            Properties: {VisibilityTimeout: !FindInMap [Stages, test, Timeout]}
          Feed:
            Type: AWS::SNS::Subscription
            Properties: {Protocol: sqs, Endpoint: !GetAtt Work.Arn, TopicArn: !ImportValue shared-events}
        """)
    assert skipped_in(said) == {"Feed"}
    assert account.queues()["Work"]["VisibilityTimeout"] == "45"


def test_mappings_keep_their_spelling_and_an_equals_sign_is_text(account: Account) -> None:
    template = """
        Parameters: {Stage: {Type: String}}
        Mappings:
          Accounts: {000000000000: {Stage: test, Code: 0123}}
          Stages: {test: {Price: 5, Kinds: [paid, 1.10], true: 7}}
        Resources:
          Work:
            Type: AWS::SQS::Queue
            Properties:
              QueueName: !Join [-, [q, !FindInMap [Accounts, !Ref AWS::AccountId, Code]]]
              DelaySeconds: !FindInMap [Stages, !FindInMap [Accounts, !Ref AWS::AccountId, Stage], "true"]
              VisibilityTimeout: !FindInMap [Stages, live, Timeout, DefaultValue: 50]
          Events: {Type: AWS::SNS::Topic}
          Link:
            Type: AWS::SNS::Subscription
            Properties:
              TopicArn: !Ref Events
              Protocol: sqs
              Endpoint: !GetAtt Work.Arn
              FilterPolicy:
                kind: !FindInMap [Stages, !Ref Stage, Kinds]
                sign: [<<]
                price:
                  - numeric:
                      - =
                      - !FindInMap [Stages, test, Price]
        """
    assert "Stages.live.Kinds" in account.deploy(template, "Stage=live", status=1)
    assert not account.queues()
    account.deploy(template, "Stage=test")
    work = account.queues()["q-0123"]
    assert (work["DelaySeconds"], work["VisibilityTimeout"]) == ("7", "50")
    [link] = account.sns.list_subscriptions()["Subscriptions"]
    stored = account.sns.get_subscription_attributes(SubscriptionArn=link["SubscriptionArn"])["Attributes"]
    assert json.loads(stored["FilterPolicy"]) == {"kind": ["paid", "1.10"], "sign": ["<<"],
                                                  "price": [{"numeric": ["=", 5]}]}


def test_long_logical_ids_get_distinct_names_that_stay(account: Account) -> None:
    fifo = QUEUE | {"Properties": {"FifoQueue": True}}
    link = {"Protocol": "sqs", "Endpoint": {"Fn::GetAtt": ["C" * 76, "Arn"]}}
    topic = {"Type": "AWS::SNS::Topic", "Properties": {"FifoTopic": True, "Subscription": [link]}}
    resources = {"A" * 80: QUEUE, "A" * 81: QUEUE, "A" * 82: QUEUE, "B" * 75: fifo, "C" * 76: fifo, "T" * 255: topic}
    for _ in range(2):
        account.deploy(json.dumps({"Resources": resources}))
    names = account.queues().keys()
    assert [len(name) for name in names] == [80] * 5 and names > {"A" * 80, "B" * 75 + ".fifo"}
    [made] = account.sns.list_subscriptions()["Subscriptions"]
    assert made["Endpoint"].removeprefix(SQS) in names
    assert re.fullmatch(r"T{242}-[0-9a-f]{8}\.fifo", made["TopicArn"].removeprefix(SNS))


def test_every_way_to_name_a_topic_of_another_stack(account: Account) -> None:
    def template(topics: dict[str, Any]) -> str:
        link = {"Protocol": "sqs", "Endpoint": {"Fn::GetAtt": "Work.Arn"}}
        links = {name: {"Type": "AWS::SNS::Subscription", "Properties": link | {"TopicArn": topic}}
                 for name, topic in topics.items()}
        return json.dumps({"Parameters": {"Shared": {"Type": "String"}},
                           "Resources": links | {"Work": QUEUE, "Stack": {"Type": "AWS::CloudFormation::Stack"}}})

    assert "Misspelt" in account.deploy(template({"Link": {"Ref": "Misspelt"}}), status=1)
    absent = {"Literal": SNS + "absent", "Parameter": {"Ref": "Shared"}, "Stored": "{{resolve:ssm:topic}}",
              "Nested": {"Fn::GetAtt": "Stack.Outputs.Topic"}, "Import": {"Fn::ImportValue": {"Fn::Sub": "${Shared}"}}}
    present = account.sns.create_topic(Name="present")["TopicArn"]
    assert skipped_in(account.deploy(template(absent | {"Present": present}))) == {*absent, "Stack"}
    assert [each["TopicArn"] for each in account.sns.list_subscriptions()["Subscriptions"]] == [present]


def test_the_queues_that_sam_adds_for_failures_block_nothing(account: Account) -> None:
    said = account.deploy("""
        Globals: {Function: {EventInvokeConfig: {DestinationConfig: {OnFailure: {Type: SQS}}}}}
        Resources:
          Ship:
            Type: AWS::Serverless::Function
            Properties:
              EventInvokeConfig: {DestinationConfig: {OnSuccess: {Type: SNS}}}
              Events:
                Nightly: {Type: Schedule, Properties: {DeadLetterConfig: {Type: SQS}}}
                Given: {Type: Schedule, Properties: {DeadLetterConfig: {Arn: !GetAtt Work.Arn}}}
                Shared: {Type: SNS, Properties: {Topic: !ImportValue events, SqsSubscription: true}}
          Flow:
            Type: AWS::Serverless::StateMachine
            Properties:
              Events: {Rule: {Type: EventBridgeRule, Properties: {DeadLetterConfig: {Type: SQS, QueueLogicalId: Lost}}}}
          Work:
            Type: AWS::SQS::Queue
            Properties: {RedrivePolicy: {deadLetterTargetArn: !GetAtt Lost.Arn, maxReceiveCount: 3}}
          Link:
            Type: AWS::SNS::Subscription
            Properties: {TopicArn: !Ref Ship.DestinationTopic, Protocol: sqs, Endpoint: !GetAtt Work.Arn}
        """)
    assert skipped_in(said) == {"Ship", "ShipEventInvokeConfigOnFailureQueue", "ShipEventInvokeConfigOnSuccessTopic",
                                "ShipNightlyQueue", "ShipShared", "ShipSharedQueuePolicy", "Flow", "Lost", "Work",
                                "Link"}
    assert account.queues().keys() == {"Work", "ShipSharedQueue"}


POLICIES = """
Parameters: {Unset: {Type: String}}
Conditions: {Never: !Equals [a, b], Unknown: !Equals [!Ref Unset, b]}
Resources:
  Events:
    Type: AWS::SNS::Topic
    Connectors: {Out: {Properties: {Destination: [{Id: Embedded}], Permissions: [Write]}}}
    Properties: {Subscription: [%s]}
  Connector:
    Type: AWS::Serverless::Connector
    Properties: {Source: {Id: Events}, Destination: {Id: Connected}, Permissions: [Write]}
  Ship:
    Type: AWS::Serverless::Function
    Properties:
      Events:
        New: {Type: SNS, Properties: {Topic: !Ref Events, SqsSubscription: true}}
        Old:
          Type: SNS
          Properties: {Topic: !Ref Events, SqsSubscription: {QueueArn: !GetAtt Own.Arn, QueueUrl: !Ref Own}}
  Own: {Type: AWS::SQS::Queue}
  Several:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Listed, !ImportValue queue, !Ref Replaced, !GetAtt Bare.Arn, "http://localhost/000000000000/absent"]
      PolicyDocument: &allowing
        Version: 2012-10-17
        Statement:
          - {Effect: Allow, Principal: {AWS: !GetAtt ShipRole.Arn}, Action: sqs:ReceiveMessage, Resource: "*"}
          - Effect: Allow
            Principal: {Service: sns.amazonaws.com}
            Action: sqs:SendMessage
            Resource: "*"
            Condition: {ArnEquals: {aws:SourceArn: [!ImportValue topic, !Ref Events, !Ref Unset]}}
  One: {Type: AWS::SQS::QueueInlinePolicy, Properties: {Queue: !Ref Inline, PolicyDocument: *allowing}}
  Unused: {Type: AWS::SQS::QueuePolicy, Condition: Never, Properties: {Queues: [!Ref Bare], PolicyDocument: *allowing}}
  Doubt: {Type: AWS::SQS::QueuePolicy, Condition: Unknown, Properties: {Queues: [!Ref Bare], PolicyDocument: *allowing}}
  OtherTopic:
    Type: AWS::SQS::QueuePolicy
    Properties:
      Queues: [!Ref Replaced]
      PolicyDocument: {Statement: {Effect: Allow, Condition: {ArnEquals: {aws:SourceArn: !ImportValue topic}}}}
"""


def test_strict_aws_warns_only_of_queues_that_lack_a_policy(cmq: Command) -> None:
    queues = ["Listed", "Inline", "Embedded", "Connected", "Bare", "Replaced"]
    links = ", ".join(f"{{Protocol: sqs, Endpoint: !GetAtt {name}.Arn}}" for name in queues)
    declared = "".join(f"  {name}: {json.dumps(QUEUE)}\n" for name in queues)
    (cmq.home / "stack.yaml").write_text(POLICIES % links + declared)
    publish = ("import boto3, os; sns = boto3.client('sns', endpoint_url=os.environ['AWS_ENDPOINT_URL_SNS']);"
               f"sns.publish(TopicArn='{SNS}Events', Message='hello');"
               "print(open(os.environ['CMQ_WITH'] + '/1.log').read())")
    log = cmq("with", "--strict-aws", "--init", shlex.join([sys.executable, str(SCRIPT), "stack.yaml"]), "--",
              sys.executable, "-c", publish)
    assert set(re.findall(r'leniency=queue_policy detail="queue (\S+)', log)) == {"Bare", "Replaced"}
