import java.io.*;
import java.nio.charset.StandardCharsets;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

/** For each line with a reader, a tab and a writer, prints whether they are compatible, and the reader's text. */
public class Verdicts {
  public static void main(String[] args) throws IOException {
    var in = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    try (var out = new PrintWriter(System.out, false, StandardCharsets.UTF_8)) {
      for (String line; (line = in.readLine()) != null; ) {
        String[] pair = line.split("\t");
        Schema reader = new Schema.Parser().parse(pair[0]), writer = new Schema.Parser().parse(pair[1]);
        var verdict = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getType();
        out.println((verdict == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE) + " " + reader);
      }
    }
  }
}
