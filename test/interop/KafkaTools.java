import java.io.BufferedReader;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import org.apache.kafka.common.utils.internals.Exit;

/**
 * Runs Kafka's command-line tools one after another in one JVM, which saves seconds per tool. Each input line has three
 * tab-separated parts: the tool's stdin in Base64, its class, and its arguments. Each output line has the tool's exit
 * status and its output in Base64.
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

  /** Only the first exit counts: some tools catch their own exit, print it, and exit again. */
  private static void end(int status) {
    if (answer == null) answer = status + " " + Base64.getEncoder().encodeToString(printed.toByteArray());
  }
}
