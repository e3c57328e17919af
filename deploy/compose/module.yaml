# A cluster of your own module to try out: one frontend. In this folder, run
#
#   QUORATE_MODULE=/path/to/your.wasm docker compose -f module.yaml up
#
# A service takes calls at https://127.0.0.1:8181/modules/NAME, and the console is at
# https://127.0.0.1:8030. These commands fetch the CA and the password of `root`:
#
#   docker cp quorate-module-quorate-1:/var/lib/quorate/meta/secrets/ca.crt .
#   docker cp quorate-module-quorate-1:/var/lib/quorate/meta/secrets/root.password .
#
# Only the first start reads the module's file: to replace the module, publish the new one.
name: quorate-module

services:
  quorate:
    image: quorate:0.7.0
    pull_policy: never
    # Only if the image is missing.
    build: {context: ../..}
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    environment:
      QUORATE_MODULE: /etc/quorate/module.wasm
      QUORATE_TRUSTED_NETWORKS: 10.0.0.0/8;172.16.0.0/12;192.168.0.0/16
      QUORATE_HTTP_HOSTS: quorate
      QUORATE_STORAGE_KEYS_FROM_METADATA: "false"
    ports:
      - 127.0.0.1:8181:8181
      - 127.0.0.1:9030:9030
      - 127.0.0.1:9020:9020
      - 127.0.0.1:8030:8030
    volumes:
      - state:/var/lib/quorate
      - type: bind
        source: ${QUORATE_MODULE:?set it to the absolute path of your component file}
        target: /etc/quorate/module.wasm
        read_only: true
    tmpfs: [/tmp]
    healthcheck:
      test: [CMD, quorate, status]
      interval: 30s
      start_period: 2m
      start_interval: 1s

volumes:
  state:
