import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.transaction.CuratorTransactionResult;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedBarrier;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.cache.CuratorCache;
import org.apache.curator.framework.recipes.cache.CuratorCacheListener;
import org.apache.curator.framework.recipes.cache.TreeCache;
import org.apache.curator.framework.recipes.leader.LeaderLatch;
import org.apache.curator.framework.recipes.locks.InterProcessMutex;
import org.apache.curator.framework.recipes.locks.InterProcessReadWriteLock;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.locks.Lease;
import org.apache.curator.framework.recipes.nodes.GroupMember;
import org.apache.curator.framework.recipes.nodes.PersistentNode;
import org.apache.curator.framework.recipes.queue.SimpleDistributedQueue;
import org.apache.curator.framework.recipes.shared.SharedCount;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.RetryOneTime;
import org.apache.zookeeper.AddWatchMode;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;
import org.apache.zookeeper.data.Stat;

/** Uses Curator's recipes and prints for each check whether it holds. The argument is the servers' addresses. */
public class Recipes {
    private static String servers;

    public static void main(String[] args) throws Exception {
        servers = args[0];
        try (CuratorFramework a = connect(servers); CuratorFramework b = connect(servers)) {
            check("create-with-parents", () -> {
                a.create().creatingParentContainersIfNeeded().forPath("/parents/of/node", bytes("data"));
                same("data", text(a.getData().forPath("/parents/of/node")));
            });
            check("create-protected", () -> {
                String path = a.create().creatingParentsIfNeeded().withProtection()
                    .withMode(CreateMode.EPHEMERAL_SEQUENTIAL).forPath("/protected/node-");
                that(path.startsWith("/protected/_c_") && path.endsWith("-node-0000000000"), path);
            });
            check("create-idempotent", () -> {
                a.create().idempotent().forPath("/idempotent", bytes("x"));
                a.create().idempotent().forPath("/idempotent", bytes("x"));
                a.setData().idempotent().withVersion(0).forPath("/idempotent", bytes("y"));
                a.setData().idempotent().withVersion(0).forPath("/idempotent", bytes("y"));
                a.delete().idempotent().forPath("/idempotent");
                a.delete().idempotent().forPath("/idempotent");
            });
            check("create-in-background", () -> {
                CompletableFuture<Integer> code = new CompletableFuture<>();
                a.create().inBackground((client, event) -> code.complete(event.getResultCode())).forPath("/background");
                same(0, code.get(10, TimeUnit.SECONDS));
            });
            check("delete-with-children", () -> {
                a.create().creatingParentsIfNeeded().forPath("/deleted/with/children");
                a.delete().guaranteed().deletingChildrenIfNeeded().forPath("/deleted");
                same(null, a.checkExists().forPath("/deleted"));
            });
            check("transaction", () -> {
                List<CuratorTransactionResult> results = a.transaction().forOperations(
                    a.transactionOp().create().forPath("/transaction", bytes("one")),
                    a.transactionOp().setData().withVersion(0).forPath("/transaction", bytes("two")),
                    a.transactionOp().check().withVersion(1).forPath("/transaction"));
                same(1, results.get(1).getResultStat().getVersion());
                same(results.get(1).getResultStat().getMzxid(), a.checkExists().forPath("/transaction").getCzxid());
            });
            check("transaction-without-effect", () -> {
                try {
                    a.transaction().forOperations(
                        a.transactionOp().create().forPath("/half"),
                        a.transactionOp().delete().forPath("/nowhere"));
                    that(false, "the transaction succeeded");
                } catch (KeeperException.NoNodeException e) {
                    same(List.of(0, -101), e.getResults().stream()
                        .map(r -> ((org.apache.zookeeper.OpResult.ErrorResult) r).getErr()).toList());
                }
                same(null, a.checkExists().forPath("/half"));
            });
            check("ttl", () -> {
                Stat stat = new Stat();
                a.create().withTtl(600_000).storingStatIn(stat).withMode(CreateMode.PERSISTENT_WITH_TTL).forPath("/ttl", bytes("x"));
                same(1, stat.getDataLength());
                that(a.create().withTtl(600_000).withMode(CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL).forPath("/ttl-").length() == 15, "length");
            });
            check("access-control", () -> {
                List<ACL> mine = List.of(new ACL(31, new Id("auth", "")));
                try (CuratorFramework bob = CuratorFrameworkFactory.builder().connectString(servers).retryPolicy(new RetryOneTime(100))
                        .authorization("digest", bytes("bob:secret")).build()) {
                    bob.start();
                    bob.create().withACL(mine).forPath("/bob", bytes("private"));
                    same("private", text(bob.getData().forPath("/bob")));
                    same("digest", bob.getACL().forPath("/bob").get(0).getId().getScheme());
                }
                a.sync().forPath("/bob");
                try {
                    a.getData().forPath("/bob");
                    that(false, "another client could read the node");
                } catch (KeeperException.NoAuthException expected) {
                }
            });

            check("mutex", () -> {
                InterProcessMutex first = new InterProcessMutex(a, "/mutex"), second = new InterProcessMutex(b, "/mutex");
                first.acquire();
                first.acquire(); // again by the same thread
                that(!second.acquire(300, TimeUnit.MILLISECONDS), "two hold the mutex");
                first.release();
                first.release();
                that(second.acquire(10, TimeUnit.SECONDS), "the mutex is not free");
                second.release();
            });
            check("read-write-lock", () -> {
                InterProcessReadWriteLock first = new InterProcessReadWriteLock(a, "/rw"), second = new InterProcessReadWriteLock(b, "/rw");
                first.readLock().acquire();
                that(second.readLock().acquire(10, TimeUnit.SECONDS), "readers exclude each other");
                second.readLock().release();
                that(!second.writeLock().acquire(300, TimeUnit.MILLISECONDS), "a writer beside a reader");
                first.readLock().release();
                that(second.writeLock().acquire(10, TimeUnit.SECONDS), "the lock is not free");
                that(!first.readLock().acquire(300, TimeUnit.MILLISECONDS), "a reader beside a writer");
                second.writeLock().release();
            });
            check("semaphore", () -> {
                InterProcessSemaphoreV2 first = new InterProcessSemaphoreV2(a, "/semaphore", 2), second = new InterProcessSemaphoreV2(b, "/semaphore", 2);
                Lease lease = first.acquire();
                that(second.acquire(10, TimeUnit.SECONDS) != null, "no second lease");
                same(null, second.acquire(300, TimeUnit.MILLISECONDS));
                first.returnLease(lease);
                that(second.acquire(10, TimeUnit.SECONDS) != null, "the lease was not returned");
            });
            check("leader-latch", () -> {
                LeaderLatch first = new LeaderLatch(a, "/latch", "first"), second = new LeaderLatch(b, "/latch", "second");
                first.start();
                that(first.await(10, TimeUnit.SECONDS), "nobody leads");
                second.start();
                eventually(() -> second.getParticipants().size() == 2);
                that(!second.hasLeadership(), "two leaders");
                same("first", second.getLeader().getId());
                first.close();
                that(second.await(10, TimeUnit.SECONDS), "nobody follows");
                second.close();
            });
            check("barriers", () -> {
                DistributedBarrier barrier = new DistributedBarrier(a, "/barrier");
                barrier.setBarrier();
                b.sync().forPath("/barrier");
                that(!new DistributedBarrier(b, "/barrier").waitOnBarrier(300, TimeUnit.MILLISECONDS), "the barrier is open");
                barrier.removeBarrier();
                that(new DistributedBarrier(b, "/barrier").waitOnBarrier(10, TimeUnit.SECONDS), "the barrier is closed");
                CompletableFuture<Boolean> other = later(() -> new DistributedDoubleBarrier(b, "/double", 2).enter(10, TimeUnit.SECONDS));
                that(new DistributedDoubleBarrier(a, "/double", 2).enter(10, TimeUnit.SECONDS), "only one came");
                that(other.get(), "only one came");
            });
            check("atomic-counter", () -> {
                List<CompletableFuture<Boolean>> done = new ArrayList<>();
                for (CuratorFramework client : List.of(a, b)) {
                    done.add(later(() -> {
                        DistributedAtomicLong counter = new DistributedAtomicLong(client, "/counter", new RetryOneTime(10));
                        for (int n = 0; n < 20;) {
                            n += counter.increment().succeeded() ? 1 : 0;
                        }
                        return true;
                    }));
                }
                for (CompletableFuture<Boolean> one : done) {
                    one.get(60, TimeUnit.SECONDS);
                }
                a.sync().forPath("/counter");
                same(40L, new DistributedAtomicLong(a, "/counter", new RetryOneTime(10)).get().postValue());
            });
            check("shared-count", () -> {
                try (SharedCount first = new SharedCount(a, "/count", 1); SharedCount second = new SharedCount(b, "/count", 1)) {
                    first.start();
                    second.start();
                    first.setCount(7);
                    eventually(() -> second.getCount() == 7);
                    that(second.trySetCount(second.getVersionedValue(), 8), "the value is the newest");
                    eventually(() -> first.getCount() == 8);
                }
            });
            check("queue", () -> {
                SimpleDistributedQueue queue = new SimpleDistributedQueue(a, "/queue");
                for (String item : List.of("one", "two", "three")) {
                    queue.offer(bytes(item));
                }
                b.sync().forPath("/queue");
                SimpleDistributedQueue other = new SimpleDistributedQueue(b, "/queue");
                same(List.of("one", "two", "three"), List.of(text(other.take()), text(other.take()), text(other.take())));
                same(null, other.poll(100, TimeUnit.MILLISECONDS));
            });
            check("group-member", () -> {
                try (GroupMember first = new GroupMember(a, "/group", "first"); GroupMember second = new GroupMember(b, "/group", "second")) {
                    first.start();
                    second.start();
                    eventually(() -> first.getCurrentMembers().size() == 2);
                }
            });
            check("persistent-watch", () -> {
                BlockingQueue<String> events = new LinkedBlockingQueue<>();
                a.create().forPath("/watched");
                a.watchers().add().withMode(AddWatchMode.PERSISTENT_RECURSIVE)
                    .usingWatcher((org.apache.zookeeper.Watcher) e -> events.add(e.getType() + " " + e.getPath())).forPath("/watched");
                b.create().forPath("/watched/child");
                b.setData().forPath("/watched/child", bytes("x"));
                b.delete().forPath("/watched/child");
                for (String want : List.of("NodeCreated", "NodeDataChanged", "NodeDeleted")) {
                    same(want + " /watched/child", events.poll(10, TimeUnit.SECONDS));
                }
            });
            check("cache", () -> {
                a.create().creatingParentsIfNeeded().forPath("/cached/before", bytes("x"));
                try (CuratorCache cache = CuratorCache.build(a, "/cached")) {
                    BlockingQueue<String> events = new LinkedBlockingQueue<>();
                    cache.listenable().addListener(CuratorCacheListener.builder().afterInitialized()
                        .forAll((type, before, after) -> events.add(type + " " + (after == null ? before : after).getPath())).build());
                    CompletableFuture<Void> complete = new CompletableFuture<>();
                    cache.listenable().addListener(CuratorCacheListener.builder().forInitialized(() -> complete.complete(null)).build());
                    cache.start();
                    complete.get(10, TimeUnit.SECONDS);
                    same("x", text(cache.get("/cached/before").get().getData()));
                    // The cache reads the node after each event, so it would merge changes that follow too soon.
                    b.create().forPath("/cached/new");
                    same("NODE_CREATED /cached/new", events.poll(10, TimeUnit.SECONDS));
                    b.setData().forPath("/cached/new", bytes("y"));
                    same("NODE_CHANGED /cached/new", events.poll(10, TimeUnit.SECONDS));
                    b.delete().forPath("/cached/new");
                    same("NODE_DELETED /cached/new", events.poll(10, TimeUnit.SECONDS));
                }
            });
            check("tree-cache", () -> {
                a.create().creatingParentsIfNeeded().forPath("/tree/branch/leaf", bytes("green"));
                try (TreeCache cache = new TreeCache(b, "/tree")) {
                    cache.start();
                    eventually(() -> cache.getCurrentData("/tree/branch/leaf") != null);
                    a.setData().forPath("/tree/branch/leaf", bytes("red"));
                    eventually(() -> text(cache.getCurrentData("/tree/branch/leaf").getData()).equals("red"));
                }
            });
            check("persistent-node", () -> {
                try (PersistentNode node = new PersistentNode(a, CreateMode.EPHEMERAL, false, "/persistent", bytes("x"))) {
                    node.start();
                    that(node.waitForInitialCreate(10, TimeUnit.SECONDS), "not created");
                    b.sync().forPath("/persistent");
                    b.delete().forPath("/persistent");
                    eventually(() -> b.checkExists().forPath("/persistent") != null);
                }
            });
            check("broken-connection", () -> brokenConnection(b));
            check("expired-session", () -> expiredSession(b));
        }
        System.exit(0); // Curator's threads may go on
    }

