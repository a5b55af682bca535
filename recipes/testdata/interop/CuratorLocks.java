import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.util.Scanner;
import java.util.concurrent.CountDownLatch;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.leader.LeaderSelector;
import org.apache.curator.framework.recipes.leader.LeaderSelectorListenerAdapter;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.retry.RetryOneTime;

/** Drives Curator's locks for TestInteropLocks, with the protocol of kazoo_locks.py. */
public final class CuratorLocks {
  public static void main(String[] args) throws Exception {
    var builder = CuratorFrameworkFactory.builder().connectString(args[0]).retryPolicy(new RetryOneTime(100));
    if (args.length > 1) {
      builder.authorization("digest", args[1].getBytes(UTF_8));
    }
    try (CuratorFramework client = builder.build();
        Scanner input = new Scanner(System.in)) {
      client.start();
      client.blockUntilConnected();
      AutoCloseable held = null;
      while (input.hasNext()) {
        String kind = input.next();
        if (kind.equals("release")) {
          held.close();
        } else {
          held = acquire(client, kind, input.next(), input.nextLong());
        }
        System.out.println(held != null);
      }
    }
  }

  /** Returns what releases the lock, or null after the timeout. */
  private static AutoCloseable acquire(CuratorFramework client, String kind, String path, long ms)
      throws Exception {
    if (kind.equals("latch")) {
      LeaderLatch latch = new LeaderLatch(client, path);
      latch.start();
      return keepIf(latch.await(ms, MILLISECONDS), latch);
    }
    if (kind.equals("selector")) {
      CountDownLatch leads = new CountDownLatch(1);
      LeaderSelector selector = new LeaderSelector(client, path, new LeaderSelectorListenerAdapter() {
        @Override
        public void takeLeadership(CuratorFramework unused) throws InterruptedException {
          leads.countDown();
          Thread.currentThread().join(); // until close interrupts it
        }
      });
      selector.start();
      return keepIf(leads.await(ms, MILLISECONDS), selector);
    }
    InterProcessMutex lock = switch (kind) {
      case "read" -> new InterProcessReadWriteLock(client, path).readLock();
      case "write" -> new InterProcessReadWriteLock(client, path).writeLock();
      default -> new InterProcessMutex(client, path);
    };
    return lock.acquire(ms, MILLISECONDS) ? lock::release : null;
  }

  private static AutoCloseable keepIf(boolean acquired, AutoCloseable attempt) throws Exception {
    if (acquired) {
      return attempt;
    }
    attempt.close();
    return null;
  }
}
