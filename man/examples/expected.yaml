fail_on_warning: true
expect:
  - name: every order arrives
    queue: orders
    exactly: 2
    within: 10s
  - name: an order has a customer and a price
    queue: orders
    match: ['/customer ~ ^[a-z]+$', '/price != 0', '/price != null']
    exactly: 2
    within: 1s
  - name: nothing failed
    queue: failed
    none: true
    within: 100ms
