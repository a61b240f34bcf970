#!/usr/bin/env python3
"""Creates the queues, queue policies, topics and subscriptions of a CloudFormation template on a development broker.

    cmq with --init './cloudformation.py template.yaml Stage=test AWS::StackName=shop' -- pytest

Each NAME=VALUE sets a parameter. Requires Python 3.10 and boto3, and PyYAML for a template in YAML.
"""

import hashlib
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
POLICY, INLINE_POLICY = "AWS::SQS::QueuePolicy", "AWS::SQS::QueueInlinePolicy"
NAME_LENGTH_MAX = {"Queue": 80, "Topic": 256}
# The properties that affect delivery. Tags and encryption are left out.
ATTRIBUTES = {
    QUEUE: ["FifoQueue", "ContentBasedDeduplication", "DeduplicationScope", "FifoThroughputLimit", "DelaySeconds",
            "MaximumMessageSize", "MessageRetentionPeriod", "ReceiveMessageWaitTimeSeconds", "VisibilityTimeout",
            "RedrivePolicy", "RedriveAllowPolicy"],
    TOPIC: ["FifoTopic", "ContentBasedDeduplication", "FifoThroughputScope"],
    SUBSCRIPTION: ["RawMessageDelivery", "FilterPolicy", "FilterPolicyScope", "RedrivePolicy", "DeliveryPolicy"],
}


class Unresolved(Exception):
    """The template needs a value that this script cannot compute."""


class External(Unresolved):
    """A value comes from outside the template, such as a parameter that was not given."""


class Skipped(External):
    """A value belongs to another stack, or to a resource that this script does not create."""


def load(path: str) -> Any:
    """Reads JSON or YAML. A short form such as `!Sub x` becomes {"Fn::Sub": "x"}."""
    source = Path(path).read_text(encoding="utf-8-sig")
    if source.lstrip().startswith("{"):
        return json.loads(source)
    import yaml

    def long_form(loader: yaml.SafeLoader, tag: str, node: Any) -> Map:
        value = getattr(loader, f"construct_{node.id}")(node)  # a scalar, sequence or mapping
        return {tag if tag in ("Ref", "Condition") else f"Fn::{tag}": value}

    def keep_spelling(node: Any) -> None:
        """Turns a number into text if YAML would change it: 0123 is not octal, and 1.10 is not 1.1."""
        if node.id != "scalar":
            for child in node.value if node.id == "sequence" else sum(node.value, ()):
                keep_spelling(child)
        elif node.tag.endswith((":int", ":float")) and text(yaml.safe_load(node.value)) != node.value:
            node.tag = "tag:yaml.org,2002:str"

    yaml.SafeLoader.add_multi_constructor("!", long_form)
    for kind in ("timestamp", "value", "merge"):  # PyYAML has these types for 2012-10-17, = and <<.
        yaml.SafeLoader.add_constructor(f"tag:yaml.org,2002:{kind}", yaml.SafeLoader.construct_yaml_str)
    try:
        root = yaml.compose(source, yaml.SafeLoader)
        if not isinstance(root, yaml.MappingNode):
            return None
        for key, node in root.value:
            if key.value in ("Parameters", "Mappings"):
                keep_spelling(node)
        return yaml.SafeLoader("").construct_document(root)
    except yaml.YAMLError as error:
        raise ValueError(error) from error


def text(value: Any) -> str:
    return value if isinstance(value, str) else json.dumps(value)


def section(value: Any, *path: str) -> Map:
    """Returns the map that the keys in `path` lead to, or an empty one."""
    for key in path:
        value = value.get(key) if isinstance(value, dict) else None
    return value if isinstance(value, dict) else {}


def policy_for_topic(topic: Any, queue_arn: Any, queue_url: Any) -> Map:
    """Returns a policy resource that lets a topic send to a queue."""
    statement = {"Effect": "Allow", "Principal": "*", "Action": "sqs:SendMessage", "Resource": queue_arn,
                 "Condition": {"ArnEquals": {"aws:SourceArn": topic}}}
    document = {"Version": "2012-10-17", "Statement": [statement]}
    return {"Type": POLICY, "Properties": {"Queues": [queue_url], "PolicyDocument": document}}


