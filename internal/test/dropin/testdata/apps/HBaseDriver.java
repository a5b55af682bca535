import java.util.List;
import org.apache.hadoop.hbase.HBaseConfiguration;
import org.apache.hadoop.hbase.LocalHBaseCluster;
import org.apache.hadoop.hbase.TableName;
import org.apache.hadoop.hbase.client.ColumnFamilyDescriptorBuilder;
import org.apache.hadoop.hbase.client.ConnectionFactory;
import org.apache.hadoop.hbase.client.Get;
import org.apache.hadoop.hbase.client.Put;
import org.apache.hadoop.hbase.client.TableDescriptorBuilder;

/** Runs an HBase master, a region server and a client. See runApp for the protocol. */
final class HBaseDriver {
  public static void main(String[] args) {
    Driver.haltAfter(HBaseDriver::run);
  }

  private static void run() throws Exception {
    var config = HBaseConfiguration.create();
    config.set("hbase.zookeeper.quorum", System.getProperty("quorum"));
    config.set("hbase.unsafe.stream.capability.enforce", "false");
    config.set("hbase.wal.provider", "filesystem");
    for (String role : List.of("hbase.master", "hbase.regionserver")) {
      config.set(role + ".ipc.address", "127.0.0.1");
      config.set(role + ".port", "0");
      config.set(role + ".info.port", "-1");
    }
    config.set("hbase.master.hostname", "localhost");
    config.set("hbase.unsafe.regionserver.hostname", "localhost");
    var cluster = new LocalHBaseCluster(config);
    cluster.startup();
    var connection = ConnectionFactory.createConnection(config);
    byte[] key = {'k'};
    for (int round = 0; System.in.read() >= 0; round++) {
      var name = TableName.valueOf("round" + round);
      var table = TableDescriptorBuilder.newBuilder(name);
      table.setColumnFamily(ColumnFamilyDescriptorBuilder.of(key));
      connection.getAdmin().createTable(table.build());
      connection.getTable(name).put(new Put(key).addColumn(key, key, key));
      for (int i = 0; i <= round; i++) {
        if (!connection.getTable(TableName.valueOf("round" + i)).exists(new Get(key))) {
          throw new AssertionError("lost the row of round " + i);
        }
      }
      System.out.println("verified");
    }
  }
}
