# Each order goes to a billing worker and to a webhook. The retry delays are those of production.
queues:
  billing: {retry_delay: 1m..10m, max_receives: 5, dead_letter: failed}
  invoices:
  failed:
topics:
  orders:
    subscriptions:
      billing: {to: "queue:billing"}
      hook: {to: "http://127.0.0.1:8077/", content: body, max_receives: 12, dead_letter: failed}