def implied_by_sns_event(function: str, name: str, source: Map, resources: Map) -> Map:
    implied, prefix = {}, function + name
    target = {"Protocol": "lambda", "Endpoint": {"Ref": function}}
    if queue := source.get("SqsSubscription"):
        if not isinstance(queue, dict):
            topic = section(resources, section(source, "Topic").get("Ref", ""), "Properties")
            implied[f"{prefix}Queue"] = {"Type": QUEUE, "Properties": {"FifoQueue": topic.get("FifoTopic")}}
            queue = {"QueueArn": {"Fn::GetAtt": f"{prefix}Queue.Arn"}, "QueueUrl": {"Ref": f"{prefix}Queue"}}
        target = {"Protocol": "sqs", "Endpoint": queue["QueueArn"]}
        policy = policy_for_topic(source["Topic"], queue["QueueArn"], queue.get("QueueUrl"))
        implied[queue.get("QueuePolicyLogicalId", f"{prefix}QueuePolicy")] = policy
    return implied | {prefix: {"Type": SUBSCRIPTION, "Properties": source | target | {"TopicArn": source["Topic"]}}}


def implied_by_connector(name: str, connector: Map, resources: Map) -> Map:
    """Returns the policies of a connector from a topic to queues of the template."""
    topic, ends = section(connector, "Source").get("Id"), connector.get("Destination")
    queues = [section(end).get("Id") for end in (ends if isinstance(ends, list) else [ends])]
    return {f"{name} for {queue}": policy_for_topic({"Ref": topic}, {"Fn::GetAtt": [queue, "Arn"]}, {"Ref": queue})
            for queue in queues
            if (section(resources, topic).get("Type"), section(resources, queue).get("Type")) == (TOPIC, QUEUE)}


def implied_by_sam(owner: str, document: Map) -> Map:
    """Returns the resources that SAM adds for the resource `owner`. A type that is a description is skipped."""
    resources = document["Resources"]
    kind, properties, implied = resources[owner]["Type"], section(resources[owner], "Properties"), {}
    if kind == "AWS::Serverless::Connector":
        return implied_by_connector(owner, properties, resources)
    for name, connector in section(resources[owner], "Connectors").items():
        from_owner = section(connector, "Properties") | {"Source": {"Id": owner}}
        implied |= implied_by_connector(owner + name, from_owner, resources)
    if kind not in ("AWS::Serverless::Function", "AWS::Serverless::StateMachine"):
        return implied
    for name, event in section(properties, "Events").items():
        if event["Type"] == "SNS":
            implied |= implied_by_sns_event(owner, name, event["Properties"], resources)
        elif "Type" in (config := section(event, "Properties", "DeadLetterConfig")):
            implied[config.get("QueueLogicalId", f"{owner}{name}Queue")] = {"Type": "SAM's queue for DeadLetterConfig"}
    shared = section(document, "Globals", kind.rpartition(":")[2])
    for outcome in ("OnSuccess", "OnFailure"):
        path = ("EventInvokeConfig", "DestinationConfig", outcome)
        config = section(shared, *path) | section(properties, *path)
        noun = {"SQS": "Queue", "SNS": "Topic"}.get(text(config.get("Type")))
        if noun and "AWS::NoValue" in text(config.get("Destination", "AWS::NoValue")):
            implied[f"{owner}EventInvokeConfig{outcome}{noun}"] = {"Type": f"SAM's {noun.lower()} for {outcome}"}
    return implied


