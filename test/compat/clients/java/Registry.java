import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.MessageElement;
import com.squareup.wire.schema.internal.parser.ProtoFileElement;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import com.squareup.wire.schema.internal.parser.TypeElement;
import java.io.IOException;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.SchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.RestService;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;

/** Runs one case with Confluent's registry client, of which Maven Central has only Flink's copy. The arguments are the case and a URL. */
public final class Registry {
    private final String subject;
    private final String url;

    private Registry(String subject, String url) {
        this.subject = subject;
        this.url = url;
    }

    public static void main(String[] args) throws IOException, ReflectiveOperationException, RestClientException {
        Registry registry = new Registry(args[0], args[1]);
        switch (args[0]) {
            case "evolution" -> registry.evolution();
            case "import" -> registry.importSorted();
            case "wire" -> registry.wire();
            default -> throw new IllegalArgumentException(args[0]);
        }
    }

    /** A new client has nothing in its cache. */
    private SchemaRegistryClient client() {
        return new CachedSchemaRegistryClient(url, 10);
    }

    private static void expect(Object want, Object got) {
        if (!Objects.equals(want, got)) {
            throw new AssertionError("want " + want + ", got " + got);
        }
    }

    /** The schema of a table, with the namespace and the default that tools for change capture write. */
    private static AvroSchema table(String furtherFields) {
        return new AvroSchema(("{'type':'record','name':'Value','namespace':'my-db.public.orders','fields':["
            + "{'name':'note','type':'string','default':null}" + furtherFields + "]}").replace('\'', '"'));
    }

    private void evolution() throws IOException, RestClientException {
        int first = client().register(subject, table(""));
        expect("FULL", client().updateCompatibility(subject, "FULL"));
        expect(false, client().testCompatibility(subject, table(",{'name':'n','type':'int'}")));
        client().register(subject, table(",{'name':'n','type':['null','int'],'default':'null'}"));
        expect(first, client().getId(subject, table("")));
        expect(List.of(1, 2), client().deleteSubject(subject));
        expect(table(""), client().getSchemaById(first));
    }

    /** Karapace stores the members of an Avro schema sorted. */
    private void importSorted() throws IOException, RestClientException {
        client().setMode("IMPORT", subject);
        new RestService(url).registerSchema("{\"a\":1,\"type\":\"long\",\"z\":2}", subject, 3, 700);
        client().setMode("READWRITE", subject);
        expect(700, client().register(subject, new AvroSchema("{\"type\":\"long\",\"z\":2,\"a\":1}")));
    }

    /** A build registers the source, and the Protobuf serializer sends what Wire prints. */
    private void wire() throws IOException, ReflectiveOperationException, RestClientException {
        String source = "syntax = \"proto3\"; message E { message Line {} string id = 1; oneof k { string a = 2; string b = 3; }"
            + " map<string, Line> lines = 4 [deprecated = true]; }";
        ProtoFileElement file = ProtoParser.Companion.parse(Location.get("e.proto"), source);
        forgetPositions(file.getTypes());
        String printed = file.toSchema();
        expect(true, printed.indexOf("oneof") > printed.indexOf("lines"));
        RestService rest = new RestService(url);
        rest.registerSchema(source, "PROTOBUF", List.of(), subject);
        expect(1, rest.lookUpSubjectVersion(printed, "PROTOBUF", List.of(), subject, false).getVersion());
        rest.registerSchema(printed, "PROTOBUF", List.of(), subject);
        expect(List.of(1), rest.getAllVersions(subject));
    }

    /** Wire keeps the order of a source. A schema that is built from a descriptor has no positions, and then oneofs come last. */
    private static void forgetPositions(List<TypeElement> types) throws ReflectiveOperationException {
        List<Location> positions = new ArrayList<>();
        for (TypeElement type : types) {
            if (type instanceof MessageElement message) {
                message.getFields().forEach(field -> positions.add(field.getLocation()));
                message.getOneOfs().forEach(oneof -> positions.add(oneof.getLocation()));
                forgetPositions(message.getNestedTypes());
            }
        }
        for (String name : List.of("line", "column")) {
            Field field = Location.class.getDeclaredField(name);
            field.setAccessible(true);
            for (Location position : positions) {
                field.setInt(position, -1);
            }
        }
    }
}
