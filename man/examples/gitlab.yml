# .gitlab-ci.yml
orders:
  image: registry.example.org/build-with-cmq  # your image, with the package of cmq in it
  script:
    - eval "$(cmq serve --dev --background --seed queues.yaml --print-env)"
    - cmq send orders '{"customer":"ann","price":12}'
    - cmq send orders '{"customer":"bob","price":7}'
    - cmq expect --file expected.yaml --junit orders.xml
  after_script:
    - cmq stop
  artifacts:
    when: always
    reports:
      junit: orders.xml
