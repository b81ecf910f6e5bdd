import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.OpenContext;
import org.apache.flink.api.common.functions.RichMapFunction;
import org.apache.flink.api.common.serialization.SerializationSchema;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.ValueState;
import org.apache.flink.api.common.state.ValueStateDescriptor;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.ParameterTool;

/**
 * Reads orders (id,customer,amount) and writes each customer's running totals (id,count,total) exactly once.
 *
 * <p>Arguments: --bootstrap HOST:PORT, --naming INCREMENTING|POOLING, and Flink settings as --KEY VALUE.
 */
public final class RunningTotals {
  public static void main(String[] args) throws Exception {
    ParameterTool parameters = ParameterTool.fromArgs(args);
    String bootstrap = parameters.getRequired("bootstrap");
    StreamExecutionEnvironment environment =
        StreamExecutionEnvironment.getExecutionEnvironment(Configuration.fromMap(parameters.toMap()));
    environment.enableCheckpointing(500);

    KafkaSource<String> source = KafkaSource.<String>builder()
        .setBootstrapServers(bootstrap)
        .setTopics("orders")
        .setGroupId("running-totals")
        .setProperty("isolation.level", "read_committed")
        .setStartingOffsets(OffsetsInitializer.earliest())
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();

    KafkaSink<Tuple2<String, String>> sink = KafkaSink.<Tuple2<String, String>>builder()
        .setBootstrapServers(bootstrap)
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix("running-totals")
        .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(parameters.getRequired("naming")))
        // Flink's default of one hour exceeds the broker's transaction.max.timeout.ms.
        .setProperty("transaction.timeout.ms", Long.toString(Duration.ofMinutes(15).toMillis()))
        .setRecordSerializer(KafkaRecordSerializationSchema.<Tuple2<String, String>>builder()
            .setTopic("totals")
            .setKeySerializationSchema(new Field(0))
            .setValueSerializationSchema(new Field(1))
            .build())
        .build();

    DataStream<Tuple2<String, String>> totals = environment
        .fromSource(source, WatermarkStrategy.noWatermarks(), "orders")
        .uid("orders")
        .keyBy(order -> order.split(",")[1])
        .map(new AddOrder())
        .uid("add-order");
    InjectedFaults.attach(totals, parameters); // For the test only.
    totals.sinkTo(sink).uid("totals");
    environment.execute("running totals");
  }

  /** Serializes one field of a result. Flink cannot infer the type of a lambda here. */
  record Field(int position) implements SerializationSchema<Tuple2<String, String>> {
    @Override
    public byte[] serialize(Tuple2<String, String> result) {
      return result.<String>getField(position).getBytes(UTF_8);
    }
  }

  static final class AddOrder extends RichMapFunction<String, Tuple2<String, String>> {
    private transient ValueState<long[]> countAndTotal;

    @Override
    public void open(OpenContext context) {
      countAndTotal = getRuntimeContext().getState(new ValueStateDescriptor<>("count-and-total", long[].class));
    }

    @Override
    public Tuple2<String, String> map(String order) throws Exception {
      String[] fields = order.split(",");
      long[] previous = countAndTotal.value() == null ? new long[2] : countAndTotal.value();
      long count = previous[0] + 1;
      long total = previous[1] + Long.parseLong(fields[2]);
      countAndTotal.update(new long[] {count, total});
      return Tuple2.of(fields[1], fields[0] + "," + count + "," + total);
    }
  }
}
