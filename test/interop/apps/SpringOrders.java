import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.SpringBootConfiguration;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.*;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.kafka.retrytopic.TopicSuffixingStrategy;
import org.springframework.scheduling.TaskScheduler;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/** Two transactional listeners in a row. The arguments are Spring Boot properties. */
@SpringBootConfiguration(proxyBeanMethods = false)
@EnableAutoConfiguration
public class SpringOrders {
  public static void main(String[] args) {
    SpringApplication.run(SpringOrders.class, args);
  }

  /** Resumes the partitions of retry topics after their backoff. */
  @Bean
  TaskScheduler scheduler() {
    return new ThreadPoolTaskScheduler();
  }

  @Bean
  Listeners listeners(KafkaTemplate<String, String> template) {
    return new Listeners(template);
  }

  public static class Listeners {
    final KafkaTemplate<String, String> template;
    final Set<String> rolledBack = ConcurrentHashMap.newKeySet();

    Listeners(KafkaTemplate<String, String> template) {
      this.template = template;
    }

    /** Every 50th order fails once after its output is in the log, so only the abort hides that record. */
    @KafkaListener(id = "accept", topics = "orders")
    public void accept(ConsumerRecord<String, String> order) {
      template.send("accepted", order.key(), order.value()).join();
      if (Long.parseLong(order.value()) % 50 == 0 && rolledBack.add(order.value())) {
        System.out.println("rolling back order " + order.value());
        throw new IllegalStateException("injected failure");
      }
    }

    /** Fails before it sends: with retry topics, the container commits the transaction of a failed attempt. */
    @RetryableTopic(
      attempts = "3",
      backOff = @BackOff(delay = 100, multiplier = 2),
      topicSuffixingStrategy = TopicSuffixingStrategy.SUFFIX_WITH_INDEX_VALUE)
    @KafkaListener(id = "bill", topics = "accepted")
    public void bill(ConsumerRecord<String, String> order) {
      boolean succeeds = switch (order.key()) {
        case "customer-3" -> order.topic().endsWith("-retry-0");
        case "customer-5" -> order.topic().endsWith("-retry-1");
        case "customer-7" -> false;
        default -> true;
      };
      if (!succeeds) throw new IllegalStateException("injected failure");
      writeReceipt(order);
    }

    @DltHandler
    public void writeReceipt(ConsumerRecord<String, String> order) {
      template.send("receipts", order.key(), order.value() + " " + order.topic());
    }
  }
}
