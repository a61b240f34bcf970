# The shop turns each order into an invoice. The schedule has nothing to do with that, but always has something due.
queues:
  orders.fifo: {fifo: true, visibility_timeout: 5m, retry_delay: 5m, max_receives: 2, dead_letter: failed.fifo}
  failed.fifo: {fifo: true}
  invoices:
  refunds:
  reports:
schedules:
  report: {every: 10m, to: reports, body: write the report}
