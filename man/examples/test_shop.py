"""Run it with a broker of its own: cmq with --seed queues.yaml -- python3 -m unittest"""
import subprocess
import unittest

import shop


def cmq(*words):
    subprocess.run(["cmq", *words], check=True)


class Orders(unittest.TestCase):
    def setUp(self):
        cmq("queue", "purge", "orders", "--yes")

    def test_an_order_arrives(self):
        shop.place("ann", 12)
        cmq("expect", "orders", "--match", '/customer == "ann"', "--no-extra")

    def test_orders_are_shipped_in_turn(self):
        shop.place("ann", 12)
        shop.place("bob", 7)
        self.assertEqual([shop.ship()["customer"], shop.ship()["customer"]], ["ann", "bob"])
        self.assertIsNone(shop.ship())

    def test_a_busy_broker_costs_no_order(self):
        cmq("chaos", "--fail-next", "2", "--action", "SendMessage", "--code", "4420")
        shop.place("ann", 12)
        cmq("expect", "orders", "--exactly", "1")

    def test_a_lost_answer_makes_no_second_order(self):
        cmq("chaos", "--lose-next", "1", "--action", "SendMessage")
        shop.place("ann", 12)
        cmq("expect", "orders", "--exactly", "1")

    def test_an_order_that_nobody_finishes_is_put_aside(self):
        shop.place("ann", 12)
        for _ in range(3):
            cmq("receive", "orders", "--no-ack")
            cmq("clock", "advance", "30s")  # its visibility timeout
        cmq("expect", "failed", "--match", '/customer == "ann"', "--exactly", "1")


if __name__ == "__main__":
    unittest.main()
