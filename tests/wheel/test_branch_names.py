"""In `sql` of a branch or a point in time, the catalog's name means that state."""

import pytest
from quorate import QuorateError
from quorate.frontend import Frontend


@pytest.fixture
def branch(lake, db):
    lake.sql(f"CREATE TABLE {db}.t (n INT, c INT)")
    lake.tag(f"{db}-before")
    yield lake.branch(db)
    lake.open_branch(db).drop()


def definitions(state, db):
    """Returns all that the statements below can change."""
    names = [row["Database"] for row in state.sql("SHOW DATABASES")]
    found = [names, state.sql("SHOW CREATE CATALOG lake")]
    if db in names:
        found.append(state.catalog.load_namespace_properties(db))
        tables = state.catalog.list_tables(db)
        found += [(name, state.catalog.load_table(name).metadata) for name in tables]
    return found


@pytest.mark.parametrize(
    "statement",
    [
        "DROP TABLE lake.DB.t",
        "drop table if exists `lake` . `DB` . `t` force",
        "/* it's a job */ DROP -- don't\n TABLE # '\n lake/**/.DB.t;",
        "/*!40000 DROP TABLE lake.DB.t */",
        "ALTER TABLE lake.DB.t DROP COLUMN c",
        "ALTER TABLE lake.DB.t RENAME u",
        "ALTER TABLE lake.DB.t SET ('a' = 'b')",
        "CREATE TABLE IF NOT EXISTS lake.DB.u (n INT)",
        "CREATE DATABASE IF NOT EXISTS lake.DB_new",
        "CREATE NAMESPACE lake.DB_new",
        "ALTER DATABASE lake.DB SET ('a' = 'b')",
        "DROP SCHEMA lake.DB FORCE",
    ],
)
def test_a_full_name_changes_the_branch_and_not_main(lake, db, branch, statement):
    main, before = definitions(lake, db), definitions(branch, db)
    branch.sql(statement.replace("DB", db))
    assert definitions(lake, db) == main
    assert definitions(branch, db) != before


@pytest.mark.parametrize(
    "statement",
    [
        "ALTER CATALOG lake SET ('comment' = 'x')",
        "ALTER CATALOG 'lake' SET ('comment' = 'x')",
        "DROP CATALOG lake FORCE",
        "RESTORE CATALOG lake TO 'DB-before'",
        "RESTORE DATABASE lake.DB TO 'DB-before'",
        "RESTORE TABLE lake.DB.t TO 'DB-before'",
        "ERASE TABLE lake.DB.t FROM HISTORY",
        "ALTER TABLE lake.DB.t EXECUTE expire_snapshots()",
        "ALTER TABLE lake.DB.t EXECUTE share_folders()",
        "CREATE COMMIT RULE r ON DATABASE lake.DB CHECK (lost_rows = 0)",
        "CREATE WEBHOOK w ON TABLE lake.DB.t TO receiver",
    ],
)
def test_a_statement_that_only_main_can_run_is_refused(lake, db, branch, statement):
    lake.sql(f"ALTER TABLE {db}.t DROP COLUMN c")
    main = definitions(lake, db)
    with pytest.raises(QuorateError) as refusal:
        branch.sql(statement.replace("DB", db))
    assert (refusal.value.code, definitions(lake, db)) == (1235, main), refusal.value


def test_privileges_keep_their_meaning_and_warn(lake, db, branch, caplog):
    def grants():
        return " ".join(str(row) for row in lake.sql(f"SHOW GRANTS FOR ROLE {db}"))

    lake.sql(f"CREATE ROLE {db}")
    branch.sql(f"GRANT SELECT ON TABLE lake.{db}.t TO ROLE {db}")
    assert ("SELECT" in grants(), "lake@" in grants()) == (True, False), grants()
    assert "changes the privileges on the catalog lake" in caplog.text
    branch.sql(f"REVOKE SELECT ON TABLE lake.{db}.t FROM ROLE {db}")
    assert "SELECT" not in grants()


def test_a_point_in_time_is_read_and_not_changed(lake, db, branch):
    past = lake.at(f"{db}-before")
    lake.sql(f"ALTER TABLE {db}.t RENAME u")
    assert [row["Field"] for row in past.sql(f"DESC lake.{db}.t")] == ["n", "c"]
    assert [row["Field"] for row in past.sql(f"SHOW COLUMNS FROM t FROM lake.{db}")] == ["n", "c"]
    listed = f"SELECT TABLE_NAME FROM lake.information_schema.tables WHERE TABLE_SCHEMA = '{db}'"
    for statement in [listed, f"SHOW TABLES FROM lake.{db}"]:
        assert [list(row.values()) for row in past.sql(statement)] == [["t"]]
    with pytest.raises(QuorateError):
        past.sql(f"DROP TABLE lake.{db}.u")
    assert lake.catalog.table_exists(f"{db}.u")


@pytest.mark.parametrize(
    "condition", ["table_catalog = 'lake'", "`TABLE_CATALOG` IN ('a', 'lake')"]
)
def test_information_schema_is_filtered_by_the_name_of_the_catalog(lake, db, condition):
    branch = lake.branch(f"{db}/v1.2")
    branch.sql(f"CREATE TABLE {db}.only_here (n INT)")
    tables = f"SELECT TABLE_NAME FROM lake.information_schema.tables WHERE TABLE_SCHEMA = '{db}'"
    assert branch.sql(f"{tables} AND {condition}") == [{"TABLE_NAME": "only_here"}]
    branch.drop()


def test_statements_about_branches_and_tags_mean_main(lake, db, branch):
    branch.sql(f"CREATE TAG {db}_tag ON CATALOG lake")
    branch.sql(f"DROP TABLE lake.{db}.t")
    assert db in [row["Name"] for row in branch.sql("SHOW BRANCHES FROM lake")]
    branch.sql(f"MERGE BRANCH {db} INTO lake")
    assert f"{db}_tag" in [tag.name for tag in lake.tags()]
    assert not lake.catalog.table_exists(f"{db}.t")


def test_only_a_catalog_is_renamed(lake, db, branch):
    branch.sql("CREATE DATABASE lake.lake")
    branch.sql("CREATE TABLE lake.lake.lake (lake INT) COMMENT 'it\\'s from lake.d.t'")
    branch.sql("ALTER TABLE lake.lake ADD COLUMN `catalog` INT COMMENT 'lake'")
    assert [row["Field"] for row in branch.sql("SHOW COLUMNS FROM lake.lake")] == [
        "lake",
        "catalog",
    ]
    assert [list(row.values()) for row in branch.sql("SHOW TABLES FROM lake")] == [["lake"]]
    comments = "SELECT lake.TABLE_COMMENT FROM lake.information_schema.tables lake"
    assert branch.sql(f"{comments} WHERE TABLE_NAME = 'lake'") == [
        {"TABLE_COMMENT": "it's from lake.d.t"}
    ]
    branch.sql("DROP TABLE lake.lake")
    branch.sql("DROP DATABASE lake")
    assert branch.sql("SHOW DATABASES FROM lake LIKE 'lake'") == []


def test_a_catalog_without_aliases_runs_no_statement_on_main(lake, db, branch, monkeypatch):
    run = Frontend.run

    def run_without_aliases(frontend, catalog, *statements):
        # The catalog of release 0.6.0 takes all before the `@` for the name of a catalog.
        return run(frontend, catalog.replace("=", "_"), *statements)

    monkeypatch.setattr(Frontend, "run", run_without_aliases)
    for statement in [f"DROP TABLE lake.{db}.t", "ALTER CATALOG 'la\\ke' SET ('comment' = 'x')"]:
        with pytest.raises(QuorateError, match="run quorate upgrade"):
            branch.sql(statement)
    branch.sql(f"DROP TABLE {db}.t")
    monkeypatch.undo()
    assert [state.catalog.table_exists(f"{db}.t") for state in (lake, branch)] == [True, False]
