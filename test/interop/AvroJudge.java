// Reads pairs of schemas from stdin, a reader and then a writer, each on a line. Prints a character for each pair:
// y when the reader reads the writer's records, n when it does not, - when one of them is no schema.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

public class AvroJudge {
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
      // The class throws when a reader's field matches two of the writer by its aliases.
      return 'n';
    }
  }
}
