//! Tests of the comparison of a module's texts, alone and beside system tables.

use super::*;

pub(super) fn add_accounts(
    rows: &mut BTreeMap<String, Vec<Vec<Value>>>,
    relations: &mut Vec<Relation>,
) {
    let accounts = [("T1", 1_i64, "0a"), ("t1", 20, "0b"), ("U", 300, "0c")];
    let accounts = accounts.map(|(name, cents, id)| vec![name.into(), cents.into(), id.into()]);
    rows.insert("bank.accounts".to_owned(), accounts.into());
    let columns = vec![key("name"), typed("cents", ColumnType::Int), key("id")];
    relations.push(Relation { name: RelationName::new("bank", "accounts"), columns });
}

#[test]
fn conditions_compare_the_text_of_a_module_by_bytes() {
    for (condition, cents) in [
        ("name = 't1'", "20"),
        ("name IN ('t1', 'u')", "20"),
        ("name > 'U'", "20"),
        ("name BETWEEN 'A' AND 'Z'", "301"),
        ("name LIKE 't%'", "20"),
        ("CONCAT(name, '') LIKE 't%'", "20"),
        ("name REGEXP '^t'", "20"),
        ("LOCATE('t', name) + INSTR(name, 't') + POSITION('t' IN name) > 0", "20"),
        ("FIND_IN_SET(name, 't1,u') + FIELD(name, 't1') > 0", "20"),
        ("STRCMP(name, 't1') = 0", "20"),
        ("name COLLATE utf8mb4_0900_as_cs = 't1'", "20"),
        ("LOWER(name) = 't1'", "21"),
        ("name COLLATE utf8mb4_general_ci = 't1'", "21"),
        ("name COLLATE utf8mb4_general_ci LIKE 't%'", "21"),
        ("id = '0B'", "20"),
    ] {
        let sql = format!("SELECT SUM(cents) FROM bank.accounts WHERE {condition}");
        assert_eq!(value(&sql), cents, "{condition}");
    }
}

#[test]
fn groups_joins_and_orders_keep_the_keys_of_a_module_apart() {
    for (sql, expected) in [
        ("SELECT SUM(cents) FROM bank.accounts GROUP BY name ORDER BY name", "1 300 20"),
        ("SELECT COUNT(DISTINCT name), MIN(name), MAX(name) FROM bank.accounts", "3|T1|t1"),
        ("SELECT SUM(a.cents) FROM bank.accounts a JOIN bank.accounts b USING (name)", "321"),
        (
            "SELECT cents FROM information_schema.tables, bank.accounts WHERE table_name = name",
            "20",
        ),
        (
            "SELECT table_name FROM information_schema.views UNION SELECT name FROM bank.accounts \
             ORDER BY 1",
            "T1 U t1 v1",
        ),
    ] {
        assert_eq!(answer(sql).join(" "), expected, "{sql}");
    }
}

#[test]
fn names_in_a_system_table_ignore_case_also_beside_the_data_of_a_module() {
    for condition in ["t.table_name = 't2'", "table_name IN ('t2')", "table_name LIKE 't2'"] {
        let sql = format!(
            "SELECT table_name, cents FROM information_schema.tables t, bank.accounts \
             WHERE name = 't1' AND {condition}"
        );
        assert_eq!(value(&sql), "T2|20", "{condition}");
    }
}

#[test]
fn no_query_pretends_to_lock_the_rows_of_a_module() {
    assert_eq!(code("SELECT cents FROM bank.accounts FOR UPDATE"), 1235);
    assert_eq!(value("SELECT table_name FROM information_schema.views FOR UPDATE"), "v1");
}