    /** A client whose connection breaks keeps its session, its lock and its ephemeral node, and its cache catches up. */
    private static void brokenConnection(CuratorFramework other) throws Exception {
        try (Link link = new Link(servers.split(",")[0]); CuratorFramework client = connect(link.address())) {
            BlockingQueue<ConnectionState> states = new LinkedBlockingQueue<>();
            client.getConnectionStateListenable().addListener((c, state) -> states.add(state));
            client.create().forPath("/broken");
            client.create().withMode(CreateMode.EPHEMERAL).forPath("/broken/mine");
            InterProcessMutex mutex = new InterProcessMutex(client, "/broken-mutex");
            mutex.acquire();
            try (CuratorCache cache = CuratorCache.build(client, "/broken")) {
                cache.start();
                eventually(() -> cache.get("/broken/mine").isPresent());
                long session = client.getZookeeperClient().getZooKeeper().getSessionId();
                states.clear();
                link.cut();
                same(ConnectionState.SUSPENDED, states.poll(10, TimeUnit.SECONDS));
                other.create().forPath("/broken/meanwhile");
                other.sync().forPath("/broken");
                that(!new InterProcessMutex(other, "/broken-mutex").acquire(300, TimeUnit.MILLISECONDS), "the mutex was lost");
                link.mend();
                same(ConnectionState.RECONNECTED, states.poll(10, TimeUnit.SECONDS));
                same(session, client.getZookeeperClient().getZooKeeper().getSessionId());
                eventually(() -> cache.get("/broken/meanwhile").isPresent());
                that(client.checkExists().forPath("/broken/mine") != null, "the ephemeral node was lost");
            }
            mutex.release();
        }
    }

