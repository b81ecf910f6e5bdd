import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.metadata.PartitionChangeRecord;
import org.apache.kafka.controller.PartitionChangeBuilder;
import org.apache.kafka.metadata.LeaderRecoveryState;
import org.apache.kafka.metadata.PartitionRegistration;
import org.apache.kafka.server.common.MetadataVersion;

/**
 * Computes partition changes with Apache Kafka's controller code. It reads one case per line and prints one result per
 * line. A list is written as `1,2`, or `-` if empty. A field that is not requested or does not change is `=`.
 */
public class PartitionChanges {
  private static final Uuid DIRECTORY = Uuid.fromString("vfGtoePVQe6LnQmv1UZ9Zg");

  public static void main(String[] args) throws Exception {
    BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
    StringBuilder results = new StringBuilder();
    for (String line = lines.readLine(); line != null; line = lines.readLine()) results.append(evaluate(line.split(" "))).append('\n');
    System.out.print(results);
  }

  private static String evaluate(String[] fields) {
    int[] replicas = ints(fields[0]);
    Uuid[] directories = new Uuid[replicas.length];
    Arrays.fill(directories, DIRECTORY);
    PartitionRegistration partition = new PartitionRegistration.Builder()
        .setReplicas(replicas).setDirectories(directories).setIsr(ints(fields[1])).setElr(ints(fields[2]))
        .setLastKnownElr(ints(fields[3])).setLeader(Integer.parseInt(fields[4]))
        .setLeaderRecoveryState(LeaderRecoveryState.of(Byte.parseByte(fields[5])))
        .setAddingReplicas(ints(fields[6])).setRemovingReplicas(ints(fields[7]))
        .setLeaderEpoch(5).setPartitionEpoch(9).build();
    Set<Integer> active = new HashSet<>(list(fields[9]));
    PartitionChangeBuilder builder = new PartitionChangeBuilder(partition, Uuid.METADATA_TOPIC_ID, 0, active::contains,
        MetadataVersion.IBP_4_3_IV0, Integer.parseInt(fields[8]), true);
    builder.setDefaultDirProvider(broker -> DIRECTORY);
    if (!fields[10].equals("=")) builder.setTargetIsr(list(fields[10]));
    if (!fields[11].equals("=")) builder.setTargetLeaderRecoveryState(LeaderRecoveryState.of(Byte.parseByte(fields[11])));
    if (!fields[12].equals("=")) builder.setUncleanShutdownReplicas(list(fields[12]));
    builder.setElection(PartitionChangeBuilder.Election.valueOf(fields[13].toUpperCase()));
    return builder.build().map(record -> format((PartitionChangeRecord) record.message())).orElse("= = = = = = = =");
  }

  private static String format(PartitionChangeRecord change) {
    String leader = change.leader() == -2 ? "=" : String.valueOf(change.leader());
    String recovery = change.leaderRecoveryState() == -1 ? "=" : String.valueOf(change.leaderRecoveryState());
    return String.join(" ", format(change.isr()), format(change.eligibleLeaderReplicas()), format(change.lastKnownElr()), leader,
        recovery, format(change.replicas()), format(change.addingReplicas()), format(change.removingReplicas()));
  }

  private static String format(List<Integer> ids) {
    if (ids == null) return "=";
    return ids.isEmpty() ? "-" : ids.stream().map(String::valueOf).collect(Collectors.joining(","));
  }

  private static int[] ints(String text) {
    return text.equals("-") ? new int[0] : Arrays.stream(text.split(",")).mapToInt(Integer::parseInt).toArray();
  }

  private static List<Integer> list(String text) {
    return Arrays.stream(ints(text)).boxed().collect(Collectors.toList());
  }
}
