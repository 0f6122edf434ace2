import java.io.BufferedReader;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;

/**
 * Lets a test drive a program. Each line of the standard input is a command, such as "start job=copy from=orders". Its reply is one line,
 * "ok RESULT" or "error CAUSES". Replies go to file descriptor 3, because frameworks log to both standard outputs.
 */
final class Commands {
    interface Handler {
        String handle(String verb, Map<String, String> options) throws Exception;
    }

    private Commands() {}

    /** Answers commands until the input ends, and then ends the JVM. */
    static void serve(Handler handler) throws IOException {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        try (PrintStream replies = new PrintStream(new FileOutputStream("/dev/fd/3"), true, StandardCharsets.UTF_8)) {
            for (String line = input.readLine(); line != null; line = input.readLine()) {
                replies.println(answer(handler, line.trim().split(" +")).replace('\n', ' '));
            }
        }
        System.exit(0);
    }

    private static String answer(Handler handler, String[] words) {
        try {
            Map<String, String> options = new HashMap<>();
            for (int i = 1; i < words.length; i++) {
                String[] pair = words[i].split("=", 2);
                options.put(pair[0], pair[1]);
            }
            return "ok " + handler.handle(words[0], options);
        } catch (Exception | LinkageError | AssertionError failure) {
            failure.printStackTrace();
            StringBuilder causes = new StringBuilder("error");
            for (Throwable cause = failure; cause != null; cause = cause.getCause()) {
                causes.append(' ').append(cause).append(';');
            }
            return causes.toString();
        }
    }
}
