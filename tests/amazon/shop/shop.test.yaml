strict: true
expect:
  - name: each order is billed once, in order
    queue: invoices
    count: 3
    no_extra: true
    unique_by: /number
    order_by: /number
    advance: 1h
    within: 30s
  - name: nothing fails
    queue: failed.fifo
    none: true
