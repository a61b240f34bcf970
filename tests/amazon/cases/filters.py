"""Filter policies of subscriptions, on the attributes of a message and on its body."""

import json
import os
import subprocess

from client import binary, bodies, cmq, number, string
from errors import refused


def _attribute(value):
    if isinstance(value, str):
        return string(value)
    if isinstance(value, bytes):
        return binary(value)
    return string(json.dumps(value), "String.Array") if isinstance(value, list) else number(value)


def _check(aws, scope, policy, passing, blocked):
    """`passing` and `blocked` are the attributes of messages or their bodies, as dicts; a string is a body as it is."""
    topic = aws.topic()
    queue = topic.raw_queue(FilterPolicy=policy, FilterPolicyScope=scope)
    for fields in blocked + passing:
        if scope == "MessageBody":
            topic.publish(fields if isinstance(fields, str) else json.dumps(fields))
        else:
            topic.publish(repr(fields), MessageAttributes={name: _attribute(value) for name, value in fields.items()})
    expected = map(json.dumps if scope == "MessageBody" else repr, passing)
    assert sorted(bodies(queue.drain(len(passing)))) == sorted(expected)


def _check_both_scopes(aws, policy, passing, blocked):
    for scope in ("MessageAttributes", "MessageBody"):
        _check(aws, scope, policy, passing, blocked)


def _check_values(aws, conditions, passing, blocked):
    """Checks conditions for one key. A message without that key never passes."""
    _check_both_scopes(aws, {"k": conditions}, [{"k": value} for value in passing],
                       [{"other": "a"}, *({"k": value} for value in blocked)])


def a_string_matches_exactly_one_of_the_listed_values(aws):
    _check_values(aws, ["red", "blue"], passing=["red", "blue"], blocked=["Red", "reddish"])


def a_string_matches_by_prefix_suffix_or_ignoring_case(aws):
    _check_values(aws, [{"prefix": "eu-"}, {"suffix": ".png"}, {"equals-ignore-case": "Red"}],
                  passing=["eu-west", "a.png", "rED"], blocked=["x-eu-", "a.png.txt", "reds"])


def anything_but_excludes_a_value_a_list_or_a_prefix(aws):
    _check_values(aws, [{"anything-but": "a"}], passing=["b"], blocked=["a"])
    _check_values(aws, [{"anything-but": [1, 2]}], passing=[3], blocked=[2])
    _check_values(aws, [{"anything-but": {"prefix": "test-"}}], passing=["live-a"], blocked=["test-a"])


def numbers_are_compared_by_value(aws):
    _check_values(aws, [{"numeric": ["=", 100]}, {"numeric": ["<", -1.5]}, {"numeric": [">=", 1000]}],
                  passing=[100.0, -2, 1000], blocked=[-1.5, 999, "100"])


def a_range_of_numbers_has_open_and_closed_ends(aws):
    _check_values(aws, [{"numeric": [">", 0, "<=", 150]}], passing=[0.001, 150], blocked=[0, 150.5])


def an_address_matches_its_network(aws):
    _check_values(aws, [{"cidr": "10.0.0.0/24"}], passing=["10.0.0.0", "10.0.0.255"], blocked=["10.0.1.0", "ten"])


def a_key_can_be_required_to_be_present_or_absent(aws):
    _check_values(aws, [{"exists": True}], passing=["a", 0], blocked=[])
    _check_both_scopes(aws, {"k": [{"exists": False}]}, passing=[{"other": "a"}], blocked=[{"k": "a"}])


def null_and_an_empty_string_do_not_exist(aws):
    _check(aws, "MessageBody", {"k": [{"exists": True}]}, passing=[{"k": False}, {"k": ["", "a"]}],
           blocked=[{"k": None}, {"k": ""}, {"k": []}, {"k": {"inner": 1}}])


