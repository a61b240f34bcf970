#!/usr/bin/env python3
"""Creates the queues, topics and subscriptions of a CloudFormation template on a development broker.

    cmq with --init './cloudformation.py template.yaml Stage=test AWS::StackName=shop' -- pytest

Each NAME=VALUE sets a parameter. Requires Python 3.10 and boto3, and PyYAML for a template in YAML.
"""

import json
import os
import re
import sys
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import boto3
from botocore.exceptions import BotoCoreError, ClientError

Map = dict[str, Any]

QUEUE, TOPIC, SUBSCRIPTION = "AWS::SQS::Queue", "AWS::SNS::Topic", "AWS::SNS::Subscription"
# The properties that affect delivery. Tags, encryption and access policies are left out.
ATTRIBUTES = {
    QUEUE: ["FifoQueue", "ContentBasedDeduplication", "DeduplicationScope", "FifoThroughputLimit", "DelaySeconds",
            "MaximumMessageSize", "MessageRetentionPeriod", "ReceiveMessageWaitTimeSeconds", "VisibilityTimeout",
            "RedrivePolicy", "RedriveAllowPolicy"],
    TOPIC: ["FifoTopic", "ContentBasedDeduplication", "FifoThroughputScope"],
    SUBSCRIPTION: ["RawMessageDelivery", "FilterPolicy", "FilterPolicyScope", "RedrivePolicy", "DeliveryPolicy"],
}


class Unresolved(Exception):
    """The template needs a value that this script cannot compute."""


class Skipped(Unresolved):
    """A value belongs to a resource that this script does not create."""


def load(path: str) -> Any:
    """Reads JSON or YAML. A short form such as `!Sub x` becomes {"Fn::Sub": "x"}."""
    source = Path(path).read_text(encoding="utf-8-sig")
    if source.lstrip().startswith("{"):
        return json.loads(source)
    import yaml

    def long_form(loader: yaml.SafeLoader, tag: str, node: Any) -> Map:
        value = getattr(loader, f"construct_{node.id}")(node)  # a scalar, sequence or mapping
        return {tag if tag in ("Ref", "Condition") else f"Fn::{tag}": value}

    yaml.SafeLoader.add_multi_constructor("!", long_form)
    yaml.SafeLoader.add_constructor("tag:yaml.org,2002:timestamp", yaml.SafeLoader.construct_yaml_str)
    try:
        document, written = yaml.safe_load(source), yaml.load(source, yaml.BaseLoader)
    except yaml.YAMLError as error:
        raise ValueError(error) from error
    # Parameters are text: YAML would read 0123 as an octal number, and 1.10 as 1.1.
    match document:
        case {"Parameters": dict(parameters)}:
            for name, parameter in parameters.items():
                if type(parameter.get("Default")) in (int, float):
                    parameter["Default"] = written["Parameters"][name]["Default"]
    return document


def text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value)


def implied_by_sam(resources: Map) -> Map:
    """Returns the subscriptions and queues that SAM adds for the SNS events of functions, with SAM's logical ids."""
    implied = {}
    for function, resource in resources.items():
        if resource["Type"] != "AWS::Serverless::Function":
            continue
        for name, event in resource.get("Properties", {}).get("Events", {}).items():
            if event["Type"] != "SNS":
                continue
            source, condition = event["Properties"], {"Condition": resource.get("Condition")}
            target = {"Protocol": "lambda", "Endpoint": {"Ref": function}}
            if isinstance(queue := source.get("SqsSubscription"), dict):
                target = {"Protocol": "sqs", "Endpoint": queue["QueueArn"]}
            elif queue:
                topic = resources.get(source["Topic"].get("Ref"), {}) if isinstance(source["Topic"], dict) else {}
                properties = {"FifoQueue": (topic.get("Properties") or {}).get("FifoTopic")}
                implied[f"{function}{name}Queue"] = {"Type": QUEUE, "Properties": properties} | condition
                target = {"Protocol": "sqs", "Endpoint": {"Fn::GetAtt": f"{function}{name}Queue.Arn"}}
            properties = source | target | {"TopicArn": source["Topic"]}
            implied[function + name] = {"Type": SUBSCRIPTION, "Properties": properties} | condition
    return implied


