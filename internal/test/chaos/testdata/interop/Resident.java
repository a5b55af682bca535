import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.ZooKeeper;

/**
 * Sessions that each hold a lock and cache the versions of ROOT/nodes/0 to NODES-1. A node is read
 * again only after its event, so a lost watch leaves the cache stale.
 *
 * <p>Usage: Resident SERVERS ROOT NODES SESSIONS TIMEOUT_MS, with the digest login in $LOGIN. Each
 * line of input gets one line of output: each session's sum of versions, or -1 once it has expired.
 * The line "cut" first closes all connections.
 */
final class Resident implements Watcher {
  private static final ScheduledExecutorService RETRIES = Executors.newSingleThreadScheduledExecutor();

  private final Map<String, Integer> versions = new ConcurrentHashMap<>();
  private final ZooKeeper zk;

  private Resident(String servers, int timeoutMs) throws IOException {
    zk = new ZooKeeper(servers, timeoutMs, event -> {});
    zk.addAuthInfo("digest", System.getenv("LOGIN").getBytes(StandardCharsets.UTF_8));
  }

  public static void main(String[] args) throws Exception {
    List<Resident> all = new ArrayList<>();
    for (int i = 0; i < Integer.parseInt(args[3]); i++) {
      var resident = new Resident(args[0], Integer.parseInt(args[4]));
      resident.zk.create(args[1] + "/locks/java-" + i, null, ZooDefs.Ids.OPEN_ACL_UNSAFE, CreateMode.EPHEMERAL);
      for (int node = 0; node < Integer.parseInt(args[2]); node++) {
        resident.read(args[1] + "/nodes/" + node);
      }
      all.add(resident);
    }
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line = input.readLine(); line != null; line = input.readLine()) {
      var sums = new StringBuilder();
      for (var resident : all) {
        if (line.equals("cut")) {
          resident.cut();
        }
        sums.append(resident.sum()).append(' ');
      }
      System.out.println(sums);
    }
    System.exit(0);
  }

  /** Closes the socket through the hook that ZooKeeper's own tests use. */
  private void cut() throws ReflectiveOperationException {
    Object thread = field(field(zk, "cnxn"), "sendThread");
    var close = thread.getClass().getDeclaredMethod("testableCloseSocket");
    close.setAccessible(true);
    close.invoke(thread);
  }

  private static Object field(Object owner, String name) throws ReflectiveOperationException {
    var field = owner.getClass().getDeclaredField(name);
    field.setAccessible(true);
    return field.get(owner);
  }

  private long sum() {
    return zk.getState().isAlive() ? versions.values().stream().mapToLong(v -> v).sum() : -1;
  }

  private void read(String path) {
    zk.getData(path, this, (code, ignoredPath, context, data, stat) -> {
      if (code == KeeperException.Code.OK.intValue()) {
        versions.put(path, stat.getVersion());
      } else { // the application was told
        RETRIES.schedule(() -> read(path), 200, TimeUnit.MILLISECONDS);
      }
    }, null);
  }

  @Override
  public void process(WatchedEvent event) {
    if (event.getType() != Event.EventType.None) {
      read(event.getPath());
    }
  }
}
