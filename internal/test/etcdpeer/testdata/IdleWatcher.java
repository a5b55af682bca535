import static java.nio.charset.StandardCharsets.UTF_8;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchResponse;

/** Watches keys with jetcd. Arguments: ADDRESS REVISION KEY...; a key that ends in / is a prefix. */
public final class IdleWatcher {
  private IdleWatcher() {}

  public static void main(String[] args) throws InterruptedException {
    Client client = Client.builder().endpoints("http://" + args[0]).build();
    for (int i = 2; i < args.length; i++) {
      WatchOption option =
          WatchOption.builder()
              .withRevision(Long.parseLong(args[1]))
              .isPrefix(args[i].endsWith("/"))
              .withCreateNotify(true)
              .build();
      client
          .getWatchClient()
          .watch(
              ByteSequence.from(args[i], UTF_8),
              option,
              IdleWatcher::print,
              error -> System.err.println("jetcd: " + error),
              () -> System.out.println("closed"));
    }
    Thread.currentThread().join();
  }

  private static void print(WatchResponse response) {
    if (response.isCreatedNotify()) {
      System.out.println("watching");
    }
    response.getEvents().forEach(e -> System.out.println(e.getKeyValue().getKey().toString(UTF_8)));
  }
}
