import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.DataStreamWriter;
import org.apache.spark.sql.streaming.Trigger;

/**
 * Adds a price to each order. A first query processes the orders that exist and ends, and a second one resumes from its
 * checkpoint. Spark's Kafka sink is at least once, but it repeats records only when a task or a batch runs again. In
 * local mode a failed task ends the program instead. Arguments: the bootstrap servers and a directory.
 */
public class SparkPrices {
  public static void main(String[] args) throws Exception {
    System.setProperty("spark.driver.host", "127.0.0.1");
    System.setProperty("spark.driver.bindAddress", "127.0.0.1");
    SparkSession spark = SparkSession.builder().master("local[2]").config("spark.ui.enabled", false).getOrCreate();
    DataStreamWriter<?> prices = spark.readStream()
      .format("kafka")
      .option("kafka.bootstrap.servers", args[0])
      .option("subscribe", "orders")
      .option("startingOffsets", "earliest")
      .option("failOnDataLoss", true)
      // An admin client's offset lookup that is routed to a dead leader waits for this timeout before it is retried.
      .option("kafka.default.api.timeout.ms", 15000)
      .option("kafka.request.timeout.ms", 15000)
      .load()
      .selectExpr("key", "CAST(CAST(value AS STRING) AS LONG) AS id")
      .selectExpr("key", "concat(id, ' ', id * 3) AS value")
      .writeStream()
      .format("kafka")
      .option("kafka.bootstrap.servers", args[0])
      .option("topic", "prices")
      .option("checkpointLocation", args[1] + "/checkpoints");
    prices.trigger(Trigger.AvailableNow()).start().awaitTermination();
    System.out.println("resuming from the checkpoint");
    prices.trigger(Trigger.ProcessingTime("1 second")).start().awaitTermination();
  }
}
