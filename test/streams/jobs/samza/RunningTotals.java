import java.util.HashMap;
import java.util.Map;
import org.apache.samza.application.TaskApplication;
import org.apache.samza.application.descriptors.TaskApplicationDescriptor;
import org.apache.samza.config.MapConfig;
import org.apache.samza.context.Context;
import org.apache.samza.runtime.LocalApplicationRunner;
import org.apache.samza.serializers.KVSerde;
import org.apache.samza.serializers.StringSerde;
import org.apache.samza.storage.kv.KeyValueStore;
import org.apache.samza.system.IncomingMessageEnvelope;
import org.apache.samza.system.OutgoingMessageEnvelope;
import org.apache.samza.system.SystemStream;
import org.apache.samza.system.kafka.descriptors.KafkaSystemDescriptor;
import org.apache.samza.task.InitableTask;
import org.apache.samza.task.MessageCollector;
import org.apache.samza.task.StreamTask;
import org.apache.samza.task.StreamTaskFactory;
import org.apache.samza.task.TaskCoordinator;

/**
 * Reads committed orders (id,customer,amount) and writes each customer's running totals (id,count,total) at least once.
 * The totals are kept in RocksDB, with a changelog.
 *
 * <p>Arguments: the bootstrap servers, then Samza settings as KEY=VALUE.
 */
public final class RunningTotals implements TaskApplication {
  public static void main(String[] args) {
    Map<String, String> settings = new HashMap<>();
    settings.put("app.name", "running-totals");
    settings.put("job.name", "running-totals");
    settings.put("job.default.system", "kafka");
    settings.put("systems.kafka.producer.bootstrap.servers", args[0]);
    settings.put("systems.kafka.producer.acks", "all");
    settings.put("systems.kafka.consumer.bootstrap.servers", args[0]);
    settings.put("systems.kafka.consumer.isolation.level", "read_committed");
    settings.put("systems.kafka.default.stream.samza.offset.default", "oldest");
    // One processor, which needs no ZooKeeper.
    settings.put("processor.id", "0");
    settings.put("job.coordinator.factory", "org.apache.samza.standalone.PassthroughJobCoordinatorFactory");
    settings.put("task.name.grouper.factory", "org.apache.samza.container.grouper.task.SingleContainerGrouperFactory");
    settings.put("task.checkpoint.factory", "org.apache.samza.checkpoint.kafka.KafkaCheckpointManagerFactory");
    settings.put("task.checkpoint.system", "kafka");
    // Restores the store as of the checkpoint, so that replayed input is not counted twice.
    settings.put("task.transactional.state.checkpoint.enabled", "true");
    settings.put("task.transactional.state.restore.enabled", "true");
    settings.put("serializers.registry.string.class", "org.apache.samza.serializers.StringSerdeFactory");
    settings.put("stores.totals.factory", "org.apache.samza.storage.kv.RocksDbKeyValueStorageEngineFactory");
    settings.put("stores.totals.changelog", "kafka.totals-changelog");
    // Samza does not wait for the changelog records of cached writes before it puts the changelog's end in a checkpoint.
    settings.put("stores.totals.write.batch.size", "1");
    settings.put("stores.totals.key.serde", "string");
    settings.put("stores.totals.msg.serde", "string");
    for (int index = 1; index < args.length; index++) {
      String[] setting = args[index].split("=", 2);
      settings.put(setting[0], setting[1]);
    }

    LocalApplicationRunner runner = new LocalApplicationRunner(new RunningTotals(), new MapConfig(settings));
    try {
      runner.run();
      runner.waitForFinish();
    } catch (RuntimeException failure) {
      failure.printStackTrace();
      System.exit(1);
    }
  }

  @Override
  public void describe(TaskApplicationDescriptor application) {
    KafkaSystemDescriptor kafka = new KafkaSystemDescriptor("kafka");
    KVSerde<String, String> strings = KVSerde.of(new StringSerde(), new StringSerde());
    application
        .withInputStream(kafka.getInputDescriptor("orders", strings))
        .withOutputStream(kafka.getOutputDescriptor("totals", strings))
        .withTaskFactory((StreamTaskFactory) AddOrder::new);
  }

  static final class AddOrder implements StreamTask, InitableTask {
    private static final SystemStream OUTPUT = new SystemStream("kafka", "totals");

    private KeyValueStore<String, String> store;

    @Override
    @SuppressWarnings("unchecked")
    public void init(Context context) {
      store = (KeyValueStore<String, String>) context.getTaskContext().getStore("totals");
    }

    @Override
    public void process(IncomingMessageEnvelope envelope, MessageCollector collector, TaskCoordinator coordinator) {
      String[] order = ((String) envelope.getMessage()).split(",");
      String customer = order[1];
      String stored = store.get(customer);
      String[] previous = (stored == null ? "0,0" : stored).split(",");
      String totals = (Long.parseLong(previous[0]) + 1) + "," + (Long.parseLong(previous[1]) + Long.parseLong(order[2]));
      store.put(customer, totals);
      collector.send(new OutgoingMessageEnvelope(OUTPUT, customer, order[0] + "," + totals));
    }
  }
}
