# .github/workflows/orders.yml
name: orders
on: [push]
jobs:
  test:
    runs-on: ubuntu-latest
    container: registry.example.org/build-with-cmq  # your image, with the package of cmq in it
    steps:
      - uses: actions/checkout@v4
      - name: Start a broker with the queues
        run: |
          cmq serve --dev --background --seed queues.yaml --print-env |
              sed 's/^export //; s/=.\(.*\).$/=\1/' >> "$GITHUB_ENV"
      - name: Run the program
        run: |
          cmq send orders '{"customer":"ann","price":12}'
          cmq send orders '{"customer":"bob","price":7}'
      - name: Check what it sent
        run: cmq expect --file expected.yaml --junit orders.xml
      - name: Stop the broker
        if: always()
        run: cmq stop
      - uses: actions/upload-artifact@v4
        if: always()
        with: {name: report, path: orders.xml}