def a_message_without_attributes_does_not_lack_a_key_unless_cmq_subscribed(aws):
    policy = {"k": [{"exists": False}]}
    _check(aws, "MessageAttributes", policy, passing=[{"other": "a"}], blocked=[{}])
    topic = aws.topic()
    cmq("subscribe", topic.name, "own", "--filter-policy", json.dumps(policy))
    topic.publish("bare")
    assert cmq("receive", f"{topic.name}.own") == "bare\n"


def case_is_ignored_beyond_ascii(aws):
    _check_values(aws, [{"equals-ignore-case": "Café Łódź Київ Όρος"}], passing=["CAFÉ łÓDŹ кИЇВ όΡΟΣ"],
                  blocked=["Cafè Łódź Київ Όρος"])


def a_wildcard_stands_for_any_text_also_after_anything_but(aws):
    _check_values(aws, [{"wildcard": "*/src/*.js"}], passing=["a/src/b/c.js", "/src/.js"], blocked=["a/src/c.jsx"])
    _check_values(aws, [{"anything-but": {"wildcard": "t*t"}}], passing=["t", "tests"], blocked=["test"])
    _check_values(aws, [{"anything-but": {"suffix": "ball"}}], passing=["rugby"], blocked=["baseball"])


def anything_but_passes_a_list_with_one_other_value(aws):
    _check_values(aws, [{"anything-but": ["a", "b"]}], passing=[["a", "c"]], blocked=[["a"], ["b", "a"]])
    topic = aws.topic()
    queue = topic.raw_queue(FilterPolicy={"k": [{"anything-but": [100, 500]}]})
    for numbers in ("[100, 500]", "[100, 50]"):
        topic.publish(numbers, MessageAttributes={"k": string(numbers, "Number.Array")})
    assert bodies(queue.drain(1)) == ["[100, 50]"]


def dots_and_nesting_are_alike_in_any_mix(aws):
    def forms(leaf):
        return [{"a.b.c": leaf}, {"a": {"b.c": leaf}}, {"a.b": {"c": leaf}}, {"a": {"b": {"c": leaf}}}]

    for policy in forms(["paid"]):
        _check(aws, "MessageBody", policy, passing=[*forms("paid"), {"a": [{"b.c": "open"}, {"b": {"c": "paid"}}]}],
               blocked=[*forms("open"), {"a.b": "paid"}, {"a.bc": "paid"}, {"a.b.c.d": "paid"}])
    _check(aws, "MessageBody", {"a.b.c": [{"exists": False}]}, passing=[{"a": []}, {"a.b": 1}], blocked=forms(1))


def keys_with_one_parent_must_match_in_one_element_of_a_list(aws):
    _check(aws, "MessageBody", {"a.b": [1], "a": {"c": [2]}},
           passing=[{"a": [{"b": 1, "c": 2}]}, {"a": {"b": 1}, "a.c": 2}], blocked=[{"a": [{"b": 1}, {"c": 2}]}])


def a_dot_in_the_name_of_an_attribute_is_part_of_it(aws):
    _check(aws, "MessageAttributes", {"a.b": ["1"]}, passing=[{"a.b": "1"}], blocked=[{"a": [{"b": "1"}]}])


def or_with_plain_values_is_an_ordinary_key(aws):
    _check(aws, "MessageBody", {"$or": ["a", {"prefix": "b"}]}, passing=[{"$or": "bc"}], blocked=[{"prefix": "b"}])


def cmq_gives_an_attribute_its_type(aws):
    topic = aws.topic()
    queue = topic.raw_queue(FilterPolicy={"price": [{"numeric": [">", 10]}]})
    for attribute in ("price=12", "price:String=12", "price:Number=9", "price:Number=12", "price:Number.Array=[1,12]"):
        subprocess.run([os.environ["CMQ_BINARY"], "publish", topic.name, attribute, "--attribute", attribute],
                       capture_output=True)  # it fails if nothing matches
    assert bodies(queue.drain(2)) == ["price:Number=12", "price:Number.Array=[1,12]"]
    for attribute in ("n:Number=twelve", "n:Integer=12", "n:Binary=?", "n:String.Array=a", 'n:Number.Array=["a"]'):
        done = subprocess.run([os.environ["CMQ_BINARY"], "send", queue.name, "a", "--attribute", attribute],
                              capture_output=True, encoding="utf-8")
        assert done.returncode == 2 and "must be" in done.stderr, done.stderr
    cmq("send", queue.name, "a", "--attribute", "n:Number.int=1", "--attribute", "b:Binary=/w==",
        "--attribute", "s=c:d")
    [message] = queue.drain(1)
    assert message["MessageAttributes"] == {"n": string("1", "Number.int"), "b": binary(b"\xff"), "s": string("c:d")}