    /** A client whose session has expired gets a new one, and its persistent node returns. */
    private static void expiredSession(CuratorFramework other) throws Exception {
        try (CuratorFramework client = connect(servers)) {
            BlockingQueue<ConnectionState> states = new LinkedBlockingQueue<>();
            client.getConnectionStateListenable().addListener((c, state) -> states.add(state));
            try (PersistentNode node = new PersistentNode(client, CreateMode.EPHEMERAL, false, "/expired", bytes("x"))) {
                node.start();
                that(node.waitForInitialCreate(10, TimeUnit.SECONDS), "not created");
                long session = client.getZookeeperClient().getZooKeeper().getSessionId();
                client.getZookeeperClient().getZooKeeper().getTestable().injectSessionExpiration();
                eventually(() -> states.contains(ConnectionState.LOST) && states.contains(ConnectionState.RECONNECTED));
                that(client.getZookeeperClient().getZooKeeper().getSessionId() != session, "the session is the old one");
                eventually(() -> {
                    other.sync().forPath("/expired");
                    Stat stat = other.checkExists().forPath("/expired");
                    return stat != null && stat.getEphemeralOwner() == client.getZookeeperClient().getZooKeeper().getSessionId();
                });
            }
        }
    }

    private static CuratorFramework connect(String addresses) throws Exception {
        CuratorFramework client = CuratorFrameworkFactory.newClient(addresses, 15_000, 10_000, new RetryOneTime(200));
        client.start();
        that(client.blockUntilConnected(20, TimeUnit.SECONDS), "not connected");
        return client;
    }

