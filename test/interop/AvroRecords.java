// Writes and reads records with Apache Avro. Values are in the neutral form of test/golden/schema/avro-cases.ts.
// Each line of stdin is {writer, reader, value, hex}. Each line of stdout is {hex, read, resolved}: the value as Avro
// encodes it, and the given bytes as read with the writer's and with the reader's schema. A failed read has readFailure or resolvedFailure.
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.*;
import java.math.BigDecimal;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.*;
import java.time.format.DateTimeFormatter;
import java.util.*;
import org.apache.avro.Conversions;
import org.apache.avro.Schema;
import org.apache.avro.data.TimeConversions.*;
import org.apache.avro.generic.*;
import org.apache.avro.io.*;

public class AvroRecords {
  static final HexFormat HEX = HexFormat.of();
  static final GenericData DATA = new GenericData();

  public static void main(String[] args) throws Exception {
    for (var conversion : List.of(new Conversions.DecimalConversion(), new Conversions.BigDecimalConversion(),
        new Conversions.UUIDConversion(), new DateConversion(), new TimeMillisConversion(), new TimeMicrosConversion(),
        new TimestampMillisConversion(), new TimestampMicrosConversion(), new TimestampNanosConversion(),
        new LocalTimestampMillisConversion(), new LocalTimestampMicrosConversion(), new LocalTimestampNanosConversion()))
      DATA.addLogicalTypeConversion(conversion);
    var json = new ObjectMapper().configure(JsonGenerator.Feature.ESCAPE_NON_ASCII, true);
    var lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    var count = 0;
    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
      var given = json.readTree(line);
      var writer = new Schema.Parser().parse(given.get("writer").asText());
      var reader = new Schema.Parser().parse(given.get("reader").asText());
      var bytes = new ByteArrayOutputStream();
      // The blocking encoder writes arrays and maps as blocks with negative counts.
      var encoder = count++ % 2 == 0 ? EncoderFactory.get().binaryEncoder(bytes, null)
          : EncoderFactory.get().blockingBinaryEncoder(bytes, null);
      new GenericDatumWriter<>(writer, new GenericData()).write(datumOf(writer, given.get("value")), encoder);
      encoder.flush();
      var result = new HashMap<String, Object>(Map.of("hex", HEX.formatHex(bytes.toByteArray())));
      for (var entry : Map.of("read", writer, "resolved", reader).entrySet()) {
        try {
          var decoder = DecoderFactory.get().binaryDecoder(HEX.parseHex(given.get("hex").asText()), null);
          var datum = new GenericDatumReader<>(writer, entry.getValue(), new GenericData().setFastReaderEnabled(false)).read(null, decoder);
          result.put(entry.getKey(), neutralOf(entry.getValue(), datum));
        } catch (IOException | RuntimeException | StackOverflowError failure) {
          result.put(entry.getKey() + "Failure", failure.toString());
        }
      }
      System.out.println(json.writeValueAsString(result));
    }
  }

  // Logical types are converted here and not by the datum writer, which cannot tell two branches of one Java class apart.
  static Object datumOf(Schema schema, JsonNode value) {
    var text = value.asText();
    var logical = schema.getLogicalType();
    if (logical != null)
      return Conversions.convertToRawType(logicalOf(logical.getName(), text), schema, logical, DATA.getConversionFor(logical));
    switch (schema.getType()) {
      case NULL: return null;
      case BOOLEAN: return value.asBoolean();
      case INT: return Integer.parseInt(text);
      case LONG: return Long.parseLong(text);
      case FLOAT: return (float) Double.longBitsToDouble(HexFormat.fromHexDigitsToLong(text));
      case DOUBLE: return Double.longBitsToDouble(HexFormat.fromHexDigitsToLong(text));
      case STRING: return text;
      case BYTES: return ByteBuffer.wrap(HEX.parseHex(text));
      case FIXED: return new GenericData.Fixed(schema, HEX.parseHex(text));
      case ENUM: return new GenericData.EnumSymbol(schema, text);
      case UNION: return datumOf(schema.getTypes().get(schema.getIndexNamed(value.get(0).asText())), value.get(1));
      case ARRAY:
        var items = new ArrayList<>();
        for (var item : value) items.add(datumOf(schema.getElementType(), item));
        return items;
      case MAP:
        var map = new LinkedHashMap<>();
        for (var entry : value.properties()) map.put(entry.getKey(), datumOf(schema.getValueType(), entry.getValue()));
        return map;
      default:
        var record = new GenericData.Record(schema);
        for (var field : schema.getFields()) record.put(field.pos(), datumOf(field.schema(), value.get(field.name())));
        return record;
    }
  }

  static Object logicalOf(String name, String text) {
    if (name.endsWith("decimal")) return new BigDecimal(text);
    if (name.startsWith("timestamp")) return Instant.parse(text);
    if (name.startsWith("local")) return LocalDateTime.parse(text);
    if (name.startsWith("time")) return LocalTime.parse(text);
    return name.equals("date") ? LocalDate.parse(text) : UUID.fromString(text);
  }

  static Object neutralOf(Schema schema, Object datum) {
    var logical = schema.getLogicalType();
    if (logical != null)
      return textOf(logical.getName(), Conversions.convertToLogicalType(datum, schema, logical, DATA.getConversionFor(logical)));
    switch (schema.getType()) {
      case NULL: case BOOLEAN: return datum;
      case FLOAT: case DOUBLE: return HEX.toHexDigits(Double.doubleToLongBits(((Number) datum).doubleValue()));
      case FIXED: return HEX.formatHex(((GenericFixed) datum).bytes());
      case BYTES:
        var bytes = new byte[((ByteBuffer) datum).remaining()];
        ((ByteBuffer) datum).duplicate().get(bytes);
        return HEX.formatHex(bytes);
      case UNION:
        var branch = schema.getTypes().get(GenericData.get().resolveUnion(schema, datum));
        return Arrays.asList(branch.getFullName(), neutralOf(branch, datum));
      case ARRAY: return ((List<?>) datum).stream().map(item -> neutralOf(schema.getElementType(), item)).toList();
      case MAP:
        var map = new HashMap<>();
        ((Map<?, ?>) datum).forEach((key, item) -> map.put(key.toString(), neutralOf(schema.getValueType(), item)));
        return map;
      case RECORD:
        var fields = new HashMap<>();
        for (var field : schema.getFields())
          fields.put(field.name(), neutralOf(field.schema(), ((GenericRecord) datum).get(field.pos())));
        return fields;
      default: return datum.toString();
    }
  }

  static String textOf(String name, Object value) {
    var time = "HH:mm:ss." + "S".repeat(name.endsWith("millis") ? 3 : name.endsWith("micros") ? 6 : 9);
    var timestamp = DateTimeFormatter.ofPattern("uuuu-MM-dd'T'" + time);
    if (value instanceof BigDecimal decimal) return decimal.toPlainString();
    if (value instanceof Instant instant) return timestamp.format(instant.atOffset(ZoneOffset.UTC)) + "Z";
    if (value instanceof LocalDateTime local) return timestamp.format(local);
    if (value instanceof LocalTime local) return DateTimeFormatter.ofPattern(time).format(local);
    return value.toString();
  }
}
