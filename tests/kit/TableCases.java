import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.rest.RESTCompatibilityKitCatalogTests;

/** The kit's cases for tables and namespaces, with two choices for which it has no setting. */
public class TableCases extends RESTCompatibilityKitCatalogTests {
  /** The kit's own location lies outside the warehouse, so the catalog would refuse it. */
  @Override
  protected String baseTableLocation(TableIdentifier table) {
    String folder = System.getProperty("java.io.tmpdir");
    return "file:" + folder + "/" + table.namespace() + "/" + table.name();
  }

  @Override
  protected boolean supportsNamesWithSlashes() {
    return true;
  }
}