class Template:
    """Computes the values of a template. None stands for AWS::NoValue, and for a missing property."""

    def __init__(self, document: Map, given: Map, region: str, account: str, endpoint: str) -> None:
        self.document, self.region, self.account, self.endpoint = document, region, account, endpoint
        self.resources = document["Resources"] | implied_by_sam(document["Resources"])
        self.parameters = document.get("Parameters") or {}
        if unknown := given.keys() - self.parameters.keys() - {"AWS::StackName"}:
            raise Unresolved(f"the template has no parameter {', '.join(sorted(unknown))}")
        # The default of a parameter from Systems Manager is only the name under which its value is stored.
        defaults = {name: text(parameter["Default"]) for name, parameter in self.parameters.items()
                    if "Default" in parameter and not parameter["Type"].startswith("AWS::SSM::Parameter::Value")}
        self.values = defaults | given | {"AWS::Region": region, "AWS::AccountId": account, "AWS::Partition": "aws",
                                          "AWS::URLSuffix": "amazonaws.com", "AWS::NoValue": None}

    def resolve(self, value: Any) -> Any:
        match value := self.branch(value):
            case {"Ref": str(name)}:
                return self.reference(name)
            case {"Fn::GetAtt": str(path)}:
                return self.reference(*path.split(".", 1))
            case {"Fn::GetAtt": [name, attribute]}:
                return self.reference(name, self.resolve(attribute))
            case {"Fn::Sub": str(pattern)}:
                return self.substitute(pattern, {})
            case {"Fn::Sub": [pattern, variables]}:
                return self.substitute(pattern, variables)
            case {"Fn::Join": [separator, parts]}:
                return separator.join(map(text, self.resolve(parts)))
            case dict() if any(str(key).startswith("Fn::") for key in value):
                raise Unresolved(f"cannot resolve {text(value)}")
            case dict():
                return {key: found for key, item in value.items() if (found := self.resolve(item)) is not None}
            case list():
                return [self.resolve(item) for item in value if item is None or self.branch(item) is not None]
            case str() if "{{resolve:" in value:
                raise Unresolved(f"cannot resolve {value}")
        return value

    def branch(self, value: Any) -> Any:
        """Returns the branch that Fn::If selects, still unresolved, or any other value as it is."""
        match value:
            case {"Fn::If": [condition, if_true, if_false]}:
                return self.branch(if_true if self.holds(condition) else if_false)
            case {"Ref": "AWS::NoValue"}:
                return None
        return value

    def holds(self, condition: Any) -> bool:
        match condition:
            case None:
                return True
            case str(name) | {"Condition": name}:
                return self.holds(self.document["Conditions"][name])
            case {"Fn::Equals": [left, right]}:
                return text(self.resolve(left)) == text(self.resolve(right))
            case {"Fn::Not": [operand]}:
                return not self.holds(operand)
            case {"Fn::And": operands}:
                return all(map(self.holds, operands))
            case {"Fn::Or": operands}:
                return any(map(self.holds, operands))
        raise Unresolved(f"cannot resolve the condition {text(condition)}")

    def substitute(self, pattern: str, variables: Map) -> str:
        def replacement(found: re.Match[str]) -> str:
            name = found[1].strip()
            if name.startswith("!"):
                return "${" + name[1:] + "}"
            return text(self.resolve(variables[name]) if name in variables else self.reference(*name.split(".", 1)))

        return self.resolve(re.sub(r"\$\{([^}]*)\}", replacement, pattern))

    def reference(self, name: str, attribute: str = "Ref") -> Any:
        """Returns a parameter, or an attribute of a resource."""
        if name in self.values and attribute == "Ref":
            is_list = "List" in self.parameters.get(name, {}).get("Type", "")
            return [item.strip() for item in self.values[name].split(",")] if is_list else self.values[name]
        if name in self.parameters or name == "AWS::StackName":
            raise Unresolved(f"the parameter {name} has no value; add the argument {name}=VALUE")
        # SAM also generates resources, such as an API or a function's alias, that the template does not list.
        if name not in self.resources and not name.startswith("Serverless"):
            raise Unresolved(f"cannot resolve {name}")
        resource = self.resources.get(name, {})
        if resource.get("Type") not in (QUEUE, TOPIC) or not self.holds(resource.get("Condition")):
            raise Skipped(f"needs the skipped resource {name}")
        if resource["Type"] == QUEUE:
            own = self.name(name, "Queue")
            url = f"{self.endpoint}/{self.account}/{own}"
            known = {"Ref": url, "QueueUrl": url, "QueueName": own, "Arn": self.arn("sqs", own)}
        else:
            own = self.name(name, "Topic")
            known = {"Ref": self.arn("sns", own), "TopicArn": self.arn("sns", own), "TopicName": own}
        if attribute not in known:
            raise Unresolved(f"cannot resolve {name}.{attribute}")
        return known[attribute]

    def arn(self, service: str, name: str) -> str:
        return f"arn:aws:{service}:{self.region}:{self.account}:{name}"

    def name(self, logical_id: str, noun: str) -> str:
        properties = self.properties(logical_id)
        is_fifo = text(self.resolve(properties.get(f"Fifo{noun}"))).lower() == "true"
        return text(self.resolve(properties.get(f"{noun}Name")) or logical_id + (".fifo" if is_fifo else ""))

    def properties(self, logical_id: str) -> Map:
        properties = self.resources[logical_id].get("Properties") or {}
        if any(key.startswith("Fn::") for key in properties):
            raise Unresolved(f"cannot resolve {text(properties)}")
        return properties

    def attributes(self, kind: str, properties: Map) -> dict[str, str]:
        used = self.resolve({name: properties.get(name) for name in ATTRIBUTES[kind]})
        # False is the default of every flag, and a standard queue or topic refuses those of FIFO.
        return {name: text(value) for name, value in used.items() if text(value).lower() != "false"}


