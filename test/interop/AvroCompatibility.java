// Runs Avro's own compatibility check on pairs of schemas from stdin: a line with the reader, then a line with the writer.
// Prints one character per pair: y if the reader can read the writer's records, n if not, and - if either schema is invalid.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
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

  record Parsed(Schema schema, List<Schema> records) {}

  static char verdict(String readerText, String writerText) throws Exception {
    Parsed reader, writer;
    try {
      reader = parse(readerText);
      writer = parse(writerText);
    } catch (RuntimeException | StackOverflowError noSchema) {
      return '-';
    }
    char verdict = check(reader, writer);
    if (verdict != '?') return verdict;
    // The ambiguity may be with a union branch of another name, which a reader never resolves against.
    var json = new ObjectMapper().readTree(readerText);
    removeUnusedAliases(json, writer.records());
    return check(parse(json.toString()), writer) == 'y' ? 'y' : 'n';
  }

  // Validates defaults after parsing, because the parser throws if it tries one against an unfinished record.
  static Parsed parse(String text) {
    var parser = new Schema.Parser().setValidateDefaults(false);
    var schema = parser.parse(text);
    var records = parser.getTypes().values().stream().filter(one -> one.getType() == Schema.Type.RECORD).toList();
    // Copying a field validates its default. A default that contains itself overflows the stack.
    for (var one : records) for (var field : one.getFields()) new Schema.Field(field, field.schema());
    return new Parsed(schema, records);
  }

  static char check(Parsed reader, Parsed writer) {
    try {
      var type = SchemaCompatibility.checkReaderWriterCompatibility(reader.schema(), writer.schema()).getType();
      return type == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE ? 'y' : 'n';
    } catch (RuntimeException ambiguous) {
      // SchemaCompatibility throws when a reader field matches two writer fields through its aliases.
      return '?';
    }
  }

  // Removes each field alias that is not a field of a writer record with a matching name.
  static void removeUnusedAliases(JsonNode node, List<Schema> written) {
    node.forEach(child -> removeUnusedAliases(child, written));
    var names = new ArrayList<>(List.of(node.path("name").asText()));
    node.path("aliases").forEach(alias -> names.add(alias.asText()));
    names.replaceAll(name -> name.substring(name.lastIndexOf('.') + 1));
    for (var field : node.path("fields"))
      for (var aliases = field.path("aliases").iterator(); aliases.hasNext(); ) {
        var alias = aliases.next().asText();
        if (written.stream().noneMatch(one -> names.contains(one.getName()) && one.getField(alias) != null))
          aliases.remove();
      }
  }
}
