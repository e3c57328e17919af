apiVersion: v2
name: quorate
description: A replicated host for WebAssembly state machines, with an Iceberg catalog
type: application
# Both are the version of the program.
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.27.0-0"
keywords: [raft, webassembly, iceberg, catalog, lakehouse]
