strict: true
expect:
  - name: two orders are billed, once each
    queue: invoices
    exactly: 2
    advance: 1h
    within: 1m
  - name: a declined card is tried again
    queue: invoices
    match: ['/order/customer == "bob"', '/attempt == 3']
    exactly: 1
  - name: billing gives up after 5 attempts
    queue: failed
    match: ['dead_letter_from == "billing"', 'dead_letter_attempts == 5']
    exactly: 1
    advance: 1h
  - name: the webhook gets 12 attempts
    queue: failed
    match: ['dead_letter_reason ~ 503', 'dead_letter_attempts == 12']
    exactly: 1
    advance: 1h
  - name: no other order fails
    queue: failed
    match: /customer == "eve"
    exactly: 2
    no_extra: true
  - name: billing has finished
    queue: billing
    ends_empty: true
