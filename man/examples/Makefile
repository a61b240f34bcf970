# Each of these has a broker of its own, which is gone afterwards.
.PHONY: check check-shell check-python check-node
check: check-shell check-python check-node

check-shell:
	cmq with -- sh -c 'cmq queue create failed; cmq queue create orders --max-receives 3 \
	    --dead-letter failed; seq 3 | cmq send orders --lines; ./ship_orders.sh'

check-python:
	cmq with --seed queues.yaml -- python3 -m unittest

check-node:
	cmq with --seed queues.yaml -- node --test shop.test.mjs
