import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/**
 * Runs Kafka's tools repeatedly in one JVM, so that the client's JIT compiler does not compete with the brokers.
 * Each input line is a thread count, a tool and its arguments, separated by tabs. Each output line has the last line that
 * each thread printed, separated by tabs.
 */
public class Tools {
  private static final ThreadLocal<ByteArrayOutputStream> printed = ThreadLocal.withInitial(ByteArrayOutputStream::new);

  public static void main(String[] none) throws Exception {
    PrintStream results = System.out;
    System.setOut(new PrintStream(new OutputStream() {
      @Override public void write(int b) { printed.get().write(b); }
    }, true));
    BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = commands.readLine()) != null; ) {
      String[] words = line.split("\t");
      Method tool = Class.forName("org.apache.kafka.tools." + words[1]).getMethod("main", String[].class);
      results.println(String.join("\t", run(Integer.parseInt(words[0]), tool, Arrays.copyOfRange(words, 2, words.length))));
    }
  }

  private static List<String> run(int threadCount, Method tool, String[] args) throws Exception {
    Callable<String> once = () -> {
      printed.remove();
      tool.invoke(null, (Object) args);
      String text = printed.get().toString().strip();
      return text.substring(text.lastIndexOf('\n') + 1);
    };
    ExecutorService threads = Executors.newFixedThreadPool(threadCount);
    try {
      List<Future<String>> running = new ArrayList<>();
      for (int i = 0; i < threadCount; i++) running.add(threads.submit(once));
      List<String> lines = new ArrayList<>();
      for (Future<String> each : running) lines.add(each.get());
      return lines;
    } finally {
      threads.shutdownNow();
    }
  }
}
