# What the shop needs of a broker.
queues:
  failed:
  orders:
    max_receives: 3
    dead_letter: failed
  invoices:
    visibility_timeout: 2m
topics:
  news:
    subscriptions:
      invoices: {to: "queue:invoices", tag: paid}
