# .gitlab-ci.yml
orders:
  image: registry.example.org/build-with-cmq  # your image, with the package of cmq in it
  script:
    - cmq with --seed queues.yaml --
        cmq expect --file expected.yaml --junit orders.xml -- ./send_orders.sh
  artifacts:
    when: always
    reports:
      junit: orders.xml
