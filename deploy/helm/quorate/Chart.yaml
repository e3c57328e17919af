apiVersion: v2
name: quorate
description: A replicated Iceberg catalog that needs no database
type: application
# Both are the version of the program.
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">=1.27.0-0"
keywords: [iceberg, catalog, lakehouse]