class Template:
    """Computes the values of a template. None stands for AWS::NoValue, and for a missing property."""

    def __init__(self, document: Map, given: Map, region: str, account: str, endpoint: str) -> None:
        self.document, self.region, self.account, self.endpoint = document, region, account, endpoint
        self.resources = {name: implied | {"Condition": resource.get("Condition")}
                          for owner, resource in document["Resources"].items()
                          for name, implied in implied_by_sam(owner, document).items()} | document["Resources"]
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
            case {"Fn::FindInMap": [name, first, second, *options]}:
                return self.find_in_map([text(self.resolve(key)) for key in (name, first, second)], options)
            case {"Fn::ImportValue": name}:
                raise Skipped(f"needs ImportValue {text(name)} from another stack")
            case dict() if any(str(key).startswith("Fn::") for key in value):
                raise Unresolved(f"cannot resolve {text(value)}")
            case dict():
                return {key: found for key, item in value.items() if (found := self.resolve(item)) is not None}
            case list():
                return [self.resolve(item) for item in value if item is None or self.branch(item) is not None]
            case str() if "{{resolve:" in value:
                raise External(f"cannot resolve {value}")
        return value

    def find_in_map(self, keys: list[str], options: list[Map]) -> Any:
        found = section(self.document, "Mappings")
        for key in keys:
            entries = {text(name): entry for name, entry in section(found).items()}
            if "Fn::Transform" in entries and key not in entries:
                raise Unresolved(f"cannot resolve the Fn::Transform that may hold {'.'.join(keys)}")
            if key not in entries and not options:
                raise Unresolved(f"Mappings has no {'.'.join(keys)}")
            if key not in entries:
                return self.resolve(options[0]["DefaultValue"])
            found = entries[key]
        return self.resolve(found)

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
            raise External(f"the parameter {name} has no value; add the argument {name}=VALUE")
        # SAM also generates resources, such as an API or a function's alias, that the template does not list.
        owner = section(self.resources, name.partition(".")[0]).get("Type", "")
        if name not in self.resources and not name.startswith("Serverless") and "::Serverless::" not in owner:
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
        suffix = ".fifo" if is_fifo else ""
        if len(logical_id + suffix) > NAME_LENGTH_MAX[noun]:  # The hash keeps ids with the same beginning apart.
            suffix = f"-{hashlib.sha256(logical_id.encode()).hexdigest()[:8]}{suffix}"
        generated = logical_id[:NAME_LENGTH_MAX[noun] - len(suffix)] + suffix
        return text(self.resolve(properties.get(f"{noun}Name")) or generated)

    def properties(self, logical_id: str) -> Map:
        properties = self.resources[logical_id].get("Properties") or {}
        if any(key.startswith("Fn::") for key in properties):
            raise Unresolved(f"cannot resolve {text(properties)}")
        return properties


class Plan:
    """The requests that create a template's resources. All are computed before the first is sent."""

    def __init__(self, template: Template) -> None:
        self.template = template
        self.queues: list[Map] = []
        self.topics: list[Map] = []
        self.subscriptions: list[tuple[str, Map]] = []  # each with its label
        self.policies: dict[str, tuple[str, str]] = {}  # the logical id and the document, by queue name
        for logical_id, resource in template.resources.items():
            try:
                self.add(logical_id, resource)
            except Unresolved as error:
                if resource["Type"] not in (POLICY, INLINE_POLICY):
                    raise Unresolved(f"{logical_id}: {error}") from error
                print(f"skipped {logical_id}: {error}")  # The broker delivers without a policy.

    def add(self, logical_id: str, resource: Map) -> None:
        template, kind = self.template, resource["Type"]
        if kind not in (*ATTRIBUTES, POLICY, INLINE_POLICY):
            return print(f"skipped {logical_id}: {kind}")
        if not template.holds(resource.get("Condition")):
            return print(f"skipped {logical_id}: the condition {resource['Condition']} is false")
        properties = template.properties(logical_id)
        if kind == SUBSCRIPTION:
            return self.add_subscription(logical_id, properties)
        if kind in (POLICY, INLINE_POLICY):
            return self.add_policy(logical_id, properties)
        attributes = self.attributes(logical_id, kind, properties)
        if kind == QUEUE:
            return self.queues.append({"QueueName": template.name(logical_id, "Queue"), "Attributes": attributes})
        self.topics.append({"Name": template.name(logical_id, "Topic"), "Attributes": attributes})
        for inline in filter(None, map(template.branch, template.branch(properties.get("Subscription")) or [])):
            self.add_subscription(f"a subscription of {logical_id}", inline | {"TopicArn": {"Ref": logical_id}})

    def attributes(self, label: str, kind: str, properties: Map) -> dict[str, str]:
        used = {}
        for name in ATTRIBUTES[kind]:
            try:
                used |= self.template.resolve({name: properties.get(name)})
            except Skipped as reason:
                if not name.startswith("Redrive"):
                    raise
                print(f"skipped the {name} of {label}: {reason}")
        # False is the default of every flag, and a standard queue or topic refuses those of FIFO.
        return {name: text(value) for name, value in used.items() if text(value).lower() != "false"}

    def add_policy(self, label: str, properties: Map) -> None:
        document = self.resolve_in_policy(label, properties["PolicyDocument"])
        if not text(document).lstrip().startswith("{"):
            raise Unresolved("cannot resolve its PolicyDocument")
        urls = self.template.branch(properties.get("Queues", [properties.get("Queue")]))
        for item in filter(self.template.branch, urls if isinstance(urls, list) else self.template.resolve(urls) or []):
            try:
                queue = text(self.template.resolve(item)).rpartition("/")[2]
            except Unresolved as reason:
                print(f"skipped a queue of {label}: {reason}")
                continue
            # A queue has one policy, so at Amazon, too, each policy replaces the one before it.
            if queue in self.policies:
                print(f"skipped {self.policies[queue][0]}: {label} replaces it as the policy of {queue}")
            self.policies[queue] = label, text(document)

    def resolve_in_policy(self, label: str, value: Any) -> Any:
        """Resolves as much as possible, because a policy often names roles and other stacks beside its topics."""
        try:
            return self.template.resolve(value)
        except Unresolved as reason:
            match value := self.template.branch(value):
                case list():
                    return [self.resolve_in_policy(label, item) for item in value if self.template.branch(item)]
                case dict() if not any(key == "Ref" or str(key).startswith("Fn::") for key in value):
                    return {key: self.resolve_in_policy(label, item) for key, item in value.items()
                            if self.template.branch(item) is not None}
            print(f"skipped a value of {label}: {reason}")
            # An external value names no topic of this template, but any other value may.
            return "(external)" if isinstance(reason, External) else "*"

    def add_subscription(self, label: str, properties: Map) -> None:
        try:
            request = {"TopicArn": self.template.resolve(properties["TopicArn"])}
        except External as reason:
            return print(f"skipped {label}: {reason}")
        try:
            request |= {name: self.template.resolve(properties[name]) for name in ("Endpoint", "Protocol")}
        except Skipped as reason:
            return print(f"skipped {label}: {reason}")
        request["Protocol"] = request["Protocol"].lower()
        # A test must not post to the real services that a template names.
        host = urlsplit(request["Endpoint"]).hostname if request["Protocol"] in ("http", "https") else None
        if host and not re.fullmatch(r"[a-z][\w-]*|127(\.\d+){3}|::1", host):
            return print(f"skipped {label}: {host} is not a local host")
        self.subscriptions.append((label, request | {"Attributes": self.attributes(label, SUBSCRIPTION, properties)}))

    def send(self, sqs: Any, sns: Any) -> None:
        redrive_policies = {}  # A dead-letter queue may come after its source in the template.
        for request in self.queues:
            policy = request["Attributes"].pop("RedrivePolicy", None)
            redrive_policies[sqs.create_queue(**request)["QueueUrl"]] = policy
            print(f"created queue {request['QueueName']}")
        for url, policy in redrive_policies.items():
            if policy:
                sqs.set_queue_attributes(QueueUrl=url, Attributes={"RedrivePolicy": policy})
        for queue, (label, document) in self.policies.items():
            try:
                url = sqs.get_queue_url(QueueName=queue)["QueueUrl"]
                sqs.set_queue_attributes(QueueUrl=url, Attributes={"Policy": document})
                print(f"set the policy of {queue}")
            except sqs.exceptions.QueueDoesNotExist:
                print(f"skipped {label}: the queue {queue} is neither in the template nor on the broker")
        for request in self.topics:
            sns.create_topic(**request)
            print(f"created topic {request['Name']}")
        for label, request in self.subscriptions:
            topic = request["TopicArn"].rpartition(":")[2]
            try:
                sns.subscribe(**request)
                print(f"subscribed {request['Protocol']} to {topic}")
            except sns.exceptions.NotFoundException:
                print(f"skipped {label}: the topic {topic} is neither in the template nor on the broker")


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
