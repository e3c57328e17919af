# A cluster of your own module to try out: one frontend. In this folder, run
#
#   QUORATE_MODULE=/path/to/your.wasm docker compose -f module.yaml up
#
# A service takes calls at http://127.0.0.1:8181/modules/NAME, and the console is at
# http://127.0.0.1:8030. The user is `root`, with the password `quorate`. That is no secret, so the
# ports are open for this machine only. Only the first start reads the file: to replace the module,
# publish the new one.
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
      QUORATE_ROOT_PASSWORD_FILE: /run/secrets/root.password
      QUORATE_TRUSTED_NETWORKS: 10.0.0.0/8;172.16.0.0/12;192.168.0.0/16
      QUORATE_HTTP_HOSTS: quorate
      QUORATE_STORAGE_KEYS_FROM_METADATA: "false"
    secrets: [root.password]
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
      test: [CMD, quorate, status, --password-file, /run/secrets/root.password]
      interval: 30s
      start_period: 2m
      start_interval: 1s

secrets:
  root.password: {file: root.password}

volumes:
  state:
