import java.net.InetSocketAddress;
import org.apache.hadoop.hive.conf.HiveConf;
import org.apache.hadoop.hive.metastore.HiveMetaStore;
import org.apache.hadoop.hive.metastore.RetryingHMSHandler;
import org.apache.hadoop.hive.metastore.api.ThriftHiveMetastore.Processor;
import org.apache.thrift.server.TThreadPoolServer;
import org.apache.thrift.transport.TServerSocket;

/** Serves Hive Metastore 2.3 on loopback. Hive's own main class would listen on all addresses. */
public class Metastore2 {
  public static void main(String[] arguments) throws Exception {
    var settings = new HiveConf();
    var handler = new HiveMetaStore.HMSHandler("test", settings, false);
    var processor = new Processor<>(RetryingHMSHandler.getProxy(settings, handler, false));
    var address = new InetSocketAddress("127.0.0.1", Integer.parseInt(arguments[0]));
    var server = new TThreadPoolServer.Args(new TServerSocket(address)).processor(processor);
    new TThreadPoolServer(server).serve();
  }
}
