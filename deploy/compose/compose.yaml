# An Iceberg catalog to try out: one frontend, and MinIO for the tables. In this folder, run
#
#   docker compose up --detach
#   docker compose cp quorate:/var/lib/quorate/meta/secrets/ca.crt .
#   docker compose cp quorate:/var/lib/quorate/meta/secrets/root.password .
#
# Engines on this machine use https://127.0.0.1:8181 with that CA, the warehouse `lake` and the
# credential `root:PASSWORD`. They get the keys of MinIO from the catalog. Those are no secrets, so
# the ports are open for this machine only. module.yaml runs your own module instead.
name: quorate

x-quorate: &quorate
  image: quorate:0.7.0
  pull_policy: never
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]

services:
  minio:
    image: minio/minio:RELEASE.2025-01-20T14-49-07Z
    # A folder is a bucket.
    entrypoint: [sh, -c, "mkdir -p /data/lake && exec minio server /data"]
    environment:
      MINIO_ROOT_USER: quorate
      MINIO_ROOT_PASSWORD: quorate-minio
    ports: ["127.0.0.1:9000:9000"]
    volumes: ["tables:/data"]
    healthcheck:
      test: [CMD, mc, ready, local]
      interval: 2s
      retries: 60

  quorate:
    <<: *quorate
    # Only if the image is missing. Profile-guided optimisation would double the time.
    build: {context: ../..}
    depends_on:
      minio: {condition: service_healthy}
    environment:
      QUORATE_ENGINE_KEYS_FILE: /run/secrets/engine.keys
      QUORATE_TRUSTED_NETWORKS: 10.0.0.0/8;172.16.0.0/12;192.168.0.0/16
      QUORATE_HTTP_HOSTS: quorate
      QUORATE_STORAGE_KEYS_FROM_METADATA: "false"
      AWS_ENDPOINT_URL: http://minio:9000
      AWS_ALLOW_HTTP: "true"
      AWS_REGION: us-east-1
      AWS_ACCESS_KEY_ID: quorate
      AWS_SECRET_ACCESS_KEY: quorate-minio
    secrets: [engine.keys]
    ports: ["127.0.0.1:8181:8181", "127.0.0.1:9030:9030", "127.0.0.1:8030:8030"]
    volumes: ["catalog:/var/lib/quorate"]
    tmpfs: [/tmp]
    healthcheck:
      test: [CMD, quorate, sql, SHOW CATALOGS]
      interval: 30s
      start_period: 2m
      start_interval: 1s

  # Creates the catalog, and ends.
  create-catalog:
    <<: *quorate
    depends_on:
      quorate: {condition: service_healthy}
    volumes: ["catalog:/var/lib/quorate:ro"]
    command:
      - sql
      - --endpoints=https://quorate:9020
      - --ca-file=/var/lib/quorate/meta/secrets/ca.crt
      - --password-file=/var/lib/quorate/meta/secrets/root.password
      - >-
        CREATE EXTERNAL CATALOG IF NOT EXISTS lake PROPERTIES ("type" = "iceberg",
        "iceberg.catalog.warehouse" = "s3://lake/tables",
        "iceberg.catalog.vended-credentials-enabled" = "true")

secrets:
  engine.keys: {file: engine.keys}

volumes:
  catalog:
  tables:
