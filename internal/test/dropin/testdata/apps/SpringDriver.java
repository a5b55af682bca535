import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryForever;
import org.springframework.integration.leader.DefaultCandidate;
import org.springframework.integration.zookeeper.leader.LeaderInitiator;
import org.springframework.integration.zookeeper.lock.ZookeeperLockRegistry;
import org.springframework.integration.zookeeper.metadata.ZookeeperMetadataStore;

/** Uses Spring Integration's locks, metadata store and election. See runApp for the protocol. */
final class SpringDriver {
  public static void main(String[] args) {
    Driver.haltAfter(SpringDriver::run);
  }

  private static void run() throws Exception {
    var client = CuratorFrameworkFactory.newClient(System.getProperty("quorum"), new RetryForever(500));
    client.start();
    var writer = new ZookeeperMetadataStore(client);
    writer.start();
    var reader = new ZookeeperMetadataStore(client);
    reader.start();
    var election = new LeaderInitiator(client, new DefaultCandidate());
    election.start();
    var held = new ZookeeperLockRegistry(client).obtain("held");
    held.lock();
    var rival = new ZookeeperLockRegistry(client).obtain("held");
    for (int round = 0; System.in.read() >= 0; round++) {
      writer.put("round" + round, "value");
      for (int i = 0; i <= round; i++) {
        while (!"value".equals(reader.get("round" + i)) || !election.getContext().isLeader()) {
          Thread.sleep(100);
        }
      }
      if (rival.tryLock(1, TimeUnit.SECONDS)) {
        throw new AssertionError("the lock was lost");
      }
      System.out.println("verified");
    }
  }
}
