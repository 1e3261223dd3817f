import com.github.dockerjava.api.command.InspectContainerResponse;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.images.builder.Transferable;

/** One container that stands in for Kafka, a schema registry and Elasticsearch. */
public class ChronikContainer extends GenericContainer<ChronikContainer> {
    public ChronikContainer(String image) {
        super(image);
        withCommand("serve", "--data-dir=/data", "--http-listen=0.0.0.0:6092",
                "--listener=TEST=0.0.0.0:9094 auth=optional", "--advertise-file=/data/advertise",
                "--set=group.initial.rebalance.delay.ms=0");
        withExposedPorts(9094, 6092);
        waitingFor(Wait.forLogMessage(".*listener is open.*\\n", 1));
    }

    /** The mapped port is known only now. The node reads it from the file, and tells it to Kafka clients. */
    @Override
    protected void containerIsStarting(InspectContainerResponse info) {
        copyFileToContainer(Transferable.of("TEST=" + getBootstrapServers() + "\n"), "/data/advertise");
    }

    public String getBootstrapServers() {
        return getHost() + ":" + getMappedPort(9094);
    }

    /** Returns the URL for Elasticsearch clients. */
    public String getUrl() {
        return "http://" + getHost() + ":" + getMappedPort(6092);
    }

    public String getSchemaRegistryUrl() {
        return getUrl() + "/registry";
    }
}
