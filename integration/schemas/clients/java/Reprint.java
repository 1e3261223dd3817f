import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import java.nio.file.*;

/** Parses each .proto file with Wire, as Confluent's registry and Java clients do, and prints it to FILE.printed. */
public class Reprint {
  public static void main(String[] files) throws Exception {
    for (String file : files) {
      var parsed = ProtoParser.Companion.parse(Location.get(""), Files.readString(Path.of(file)));
      Files.writeString(Path.of(file + ".printed"), parsed.toSchema());
    }
  }
}
