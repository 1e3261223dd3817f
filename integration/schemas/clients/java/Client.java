import java.util.*;
import java.util.concurrent.Callable;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.*;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.RestService;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.entities.*;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.*;

/** Checks Confluent's registry client against the URLs of several nodes. Each call has a new client, so no cache. */
public class Client {
  static final String SUBJECT = "users-value";
  static final String USER = """
      {"type":"record","name":"User","namespace":"a.b","fields":[
        {"name":"name","type":{"type":"string","avro.java.string":"String"}},
        {"name":"score","type":"double","default":1e3},
        {"name":"born","type":{"type":"int","connect.version":1,"connect.name":"io.debezium.time.Date"}}%s]}""";
  static final AvroSchema FIRST = new AvroSchema(USER.formatted(""));
  static final AvroSchema SECOND = new AvroSchema(USER.formatted(",{\"name\":\"n\",\"type\":\"int\",\"default\":0}"));
  static final AvroSchema INCOMPATIBLE = new AvroSchema(USER.formatted(",{\"name\":\"z\",\"type\":\"int\"}"));

  static String[] urls;
  static int node, checks;

  /** Returns a client of the next node. */
  static SchemaRegistryClient next() {
    node++;
    return same();
  }

  /** Returns a client of the last node, for a read that may be milliseconds behind on the others. */
  static SchemaRegistryClient same() {
    return new CachedSchemaRegistryClient(urls[node % urls.length], 100);
  }

  static void check(Object want, Object got) {
    if (!want.equals(got)) {
      throw new AssertionError("got " + got + ", want " + want);
    }
    checks++;
  }

  static void fails(int code, Callable<?> call) throws Exception {
    try {
      throw new AssertionError("got " + call.call() + ", want error " + code);
    } catch (RestClientException e) {
      check(code, e.getErrorCode());
    }
  }

  public static void main(String[] args) throws Exception {
    urls = args;
    int id = next().register(SUBJECT, FIRST);
    for (int i = 0; i < urls.length; i++) {
      node = i;
      lookups(id);
    }
    compatibility();
    references();
    reprints();
    imports();
    deletes();
    System.out.println(checks + " checks passed");
  }

  static void lookups(int id) throws Exception {
    check(FIRST, same().getSchemaById(id));
    check(FIRST, same().getSchemaBySubjectAndId(SUBJECT, id));
    for (boolean normalize : List.of(false, true)) {
      check(id, same().register(SUBJECT, FIRST, normalize));
      check(id, same().getId(SUBJECT, FIRST, normalize));
    }
    check(id, same().getId(SUBJECT, same().getSchemaById(id)));
    check(1, same().getVersion(SUBJECT, FIRST));
    check("AVRO", same().getLatestSchemaMetadata(SUBJECT).getSchemaType());
    check(FIRST.canonicalString(), same().getSchemaMetadata(SUBJECT, 1).getSchema());
    check(List.of(SUBJECT), List.copyOf(same().getAllSubjectsById(id)));
    check(List.of(new SubjectVersion(SUBJECT, 1)), List.copyOf(same().getAllVersionsById(id)));
    check(List.of(SUBJECT), List.copyOf(same().getAllSubjectsByPrefix("users")));
    check(List.of(FIRST), same().getSchemas("users", false, true));
    fails(40403, () -> same().getSchemaById(777777));
    fails(40403, () -> same().getId(SUBJECT, SECOND));
    fails(40401, () -> same().getLatestSchemaMetadata("none"));
  }

  static void compatibility() throws Exception {
    check(true, next().testCompatibility(SUBJECT, SECOND));
    check(false, next().testCompatibility(SUBJECT, INCOMPATIBLE));
    check(true, next().testCompatibilityVerbose(SUBJECT, INCOMPATIBLE).toString().contains("MISSING_DEFAULT_VALUE"));
    check(true, next().testCompatibility("none", INCOMPATIBLE));
    fails(409, () -> next().register(SUBJECT, INCOMPATIBLE));
    check(next().register(SUBJECT, SECOND), same().getLatestSchemaMetadata(SUBJECT).getId());
    fails(40408, () -> next().getCompatibility(SUBJECT));
    check("NONE", next().updateCompatibility(SUBJECT, "NONE"));
    check("NONE", same().getConfig(SUBJECT).getCompatibilityLevel());
    next().register(SUBJECT, INCOMPATIBLE);
    check(List.of(1, 2, 3), same().getAllVersions(SUBJECT));
    next().deleteCompatibility(SUBJECT);
    fails(40408, () -> same().getCompatibility(SUBJECT));
  }

  static void references() throws Exception {
    String subject = "a/b c+d";
    var references = List.of(new SchemaReference("a.b.User", SUBJECT, 1));
    var visit = new AvroSchema("""
        {"type":"record","name":"Visit","fields":[{"name":"user","type":"a.b.User"}]}""",
        references, Map.of("a.b.User", FIRST.canonicalString()), null);
    int id = next().register(subject, visit);
    check(references, next().getSchemaById(id).references());
    check(visit.rawSchema(), next().getSchemaById(id).rawSchema());
    check(id, next().getId(subject, visit));
    check(List.of(subject), List.copyOf(next().getAllSubjectsByPrefix("a/")));
    fails(42206, () -> next().deleteSubject(SUBJECT));
  }

  /** A deserializer parses the schema of an id, prints it again, and looks that up. */
  static void reprints() throws Exception {
    int n = 0;
    for (String field : List.of(
        "'type':'double','default':1e3", "'type':'float','default':0.10", "'type':'double','default':'1.5'",
        "'type':'double','default':-0.0", "'type':'double','default':123456789.123456789123", "'type':'long','x':[1E2,2.50]",
        "'type':{'type':'string'},'doc':'\\u00e9\\/','order':'ascending','aliases':[]", "'type':'int','p':1,'p':2",
        "'type':'int','aliases':['z','b','z']", "'type':{'size':1,'name':'x.F','type':'fixed','aliases':['G','y.H']}",
        "'type':{'type':'array','items':'R','doc':'d','default':[]}", "'type':'bytes','default':'\\u00ff'")) {
      String subject = "reprint-" + n++;
      String text = ("{'fields':[{" + field + ",'name':'f'}],'name':'R','type':'record'}").replace('\'', '"');
      int id = new RestService(urls[node % urls.length]).registerSchema(text, subject);
      check(1, same().getVersion(subject, same().getSchemaById(id)));
      check(id, same().getId(subject, new AvroSchema(text)));
      check(id, same().register(subject, new AvroSchema(text)));
    }
  }

  static void imports() throws Exception {
    var schema = new AvroSchema("\"long\"");
    check("READWRITE", next().getMode());
    check("IMPORT", next().setMode("IMPORT", "imported"));
    check(9000, next().register("imported", schema, 5, 9000));
    check(schema, next().getSchemaById(9000));
    check(5, next().getVersion("imported", schema));
    next().deleteMode("imported");
    fails(40409, () -> same().getMode("imported"));
  }

  static void deletes() throws Exception {
    var schema = new AvroSchema("\"string\"");
    int id = next().register("users-key", schema);
    fails(40405, () -> next().deleteSubject("users-key", true));
    check(List.of(1), next().deleteSubject("users-key"));
    check(schema, next().getSchemaById(id));
    check(List.of(1), next().deleteSubject("users-key", true));
    fails(40403, () -> same().getSchemaById(id));
  }
}
