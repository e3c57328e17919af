{{ config(materialized='incremental', unique_key='id') }}
SELECT id, total FROM {{ source('shop', 'orders') }}
