"""The wire contract seen from outside: the client programs of this folder, each against a broker of its own."""

from api_clients import OWN_KEY, configured_broker, run_script
from broker import Broker
from needs import preloading


def test_the_way_of_each_sdk_to_word_a_request_is_understood(cmq):
    assert "ok    delete queue" in run_script("sdk.py", Broker(cmq, "--verbose"))


def test_api_3_of_both_products(cmq):
    assert "ok    tdmq: delete queue" in run_script("v3.py", Broker(cmq, "--verbose"))


def test_signatures_go_through_the_providers_of_openssl_if_a_custom_one_is_configured(cmq):
    settings, hmacs = cmq.home / "openssl.cnf", cmq.home / "hmacs"
    settings.write_text("openssl_conf = all\n[all]\nproviders = list\n"
                        "[list]\ndefault = on\nnull = on\n[on]\nactivate = 1\n")
    hmacs.touch()
    cmq.environment.update(preloading("counted_hmac", cmq.home), OPENSSL_CONF=settings, COUNTED_HMAC=hmacs)
    broker = Broker(cmq, "--verbose").use()
    at_start = hmacs.stat().st_size
    unset = dict.fromkeys(("LD_PRELOAD", "OPENSSL_CONF"))  # Only the broker's signatures may count.
    run_script("v3.py", broker, variables=unset)
    assert hmacs.stat().st_size > at_start  # The script uses no TLS, which would count.
    cmq("queue", "create", "provided")


def test_the_tcp_protocol_is_spoken_as_its_public_client_does(cmq):
    settings = "tcp_port: 0\ntcps_port: 0\ntls: {certificate: identity/certificate.pem, key: identity/key.pem}\n"
    broker = configured_broker(cmq, settings, {"id": "AKIDother", "secret_key": "other"})
    run_script("tcp.py", broker, 0, broker.ports["tcps"], key=OWN_KEY)


def test_each_error_of_a_queue_or_a_topic_has_the_code_and_the_words_of_the_table(cmq):
    assert "exceed maximum message size, published" in run_script("errors.py", Broker(cmq, "--verbose"), "small")


def test_requests_keep_the_ranges_of_the_cmq_api_unless_they_ask_for_ours(cmq):
    assert "ok    a queue in a chain" in run_script("ranges.py", Broker(cmq, "--verbose"))


def test_a_disabled_key_a_foreign_key_a_rate_and_a_private_endpoint_are_refused(cmq):
    broker = configured_broker(cmq, "limits: {messages_per_second: 1, control_per_second: 1}\n",
                               {"id": "AKIDtenant", "secret_key": "secret", "namespace": 2},
                               {"id": "AKIDdisabled", "secret_key": "secret", "enabled": False})
    run_script("limits.py", broker, key=OWN_KEY)


def test_silent_connections_keep_nobody_out(cmq):
    broker = configured_broker(cmq, "limits: {connections: 40, connections_per_address: 30}\n")
    run_script("places.py", broker, key=OWN_KEY)


def test_the_worked_signatures_of_the_contract_are_taken_and_none_that_differs_in_a_character(cmq):
    key = {"id": "AKIDEXAMPLE0000000000000000000000000", "secret_key": "tEsTSeCrEtKeY0000000000000000000"}
    cmq.python("tests/api/signatures.py", configured_broker(cmq, "timestamp_window: 0\n", key).address())


def test_clients_of_other_protocols_see_an_error(cmq):
    broker = Broker(cmq, "--verbose").ready()
    cmq.python("tests/api/others.py", broker.address(), broker.address("https"))
