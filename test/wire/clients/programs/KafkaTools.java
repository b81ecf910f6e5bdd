import java.io.BufferedReader;
import java.io.ByteArrayOutputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.lang.reflect.InvocationTargetException;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.utils.Exit;

/**
 * Runs many of Apache Kafka's command-line tools in one process, because starting a JVM takes longer than most of them.
 *
 * Each input line has a tool's class and its arguments, separated by tabs. Each output line has the tool's exit code and,
 * in base64, what it printed to stdout and stderr.
 */
public final class KafkaTools {
    private static volatile CompletableFuture<Integer> exitCode;

    public static void main(String[] ignored) throws Exception {
        Exit.setExitProcedure((code, message) -> exit(code));
        Exit.setHaltProcedure((code, message) -> exit(code));
        PrintStream results = System.out;
        BufferedReader lines = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = lines.readLine(); line != null; line = lines.readLine()) {
            ByteArrayOutputStream output = new ByteArrayOutputStream();
            PrintStream capture = new PrintStream(output, true, StandardCharsets.UTF_8);
            System.setOut(capture);
            System.setErr(capture);
            exitCode = new CompletableFuture<>();
            String[] words = line.split("\t");
            Thread tool = new Thread(() -> run(words));
            tool.setDaemon(true);
            tool.start();
            int code = exitCode.get();
            results.println(code + " " + Base64.getEncoder().encodeToString(output.toByteArray()));
            results.flush();
        }
        Runtime.getRuntime().halt(0);
    }

    /** Code after an exit call must not run, so the tool's thread is parked permanently. */
    private static void exit(int code) {
        exitCode.complete(code);
        while (true) LockSupport.park();
    }

    private static void run(String[] words) {
        try {
            String[] args = Arrays.copyOfRange(words, 1, words.length);
            Class.forName(words[0]).getMethod("main", String[].class).invoke(null, (Object) args);
            exitCode.complete(0);
        } catch (InvocationTargetException thrown) {
            thrown.getCause().printStackTrace();
            exitCode.complete(1);
        } catch (ReflectiveOperationException missing) {
            missing.printStackTrace();
            exitCode.complete(127);
        }
    }
}
