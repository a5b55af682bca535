import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.acl.AclOperation;
import org.apache.kafka.common.acl.AclPermissionType;
import org.apache.kafka.common.resource.PatternType;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.resource.ResourceType;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Utils;

/** Runs a Kafka broker and its clients. See runApp for the protocol. */
final class KafkaDriver {
  private static final AtomicLong streamed = new AtomicLong();
  private static final AtomicLong slowestMs = new AtomicLong();

  public static void main(String[] args) {
    Driver.haltAfter(KafkaDriver::run);
  }

  /** Produces and consumes numbered records, also between rounds. */
  private static void stream(Map<String, Object> config) throws Exception {
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.assign(List.of(new TopicPartition("stream", 0)));
    consumer.seekToBeginning(consumer.assignment());
    for (; ; Thread.sleep(50)) {
      long began = System.nanoTime();
      producer.send(new ProducerRecord<>("stream", streamed.toString())).get();
      var records = consumer.poll(Duration.ofMinutes(1));
      if (records.count() != 1 || !records.iterator().next().value().equals(streamed.toString())) {
        throw new AssertionError("lost or duplicated record " + streamed);
      }
      if (streamed.getAndIncrement() > 0) {
        slowestMs.accumulateAndGet((System.nanoTime() - began) / 1_000_000, Math::max);
      }
    }
  }

  private static void run() throws Exception {
    new Thread(() -> kafka.Kafka.main(new String[] {"kafka.properties"})).start();
    var config = Map.<String, Object>of(
        "bootstrap.servers", Utils.loadProps("kafka.properties").get("listeners"),
        "default.api.timeout.ms", 600_000); // includes the start of the broker
    var admin = Admin.create(config);
    var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    var rule = new AccessControlEntry("User:app", "*", AclOperation.READ, AclPermissionType.ALLOW);
    admin.createTopics(List.of(new NewTopic("stream", 1, (short) 1))).all().get();
    new Thread(() -> Driver.haltAfter(() -> stream(config))).start();
    for (int round = 0; System.in.read() >= 0; round++) {
      String topic = "round" + round;
      admin.createTopics(List.of(new NewTopic(topic, 1, (short) 1))).all().get();
      var resource = new ResourcePattern(ResourceType.TOPIC, topic, PatternType.LITERAL);
      admin.createAcls(List.of(new AclBinding(resource, rule))).all().get();
      producer.send(new ProducerRecord<>(topic, "value")).get();
      if (admin.describeAcls(AclBindingFilter.ANY).values().get().size() != round + 1) {
        throw new AssertionError("lost an ACL");
      }
      for (int i = 0; i <= round; i++) {
        consumer.assign(List.of(new TopicPartition("round" + i, 0)));
        consumer.seekToBeginning(consumer.assignment());
        if (consumer.poll(Duration.ofMinutes(1)).count() != 1) {
          throw new AssertionError("lost the record of round " + i);
        }
      }
      for (long before = streamed.get(); streamed.get() == before; ) {
        Thread.sleep(10);
      }
      System.out.printf("verified; %s records streamed, slowest %d ms%n", streamed, slowestMs.getAndSet(0));
    }
  }
}
