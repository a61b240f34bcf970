strict: true
expect:
  - name: each order is billed once, in order
    queue: invoices
    exactly: 3
    unique_by: /number
    order_by: /number
    advance: 1h
    within: 30s
  - name: no quantity is negative
    queue: invoices
    none: true
    match: /items/*/qty < 0
  - name: each invoice fits the schema
    queue: invoices
    check: '"$PYTHON" "$EXAMPLES/check_schema.py" "$EXAMPLES/invoice.schema.json"'
  - name: each total is right
    queue: invoices
    check: jq -se 'all(.body | fromjson | .total == ([.items[] | .qty * .price] | add))'
  - name: each order has its two steps, in order
    queue: history
    exactly: 6
    order_by: /step
    order_per: /number
  - name: nothing fails
    queue: failed.fifo
    none: true
  - name: every order is handled
    queue: orders.fifo
    ends_empty: true
