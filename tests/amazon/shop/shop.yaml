# The shop turns each order into an invoice, and records its two steps in a history.
# The schedule has nothing to do with that, but always has something due.
# It must not run at the same time as a retry, or a report would take it for a possible source of the invoice.
queues:
  orders.fifo: {fifo: true, visibility_timeout: 5m, retry_delay: 5m, max_receives: 2, dead_letter: failed.fifo}
  failed.fifo: {fifo: true}
  invoices:
  history:
  refunds:
  reports:
schedules:
  report: {every: 11m, to: reports, body: write the report}