class Plan:
    """The requests that create a template's resources. All are computed before the first is sent."""

    def __init__(self, template: Template) -> None:
        self.template = template
        self.queues: list[Map] = []
        self.topics: list[Map] = []
        self.subscriptions: list[Map] = []
        for logical_id, resource in template.resources.items():
            try:
                self.add(logical_id, resource)
            except Unresolved as error:
                raise Unresolved(f"{logical_id}: {error}") from error

    def add(self, logical_id: str, resource: Map) -> None:
        template, kind = self.template, resource["Type"]
        if kind not in ATTRIBUTES:
            return print(f"skipped {logical_id}: {kind}")
        if not template.holds(resource.get("Condition")):
            return print(f"skipped {logical_id}: the condition {resource['Condition']} is false")
        properties = template.properties(logical_id)
        if kind == SUBSCRIPTION:
            return self.add_subscription(logical_id, properties)
        attributes = template.attributes(kind, properties)
        if kind == QUEUE:
            return self.queues.append({"QueueName": template.name(logical_id, "Queue"), "Attributes": attributes})
        self.topics.append({"Name": template.name(logical_id, "Topic"), "Attributes": attributes})
        for inline in filter(None, map(template.branch, template.branch(properties.get("Subscription")) or [])):
            self.add_subscription(f"a subscription of {logical_id}", inline | {"TopicArn": {"Ref": logical_id}})

    def add_subscription(self, label: str, properties: Map) -> None:
        try:
            request = {name: self.template.resolve(properties[name]) for name in ("Endpoint", "Protocol", "TopicArn")}
        except Skipped as reason:
            return print(f"skipped {label}: {reason}")
        request["Protocol"] = request["Protocol"].lower()
        # A test must not post to the real services that a template names.
        host = urlsplit(request["Endpoint"]).hostname if request["Protocol"] in ("http", "https") else None
        if host and not re.fullmatch(r"[a-z][\w-]*|127(\.\d+){3}|::1", host):
            return print(f"skipped {label}: {host} is not a local host")
        self.subscriptions.append(request | {"Attributes": self.template.attributes(SUBSCRIPTION, properties)})

    def send(self, sqs: Any, sns: Any) -> None:
        redrive_policies = {}  # A dead-letter queue may come after its source in the template.
        for request in self.queues:
            policy = request["Attributes"].pop("RedrivePolicy", None)
            redrive_policies[sqs.create_queue(**request)["QueueUrl"]] = policy
            print(f"created queue {request['QueueName']}")
        for url, policy in redrive_policies.items():
            if policy:
                sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": policy})
        for request in self.topics:
            sns.create_topic(**request)
            print(f"created topic {request['Name']}")
        for request in self.subscriptions:
            sns.subscribe(**request)
            print(f"subscribed {request['Protocol']} to {request['TopicArn'].rpartition(':')[2]}")


def main(path: str, assignments: list[str]) -> None:
    document = load(path)
    if not isinstance(document, dict) or not document.get("Resources"):
        raise Unresolved("no Resources; name a template, such as one from `cdk synth` or `serverless package`")
    for name, resource in document["Resources"].items():
        if name.startswith("Fn::") or not isinstance(resource["Type"], str):
            raise Unresolved(f"cannot resolve {name}")
    endpoint, region = os.environ["AWS_ENDPOINT_URL_SQS"].rstrip("/"), os.environ.get("AWS_REGION", "us-east-1")
    sqs, sns, sts = (boto3.client(name, endpoint_url=endpoint, region_name=region) for name in ("sqs", "sns", "sts"))
    given = dict(word.split("=", 1) for word in assignments)
    Plan(Template(document, given, region, sts.get_caller_identity()["Account"], endpoint)).send(sqs, sns)


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1].startswith("-") or not all("=" in word for word in sys.argv[2:]):
        sys.exit(__doc__)
    if not os.environ.get("AWS_ENDPOINT_URL_SQS"):
        sys.exit("AWS_ENDPOINT_URL_SQS is not set; run this script with `cmq with --init`")
    try:
        main(sys.argv[1], sys.argv[2:])
    except KeyError as missing:
        sys.exit(f"{sys.argv[1]}: {missing} is missing")
    except (Unresolved, OSError, ValueError, RecursionError, BotoCoreError, ClientError) as failure:
        sys.exit(f"{sys.argv[1]}: {failure}")
