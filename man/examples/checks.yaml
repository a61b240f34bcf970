# Three uses of `check`. To try them in this directory:
#
#   cmq with --queue invoices -- cmq expect --file checks.yaml -- cmq send invoices \
#     '{"id":"a7","created":1795428000,"customer":"ann","currency":"EUR","items":[{"qty":2,"price":5}],"total":10}'
- name: each invoice fits the schema
  queue: invoices
  check: python3 check_schema.py invoice.schema.json
- name: the invoices equal the golden file, apart from id and time
  queue: invoices
  check: jq -sS 'map(.body | fromjson | del(.id, .created))' | diff -u invoices.golden.json -
- name: each total is the sum of its items
  queue: invoices
  # Without -s and all(), only the last message would decide.
  check: jq -se 'all(.body | fromjson | .total == ([.items[] | .qty * .price] | add))'