    private interface Check {
        void run() throws Exception;
    }

    private static void check(String name, Check check) {
        try {
            check.run();
            System.out.println("ok " + name);
        } catch (Throwable e) {
            e.printStackTrace();
            System.out.println("failed " + name + ": " + e.toString().replace('\n', ' '));
        }
    }

    private static void that(boolean holds, String otherwise) {
        if (!holds) {
            throw new AssertionError(otherwise);
        }
    }

    private static void same(Object want, Object got) {
        that(Objects.equals(want, got), "want " + want + ", got " + got);
    }

    private static void eventually(Callable<Boolean> holds) throws Exception {
        for (long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(20); !holds.call(); Thread.sleep(20)) {
            that(System.nanoTime() < end, "not within 20 seconds");
        }
    }

    private static <T> CompletableFuture<T> later(Callable<T> call) {
        return CompletableFuture.supplyAsync(() -> {
            try {
                return call.call();
            } catch (Exception e) {
                throw new RuntimeException(e);
            }
        }, runnable -> new Thread(runnable).start());
    }

    private static byte[] bytes(String text) {
        return text.getBytes(java.nio.charset.StandardCharsets.UTF_8);
    }

    private static String text(byte[] bytes) {
        return new String(bytes, java.nio.charset.StandardCharsets.UTF_8);
    }

