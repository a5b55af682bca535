import java.util.List;
import java.util.Map;
import org.apache.storm.cluster.ClusterStateContext;
import org.apache.storm.cluster.ClusterUtils;
import org.apache.storm.cluster.DaemonType;
import org.apache.storm.generated.NimbusSummary;
import org.apache.storm.utils.Utils;

/** Uses Storm's cluster state as Nimbus and a worker do. See runApp for the protocol. */
final class StormDriver {
  public static void main(String[] args) {
    Driver.haltAfter(StormDriver::run);
  }

  private static void run() throws Exception {
    Map<String, Object> config = Utils.readDefaultConfig();
    config.put("storm.zookeeper.servers", List.of("localhost"));
    config.put("storm.zookeeper.port", Integer.getInteger("port"));
    config.put("storm.zookeeper.retry.times", 20);
    var context = new ClusterStateContext(DaemonType.NIMBUS, config);
    var state = ClusterUtils.mkStormClusterState(config, context);
    state.addNimbusHost("nimbus", new NimbusSummary("localhost", 1, 0, true, "test"));
    for (int round = 0; System.in.read() >= 0; round++) {
      state.reportError("round" + round, "bolt", "localhost", 1L, new Exception("reported"));
      for (int i = 0; i <= round; i++) {
        if (state.errors("round" + i, "bolt").isEmpty()) {
          throw new AssertionError("lost the report of round " + i);
        }
      }
      while (state.nimbuses().size() != 1) {
        Thread.sleep(100);
      }
      System.out.println("verified");
    }
  }
}
