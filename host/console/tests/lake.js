// The content of the cluster that the tests look at.

/** A name that would end each kind of quotes, and that would run as markup. */
export const HOSTILE = `<img src=x onerror=alert(1)>'"\`; --`;
/** The same in backticks, and as a string. The tests do not rely on the console's quoting. */
export const HOSTILE_NAME = "`<img src=x onerror=alert(1)>'\"``; --`";
export const HOSTILE_TEXT = "'<img src=x onerror=alert(1)>''\"`; --'";

const TABLES = {
  shop: ["customers", "products", "returns", "shipments"],
  web: ["clicks", "searches", "sessions"],
};

/**
 * Fills a cluster that has the database `shop`.
 * @param {import("./cluster.js").Cluster} cluster
 */
export async function fill(cluster) {
  const tables = Object.entries(TABLES).flatMap(([database, names]) =>
    names.map((name) => `CREATE TABLE lake.${database}.${name} (id BIGINT, name STRING)`),
  );
  await cluster.sql(
    "ALTER CATALOG lake SET ('history.retention' = '7d', 'history.expire.max-snapshot-age-ms' = '7776000000')",
    "CREATE DATABASE lake.books",
    "CREATE DATABASE lake.web",
    "ALTER DATABASE lake.shop SET ('rule.naming' = 'snake_case')",
    ...tables,
    `CREATE TABLE lake.shop.orders (
       id BIGINT NOT NULL COMMENT 'Number of the order',
       placed TIMESTAMPTZ COMMENT 'End of the checkout',
       country STRING,
       customer STRING,
       total DOUBLE COMMENT 'In euros, with tax'
     ) COMMENT 'One row for each order of the web shop'
     PARTITION BY (country) PROPERTIES ('owner' = 'data-team')`,
  );
  await cluster.fill();
  await cluster.sql(
    "ALTER TABLE lake.shop.orders ADD COLUMN coupon STRING COMMENT 'Code of a discount'",
    "ALTER TABLE lake.shop.orders RENAME COLUMN customer TO buyer",
    "CREATE ROLE analysts COMMENT 'Read the tables of the shop'",
    "GRANT SELECT ON ALL TABLES IN DATABASE lake.shop TO ROLE analysts",
    `ADMIN SET FRONTEND CONFIG ('backup_location' = 'file://${cluster.folder}/backups')`,
  );
}
