# .github/workflows/orders.yml
name: orders
on: [push]
jobs:
  test:
    runs-on: ubuntu-latest
    container: registry.example.org/build-with-cmq  # your image, with the package of cmq in it
    steps:
      - uses: actions/checkout@v4
      - name: Run the program with a temporary broker, and check what it sent
        run: |
          cmq with --seed queues.yaml -- \
              cmq expect --file expected.yaml --junit orders.xml -- ./send_orders.sh
      - uses: actions/upload-artifact@v4
        if: always()
        with: {name: report, path: orders.xml}
