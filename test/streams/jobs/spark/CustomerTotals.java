import static org.apache.spark.sql.functions.col;
import static org.apache.spark.sql.functions.concat_ws;
import static org.apache.spark.sql.functions.count;
import static org.apache.spark.sql.functions.sum;

import org.apache.spark.sql.Dataset;
import org.apache.spark.sql.Row;
import org.apache.spark.sql.SparkSession;

/**
 * Reads committed orders (id,customer,amount). One query copies them to files exactly once. Another writes each
 * customer's latest totals (count,total) to a topic at least once.
 *
 * <p>Arguments: the bootstrap servers, and a directory for the files and checkpoints.
 */
public final class CustomerTotals {
  public static void main(String[] args) throws Exception {
    String bootstrap = args[0];
    String directory = args[1];
    SparkSession spark = SparkSession.builder().appName("customer totals").getOrCreate();

    Dataset<Row> orders = spark.readStream()
        .format("kafka")
        .option("kafka.bootstrap.servers", bootstrap)
        .option("kafka.isolation.level", "read_committed")
        // Spark's offset lookup waits this long for a dead leader before it asks the new one. The default is 60 s.
        .option("kafka.default.api.timeout.ms", "10000")
        .option("kafka.request.timeout.ms", "10000")
        .option("subscribe", "orders")
        .option("startingOffsets", "earliest")
        .load()
        .selectExpr("CAST(value AS STRING) AS line");

    orders.writeStream()
        .format("text")
        .option("checkpointLocation", directory + "/checkpoints/archive")
        .start(directory + "/archive");

    orders.selectExpr("split(line, ',')[1] AS key", "CAST(split(line, ',')[2] AS LONG) AS amount")
        .groupBy("key")
        .agg(count("amount").as("count"), sum("amount").as("total"))
        .select(col("key"), concat_ws(",", col("count"), col("total")).as("value"))
        .writeStream()
        .outputMode("update")
        .format("kafka")
        .option("kafka.bootstrap.servers", bootstrap)
        .option("topic", "totals")
        .option("checkpointLocation", directory + "/checkpoints/totals")
        .start();

    try {
      spark.streams().awaitAnyTermination();
    } finally {
      spark.stop();
    }
  }
}
