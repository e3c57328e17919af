CREATE DATABASE shop PROPERTIES ("owner" = "ann");
CREATE DATABASE reports;
USE shop;

CREATE TABLE orders (
  id BIGINT NOT NULL,
  day DATE NOT NULL,
  customer BIGINT,
  total DECIMAL(10, 2) DEFAULT "0" COMMENT "with tax; it's \"net\" /* no */",
  address STRUCT<city VARCHAR(40), zip INT>,
  tags ARRAY<VARCHAR(10)>,
  prices MAP<VARCHAR(3), DOUBLE>,
  doubled DOUBLE AS total * 2,
  INDEX by_customer (customer) USING BITMAP COMMENT "few values"
)
DUPLICATE KEY (id, day) COMMENT "all orders"
PARTITION BY RANGE (day) (START ("2024-01-01") END ("2024-04-01") EVERY (INTERVAL 1 MONTH))
DISTRIBUTED BY HASH (id) BUCKETS 4
PROPERTIES ("colocate_with" = "by_order", "bloom_filter_columns" = "customer");
ALTER TABLE orders MODIFY COLUMN address ADD FIELD street VARCHAR(80);
ALTER TABLE orders MODIFY PARTITION p202401 SET ("storage_medium" = "SSD");

CREATE TABLE payments (id BIGINT NOT NULL, number BIGINT NOT NULL AUTO_INCREMENT, paid DATETIME)
PRIMARY KEY (id) DISTRIBUTED BY HASH (id) BUCKETS 4 ORDER BY (paid)
PROPERTIES ("colocate_with" = "by_order");

CREATE TABLE sales (day DATE, city VARCHAR(40), amount BIGINT SUM)
AGGREGATE KEY (day, city) DISTRIBUTED BY HASH (city) ROLLUP (by_city (city, amount));
ALTER TABLE sales RENAME ROLLUP by_city per_city;

CREATE TABLE stores (country VARCHAR(2) NOT NULL, name VARCHAR(40))
UNIQUE KEY (country)
PARTITION BY LIST (country) (PARTITION north VALUES IN ("NO", "SE"))
DISTRIBUTED BY HASH (country);

CREATE TABLE clicks (at DATETIME NOT NULL, page STRING)
PARTITION BY date_trunc("day", at) PROPERTIES ("partition_live_number" = "30");

-- The unit is a year, so that the dumps hardly ever fall into different ones.
CREATE TABLE visits (day DATE NOT NULL, page STRING)
PARTITION BY RANGE (day) ()
PROPERTIES (
  "dynamic_partition.enable" = "true", "dynamic_partition.time_unit" = "YEAR",
  "dynamic_partition.end" = "2", "dynamic_partition.prefix" = "p"
);

CREATE VIEW totals (customer, spent COMMENT "in euros") COMMENT "per customer" AS
  SELECT customer, SUM(total)
  FROM orders
  WHERE address.city <> '*/;'
  GROUP BY customer;

CREATE MATERIALIZED VIEW daily DISTRIBUTED BY HASH (day) REFRESH MANUAL AS
  SELECT day, COUNT(*) AS orders FROM orders GROUP BY day;

-- The dump has these before the objects that they read.
CREATE VIEW big AS SELECT * FROM totals WHERE spent > 100;
CREATE VIEW busy AS SELECT day FROM daily WHERE orders > 10;
CREATE MATERIALIZED VIEW annual REFRESH MANUAL AS
  SELECT year(day) AS number, SUM(orders) AS orders FROM daily GROUP BY year(day);
CREATE VIEW reports.best AS SELECT customer, spent FROM shop.big ORDER BY spent DESC LIMIT 10;
