import java.io.File;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.api.java.tuple.Tuple2;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.datastream.DataStream;
import org.apache.flink.streaming.api.functions.sink.v2.DiscardingSink;
import org.apache.flink.util.ParameterTool;

/**
 * Faults at points that a test cannot hit from outside. The test requests one by creating a file in the --faults
 * directory. It happens at the next checkpoint that has output, and deletes the file.
 *
 * <ul>
 *   <li>"fail" fails the task during the checkpoint, so its transaction must be aborted.
 *   <li>"halt" ends the JVM after the checkpoint is complete and before the sink commits, so the next process must
 *       commit the transaction.
 * </ul>
 */
final class InjectedFaults
    implements MapFunction<Tuple2<String, String>, String>, CheckpointedFunction, CheckpointListener {
  private static final int HALT_EXIT_CODE = 42;

  private final String directory;
  private boolean hasOutput;
  private long haltCheckpointId = Long.MAX_VALUE;

  private InjectedFaults(String directory) {
    this.directory = directory;
  }

  /** Call this before adding the sink: Flink notifies the first branch of an operator chain first. */
  static void attach(DataStream<Tuple2<String, String>> output, ParameterTool parameters) {
    output.map(new InjectedFaults(parameters.getRequired("faults"))).uid("faults").sinkTo(new DiscardingSink<>());
  }

  @Override
  public String map(Tuple2<String, String> record) {
    hasOutput = true;
    return record.f0;
  }

  @Override
  public void initializeState(FunctionInitializationContext context) {}

  @Override
  public void snapshotState(FunctionSnapshotContext context) {
    if (!hasOutput) return;
    hasOutput = false;
    if (new File(directory, "fail").delete()) throw new IllegalStateException("injected task failure");
    if (new File(directory, "halt").delete()) haltCheckpointId = context.getCheckpointId();
  }

  @Override
  public void notifyCheckpointComplete(long checkpointId) {
    if (checkpointId >= haltCheckpointId) Runtime.getRuntime().halt(HALT_EXIT_CODE);
  }
}
