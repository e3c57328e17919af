shop:
  target: lake
  outputs:
    lake:
      type: duckdb
      extensions: [iceberg, httpfs]
      database: lake
      schema: analytics
      attach:
        - path: lake
          alias: lake
          type: iceberg
          options:
            endpoint: "{{ env_var('QUORATE_URI') }}"
            authorization_type: none
            remove_files_on_delete: false
          capabilities:
            supports_drop_cascade: false
            supports_transactions: false
