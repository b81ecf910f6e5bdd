import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.KTable;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * Joins each order with its customer's region, and counts the orders of each region.
 *
 * <p>Arguments: Kafka Streams settings as KEY=VALUE, including bootstrap.servers.
 */
public final class OrdersByRegion {
  public static void main(String[] args) {
    Properties settings = new Properties();
    settings.put(StreamsConfig.APPLICATION_ID_CONFIG, "regions");
    settings.put(StreamsConfig.PROCESSING_GUARANTEE_CONFIG, StreamsConfig.EXACTLY_ONCE_V2);
    settings.put(StreamsConfig.DEFAULT_KEY_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    settings.put(StreamsConfig.DEFAULT_VALUE_SERDE_CLASS_CONFIG, Serdes.StringSerde.class);
    // Without a cache every update is emitted, so the output does not depend on when commits happen.
    settings.put(StreamsConfig.STATESTORE_CACHE_MAX_BYTES_CONFIG, 0);
    for (String argument : args) {
      String[] setting = argument.split("=", 2);
      settings.put(setting[0], setting[1]);
    }

    StreamsBuilder builder = new StreamsBuilder();
    KTable<String, String> regions = builder.table("customers", Materialized.as("customers"));
    KStream<String, String> joined =
        builder.<String, String>stream("orders").join(regions, (order, region) -> order + "," + region);
    joined.to("joined");
    joined
        .groupBy((customer, order) -> order.substring(order.lastIndexOf(',') + 1))
        .count(Materialized.as("counts"))
        .toStream()
        .mapValues(count -> Long.toString(count))
        .to("counts");

    KafkaStreams streams = new KafkaStreams(builder.build(), settings);
    streams.setStateListener((state, previous) -> {
      if (state == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
    });
    Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
    streams.start();
  }
}
