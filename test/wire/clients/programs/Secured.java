// Tries logins with Apache Kafka's Java client, with the same input and output as secured.mjs. For OAUTHBEARER, the
// token is in the file `<identity>.token`. A topic named `renewal` is written to for several seconds.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class Secured {
  static final String MODULES = "org.apache.kafka.common.security.";

  public static void main(String[] args) throws Exception {
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      String[] fields = line.split("\t");
      try {
        System.out.println(attempt(configOf(fields), fields[6]));
      } catch (Exception error) {
        System.out.println(("failed: " + error + " " + error.getCause()).replace('\n', ' '));
      }
    }
  }

  static Map<String, Object> configOf(String[] fields) {
    String mechanism = fields[1], identity = fields[5];
    var config = new HashMap<String, Object>(Map.of(
        "bootstrap.servers", fields[0], "ssl.truststore.type", "PEM", "ssl.truststore.location", fields[4]));
    if (mechanism.equals("TLS")) {
      config.putAll(Map.of("security.protocol", "SSL", "ssl.keystore.type", "PEM", "ssl.keystore.location", identity));
      config.put("max.block.ms", "20000"); // The first attempt also loads the classes of TLS.
      return config;
    }
    config.putAll(Map.of("security.protocol", "SASL_SSL", "sasl.mechanism", mechanism));
    if (mechanism.equals("OAUTHBEARER")) {
      String url = "file://" + identity + ".token";
      System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", url);
      config.put("sasl.oauthbearer.token.endpoint.url", url);
      config.put("sasl.login.callback.handler.class", MODULES + "oauthbearer.OAuthBearerLoginCallbackHandler");
      config.put("sasl.jaas.config", MODULES + "oauthbearer.OAuthBearerLoginModule required;");
    } else {
      String module = mechanism.equals("PLAIN") ? "plain.PlainLoginModule" : "scram.ScramLoginModule";
      config.put("sasl.jaas.config", MODULES + module + " required username=\"" + fields[2] + "\" password=\"" + fields[3] + "\";");
    }
    return config;
  }

  static String attempt(Map<String, Object> config, String topic) throws Exception {
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      long untilMs = System.currentTimeMillis() + (topic.equals("renewal") ? 7_000 : 0);
      do producer.send(new ProducerRecord<>(topic, topic)).get();
      while (System.currentTimeMillis() < untilMs);
    }
    config.putAll(Map.of("group.id", topic, "auto.offset.reset", "earliest", "fetch.max.wait.ms", "100"));
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of(topic));
      var records = consumer.poll(Duration.ofSeconds(20));
      return !records.isEmpty() && records.iterator().next().value().equals(topic) ? "ok" : "failed: nothing was read";
    }
  }
}
