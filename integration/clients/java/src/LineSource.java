import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.connect.connector.Task;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.source.ExactlyOnceSupport;
import org.apache.kafka.connect.source.SourceConnector;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.source.SourceTask;

/** A source for Kafka Connect: the lines of "file" go to the topic "lines", slowly enough for a test to kill the worker on the way. */
public final class LineSource extends SourceConnector {
  private Map<String, String> config;

  @Override public String version() { return "1"; }
  @Override public ConfigDef config() { return new ConfigDef(); }
  @Override public void start(Map<String, String> config) { this.config = config; }
  @Override public void stop() {}
  @Override public Class<? extends Task> taskClass() { return Reader.class; }
  @Override public List<Map<String, String>> taskConfigs(int most) { return List.of(config); }
  @Override public ExactlyOnceSupport exactlyOnceSupport(Map<String, String> config) { return ExactlyOnceSupport.SUPPORTED; }

  public static final class Reader extends SourceTask {
    private Map<String, String> source;
    private List<String> lines;
    private int next;

    @Override public String version() { return "1"; }
    @Override public void stop() {}

    @Override
    public void start(Map<String, String> config) {
      source = Map.of("file", config.get("file"));
      try {
        lines = Files.readAllLines(Path.of(config.get("file")));
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
      Map<String, Object> offset = context.offsetStorageReader().offset(source);
      next = offset == null ? 0 : ((Number) offset.get("next")).intValue();
    }

    @Override
    public List<SourceRecord> poll() throws InterruptedException {
      Thread.sleep(75);
      if (next == lines.size()) {
        return List.of();
      }
      String line = lines.get(next++);
      return List.of(new SourceRecord(source, Map.of("next", next), "lines", Schema.STRING_SCHEMA, line));
    }
  }
}
