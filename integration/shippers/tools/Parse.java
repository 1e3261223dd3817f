import java.io.StringReader;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.nio.file.Files;
import java.nio.file.Path;

import jakarta.json.spi.JsonProvider;
import jakarta.json.stream.JsonParser;

/**
 * Parses responses as the Elasticsearch and OpenSearch Java clients do, and prints the failures. Each line of the input
 * file has a request, the class of its response, and the response, separated by tabs.
 */
public class Parse {
    public static void main(String[] args) throws Exception {
        for (String line : Files.readAllLines(Path.of(args[0]))) {
            String[] parts = line.split("\t", 3);
            try {
                parse(parts[1], parts[2]);
            } catch (InvocationTargetException e) {
                System.out.println(parts[0] + ": " + parts[1] + ": " + e.getCause());
            } catch (ReflectiveOperationException e) {
                System.out.println(parts[0] + ": " + e);
            }
        }
    }

    static void parse(String className, String json) throws ReflectiveOperationException {
        String base = className.startsWith("co.elastic") ? "co.elastic.clients.json." : "org.opensearch.client.json.";
        Class<?> response = Class.forName(className);
        Class<?> deserializerType = Class.forName(base + "JsonpDeserializer");
        Class<?> mapperType = Class.forName(base + "JsonpMapper");
        Object deserializer = null;
        for (Method factory : response.getDeclaredMethods()) { // a response with documents takes their deserializer
            if (factory.getName().matches("create.*Deserializer") && factory.getParameterCount() == 1) {
                deserializer = factory.invoke(null, Class.forName(base + "JsonData").getField("_DESERIALIZER").get(null));
            }
        }
        if (deserializer == null) {
            deserializer = response.getField("_DESERIALIZER").get(null);
        }
        Object mapper = Class.forName(base + "jackson.JacksonJsonpMapper").getConstructor().newInstance();
        JsonProvider provider = (JsonProvider) mapperType.getMethod("jsonProvider").invoke(mapper);
        deserializerType.getMethod("deserialize", JsonParser.class, mapperType)
            .invoke(deserializer, provider.createParser(new StringReader(json)), mapper);
    }
}
