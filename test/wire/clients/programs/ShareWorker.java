import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Consumes with Java's share consumer: ShareWorker BROKER TOPIC GROUP COUNT. It releases "retry" once, rejects "bad",
 * renews "slow" once, prints "value deliveryCount" for each record that it finishes, and exits after COUNT of them.
 */
public final class ShareWorker {
    public static void main(String[] args) {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", args[2], "share.acknowledgement.mode", "explicit");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[1]));
            boolean hasRenewed = false;
            for (int left = Integer.parseInt(args[3]); left > 0; ) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    int deliveries = record.deliveryCount().orElseThrow();
                    if (record.value().equals("retry") && deliveries == 1) {
                        consumer.acknowledge(record, AcknowledgeType.RELEASE);
                    } else if (record.value().equals("slow") && !hasRenewed) {
                        hasRenewed = true;
                        consumer.acknowledge(record, AcknowledgeType.RENEW);
                    } else {
                        consumer.acknowledge(record, record.value().equals("bad") ? AcknowledgeType.REJECT : AcknowledgeType.ACCEPT);
                        System.out.println(record.value() + " " + deliveries);
                        left--;
                    }
                }
                for (var failure : consumer.commitSync().values()) {
                    if (failure.isPresent()) throw failure.get();
                }
            }
        }
    }
}
