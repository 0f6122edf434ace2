import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.lang.reflect.Method;
import java.nio.charset.StandardCharsets;

/** Runs the named tool of Apache Kafka once for each line of input, whose arguments are separated by tabs. */
public final class RepeatTool {
    private RepeatTool() {}

    public static void main(String[] args) throws Exception {
        Method tool = Class.forName("org.apache.kafka.tools." + args[0]).getMethod("main", String[].class);
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            tool.invoke(null, (Object) line.split("\t"));
            System.out.println("end of run");
        }
    }
}
