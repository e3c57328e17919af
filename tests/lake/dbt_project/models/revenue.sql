SELECT sum(total) AS total FROM {{ ref('latest') }}
