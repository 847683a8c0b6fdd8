import java.util.TreeSet;
import kafka.server.KafkaConfig;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.coordinator.group.GroupConfig;
import org.apache.kafka.server.config.QuotaConfig;
import org.apache.kafka.storage.internals.log.LogConfig;

/** Prints the APIs and the names of the broker, topic and group settings in Kafka's jars, each after its kind. */
public class KafkaNames {
  public static void main(String[] none) {
    for (var api : ApiKeys.values()) {
      if (!api.hasValidVersion()) continue;
      int min = api.oldestVersion(), max = api.latestVersion(true);
      var listeners = new TreeSet<String>();
      for (var listener : api.messageType.listeners()) listeners.add(listener.name().toLowerCase());
      var versions = min == max ? "" + min : min + "-" + max;
      System.out.println("apis " + api.id + " " + api.name + " " + versions + " " + String.join(",", listeners));
    }
    var brokerNames = new TreeSet<>(KafkaConfig.configDef().names());
    // The replication throttles can be set only at run time, so KafkaConfig does not declare them.
    brokerNames.addAll(QuotaConfig.brokerQuotaConfigs().names());
    for (var name : brokerNames) System.out.println("broker " + name);
    for (var name : new TreeSet<>(LogConfig.configNames())) System.out.println("topic " + name);
    for (var name : new TreeSet<>(GroupConfig.configNames())) System.out.println("group " + name);
  }
}
