import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import org.apache.kafka.common.utils.Exit;

/**
 * Runs Kafka's command-line tools one after the other in one JVM, which saves seconds for each. A line of the input has a
 * tool's standard input in Base64, its class and its arguments, with tabs between them. A line of the output has its exit
 * status and, in Base64, all that it printed.
 */
public class KafkaTools {
  private static final ByteArrayOutputStream printed = new ByteArrayOutputStream();
  private static String answer;

  public static void main(String[] none) throws Exception {
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var answers = System.out;
    var output = new PrintStream(printed, true);
    System.setOut(output);
    System.setErr(output);
    Exit.setExitProcedure((status, message) -> {
      end(status);
      throw new Error("exit");
    });
    Exit.setShutdownHookAdder((name, hook) -> {});
    for (String line; (line = lines.readLine()) != null; ) {
      var words = line.split("\t", -1);
      System.setIn(new ByteArrayInputStream(Base64.getDecoder().decode(words[0])));
      printed.reset();
      answer = null;
      try {
        var arguments = Arrays.copyOfRange(words, 2, words.length);
        Class.forName(words[1]).getMethod("main", String[].class).invoke(null, (Object) arguments);
        end(0);
      } catch (InvocationTargetException thrown) {
        thrown.getCause().printStackTrace();
        end(1);
      }
      answers.println(answer);
    }
    Runtime.getRuntime().halt(0);
  }

  /** The first end counts: some tools catch their own exit, print it, and exit once more. */
  private static void end(int status) {
    if (answer == null) answer = status + " " + Base64.getEncoder().encodeToString(printed.toByteArray());
  }
}
