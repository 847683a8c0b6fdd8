// Runs Avro's own compatibility check on pairs of schemas from stdin: a line with the reader, then a line with the writer.
// Prints one character per pair: y if the reader can read the writer's records, n if not, and - if either schema is invalid.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

public class AvroCompatibility {
  public static void main(String[] args) throws Exception {
    var lines = new BufferedReader(new InputStreamReader(System.in));
    var verdicts = new StringBuilder();
    for (String reader = lines.readLine(); reader != null; reader = lines.readLine())
      verdicts.append(verdict(reader, lines.readLine()));
    System.out.print(verdicts);
  }

  static char verdict(String readerText, String writerText) {
    Schema reader, writer;
    try {
      reader = new Schema.Parser().parse(readerText);
      writer = new Schema.Parser().parse(writerText);
    } catch (RuntimeException noSchema) {
      return '-';
    }
    try {
      var type = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType();
      return type == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE ? 'y' : 'n';
    } catch (RuntimeException ambiguous) {
      // SchemaCompatibility throws when a reader field matches two writer fields through its aliases.
      return 'n';
    }
  }
}
