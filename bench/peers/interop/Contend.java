import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;

import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.recipes.atomic.DistributedAtomicLong;
import org.apache.curator.framework.recipes.barriers.DistributedDoubleBarrier;
import org.apache.curator.framework.recipes.locks.InterProcessSemaphoreV2;
import org.apache.curator.framework.recipes.queue.DistributedQueue;
import org.apache.curator.framework.recipes.queue.QueueBuilder;
import org.apache.curator.framework.recipes.queue.QueueConsumer;
import org.apache.curator.framework.recipes.queue.QueueSerializer;
import org.apache.curator.framework.state.ConnectionState;
import org.apache.curator.retry.BoundedExponentialBackoffRetry;
import org.apache.curator.retry.RetryOneTime;

/**
 * Runs Curator's side of the recipe rows. For each input line "RECIPE PARTICIPANTS WARMUP_MS
 * DURATION_MS PATH" it prints the steps completed after the warm-up. The arguments are the servers.
 */
public final class Contend {
    private static final int JOBS_PER_WORKER = 4;

    private final String recipe;
    private final int participants;
    private final String path;
    private final AtomicLong steps = new AtomicLong();
    private final CountDownLatch firstStep = new CountDownLatch(1);

    private Contend(String recipe, int participants, String path) {
        this.recipe = recipe;
        this.participants = participants;
        this.path = path;
    }

    public static void main(String[] servers) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        try {
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                String[] words = line.split(" ");
                Contend run = new Contend(words[0], Integer.parseInt(words[1]), words[4]);
                System.out.println(run.measure(servers, Long.parseLong(words[2]), Long.parseLong(words[3])));
            }
        } catch (Exception e) {
            e.printStackTrace();
            System.exit(1);
        }
        System.exit(0);
    }

    private long measure(String[] servers, long warmupMs, long durationMs) throws Exception {
        List<CuratorFramework> clients = new ArrayList<>();
        for (int i = 0; i < participants; i++) {
            clients.add(CuratorFrameworkFactory.builder().connectString(servers[i % servers.length])
                .ensembleTracker(false).retryPolicy(new RetryOneTime(10)).build());
            clients.get(i).start();
        }
        for (CuratorFramework client : clients) {
            client.blockUntilConnected();
        }
        clients.get(0).create().forPath(path);
        ExecutorService threads = Executors.newCachedThreadPool();
        List<Future<?>> running = new ArrayList<>();
        List<Callable<Object>> closing = new ArrayList<>();
        for (CuratorFramework client : clients) {
            running.add(threads.submit(() -> {
                try {
                    participate(client);
                } finally {
                    firstStep.countDown();
                }
                return null;
            }));
            closing.add(Executors.callable((Runnable) client::close));
        }
        firstStep.await();
        Thread.sleep(warmupMs);
        long before = steps.get();
        Thread.sleep(durationMs);
        long done = steps.get() - before;
        for (Future<?> participant : running) {
            if (!participant.cancel(true)) {
                participant.get(); // throws its failure
            }
        }
        threads.invokeAll(closing);
        threads.shutdown();
        return done;
    }

    private void count() {
        steps.incrementAndGet();
        firstStep.countDown();
    }

    /** Repeats the recipe's step until the thread is interrupted. */
    private void participate(CuratorFramework client) throws Exception {
        InterProcessSemaphoreV2 semaphore = new InterProcessSemaphoreV2(client, path + "/semaphore", participants / 2);
        DistributedAtomicLong counter =
            new DistributedAtomicLong(client, path + "/counter", new BoundedExponentialBackoffRetry(10, 1000, 29));
        for (int generation = 0; !Thread.interrupted(); generation++) {
            switch (recipe) {
                case "queue" -> new Worker(client).run();
                case "semaphore" -> semaphore.acquire().close();
                case "counter" -> {
                    if (!counter.increment().succeeded()) {
                        continue;
                    }
                }
                case "barrier" -> {
                    DistributedDoubleBarrier barrier = new DistributedDoubleBarrier(client, path + "/" + generation, participants);
                    barrier.enter();
                    barrier.leave();
                }
                default -> throw new IllegalArgumentException(recipe);
            }
            count();
        }
    }

    /** Consumes jobs at least once, and adds a new one for each. */
    private final class Worker implements QueueConsumer<byte[]>, QueueSerializer<byte[]> {
        private final DistributedQueue<byte[]> queue;

        Worker(CuratorFramework client) {
            queue = QueueBuilder.builder(client, this, this, path + "/items").lockPath(path + "/locks").buildQueue();
        }

        void run() throws Exception {
            try (queue) {
                queue.start();
                for (int i = 0; i < JOBS_PER_WORKER; i++) {
                    queue.put(new byte[1]);
                }
                Thread.sleep(Long.MAX_VALUE);
            }
        }

        @Override
        public void consumeMessage(byte[] job) throws Exception {
            queue.put(job);
            count();
        }

        @Override
        public void stateChanged(CuratorFramework client, ConnectionState state) {}

        @Override
        public byte[] serialize(byte[] job) {
            return job;
        }

        @Override
        public byte[] deserialize(byte[] job) {
            return job;
        }
    }
}