def an_array_matches_if_one_element_does(aws):
    _check_values(aws, ["red", {"numeric": [">", 5]}], passing=[["tan", "red"], [True, None, 6]], blocked=[["tan", 5]])


def all_keys_must_match_and_others_are_ignored(aws):
    _check_both_scopes(aws, {"a": ["1"], "b": ["2"]}, passing=[{"a": "1", "b": "2", "c": []}],
                       blocked=[{"a": "1"}, {"a": "1", "b": "3"}])


def one_of_the_alternatives_under_or_must_match(aws):
    _check_both_scopes(aws, {"a": ["1"], "$or": [{"b": ["2"]}, {"c": ["3"]}]},
                       passing=[{"a": "1", "b": "2"}, {"a": "1", "c": "3"}], blocked=[{"a": "1"}, {"b": "2"}])


def a_binary_attribute_matches_no_string(aws):
    _check(aws, "MessageAttributes", {"k": ["red"]}, passing=[{"k": "red"}], blocked=[{"k": b"red"}, {}])


def a_policy_on_the_body_descends_into_objects_and_arrays_of_them(aws):
    _check(aws, "MessageBody", {"order": {"kind": ["book"]}},
           passing=[{"order": {"kind": "book"}}, {"order": [{"kind": "pen"}, {"kind": "book"}]}],
           blocked=[{"kind": "book"}, {"order": "book"}, {"order": []}, "no json"])


def true_and_null_in_a_body_are_not_strings(aws):
    _check(aws, "MessageBody", {"k": [True, None]}, passing=[{"k": True}, {"k": None}],
           blocked=[{"k": "true"}, {"k": False}, {"other": 1}])


def a_policy_can_be_set_read_and_removed_and_affects_only_its_subscription(aws):
    topic = aws.topic()
    subscription, unfiltered = topic.subscribe(RawMessageDelivery=True), topic.raw_queue()
    subscription.set(FilterPolicy={"k": ["a"]})
    attributes = subscription.attributes()
    assert json.loads(attributes["FilterPolicy"]) == {"k": ["a"]}
    assert attributes["FilterPolicyScope"] == "MessageAttributes"
    topic.publish("blocked")
    assert bodies(unfiltered.drain(1)) == ["blocked"]
    subscription.set(FilterPolicy={})
    topic.publish("passing")
    assert bodies(subscription.queue.drain(1)) == ["passing"]


def a_malformed_policy_is_refused(aws):
    subscription = aws.topic().subscribe()
    for policy in ("{", {"k": "a"}, {"k": [["a"]]}, {"k": [{"resembles": "a"}]}, {"k": [{"exists": "yes"}]},
                   {"k": [{"numeric": [">", "a"]}]}, {"k": [{"numeric": [">", 2, "<", 1]}]}, {"k": {"nested": ["a"]}}):
        with refused("InvalidParameter"):
            subscription.set(FilterPolicy=policy)
    with refused("InvalidParameter"):
        subscription.set(FilterPolicyScope="Subject")


def a_policy_has_up_to_five_keys_and_150_combinations(aws):
    subscription = aws.topic().subscribe()
    subscription.set(FilterPolicy={key: ["a"] for key in "abcde"})
    subscription.set(FilterPolicy={"a": list(range(10)), "b": list(range(15))})
    for policy in ({key: ["a"] for key in "abcdef"}, {"a": list(range(10)), "b": list(range(16))}):
        with refused("InvalidParameter"):
            subscription.set(FilterPolicy=policy)