    /** Passes connections on to a server until it is cut. */
    private static class Link implements AutoCloseable {
        private final ServerSocket listener = new ServerSocket(0, 50, InetAddress.getLoopbackAddress());
        private final ConcurrentLinkedQueue<Socket> sockets = new ConcurrentLinkedQueue<>();
        private final String host;
        private final int port;
        private volatile boolean isCut;

        Link(String server) throws IOException {
            host = server.split(":")[0];
            port = Integer.parseInt(server.split(":")[1]);
            start(() -> {
                while (true) {
                    Socket client = listener.accept();
                    sockets.add(client);
                    if (isCut) {
                        client.close();
                        continue;
                    }
                    Socket upstream = new Socket(host, port);
                    sockets.add(upstream);
                    start(() -> pass(client, upstream));
                    start(() -> pass(upstream, client));
                }
            });
        }

        private static void pass(Socket from, Socket to) throws IOException {
            try (from; to) {
                from.getInputStream().transferTo(to.getOutputStream());
            }
        }

        private static void start(Check work) {
            Thread thread = new Thread(() -> {
                try {
                    work.run();
                } catch (Exception closed) {
                }
            });
            thread.setDaemon(true);
            thread.start();
        }

        String address() {
            return "127.0.0.1:" + listener.getLocalPort();
        }

        void cut() throws IOException {
            isCut = true;
            for (Socket socket : sockets) {
                socket.close();
            }
        }

        void mend() {
            isCut = false;
        }

        @Override
        public void close() throws IOException {
            listener.close();
            cut();
        }
    }
}
