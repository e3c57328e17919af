import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.TimeUnit;
import org.apache.flink.api.common.state.ListState;
import org.apache.flink.api.common.state.ListStateDescriptor;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.execution.ExecutionState;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.jobgraph.SavepointRestoreSettings;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.streaming.api.functions.source.legacy.SourceFunction;
import org.apache.flink.table.data.GenericRowData;
import org.apache.flink.table.data.RowData;
import org.apache.flink.table.runtime.typeutils.InternalTypeInfo;
import org.apache.flink.table.types.logical.BigIntType;
import org.apache.flink.table.types.logical.DoubleType;
import org.apache.iceberg.catalog.TableIdentifier;
import org.apache.iceberg.flink.CatalogLoader;
import org.apache.iceberg.flink.TableLoader;
import org.apache.iceberg.flink.sink.FlinkSink;
import org.apache.iceberg.flink.sink.IcebergSink;

/**
 * Runs one job of Flink at a time, which writes the ids from 1 on to a table of the catalog `lake`.
 * Each line of the input is a command. The answer is a line: `ok RESULT` or `failed CAUSE`.
 *
 * <pre>
 * start URI TABLE SINK [SAVEPOINT]  SINK is FlinkSink or IcebergSink
 * write COUNT                       sends the next rows to the sink
 * checkpoint                        the sink commits soon afterwards
 * pause FOLDER                      ends the job with a savepoint, and answers with its path
 * </pre>
 */
public class Job {
    private static final long DAY_MS = 24 * 60 * 60 * 1000;
    private static final long TIMEOUT_MS = 120_000;
    private static final long POLL_MS = 100;
    /** Flink copies the source, so only a static field reaches it. */
    private static final SynchronousQueue<Integer> COUNTS = new SynchronousQueue<>();

    private final MiniCluster cluster;
    private JobGraph graph;

    private Job(MiniCluster cluster) {
        this.cluster = cluster;
    }

    public static void main(String[] arguments) throws Exception {
        var settings = new Configuration();
        for (var part : List.of("jobmanager", "taskmanager")) {
            settings.setString(part + ".bind-host", "127.0.0.1");
        }
        settings.setString("rest.bind-address", "127.0.0.1");
        var builder = new MiniClusterConfiguration.Builder().setConfiguration(settings);
        try (var cluster = new MiniCluster(builder.withRandomPorts().build())) {
            cluster.start();
            var job = new Job(cluster);
            var input = new BufferedReader(new InputStreamReader(System.in));
            input.lines().forEach(line -> System.out.println(job.answer(line.split(" "))));
        }
        System.exit(0);
    }

    private String answer(String[] words) {
        try {
            return "ok " + switch (words[0]) {
                case "start" -> start(words);
                case "write" -> write(Integer.parseInt(words[1]));
                case "checkpoint" -> checkpoint();
                case "pause" -> pause(words[1]);
                default -> throw new IllegalArgumentException("unknown command " + words[0]);
            };
        } catch (Exception error) {
            return "failed " + error.toString().replaceAll("\n\t.*", "").replace('\n', ' ');
        }
    }

    private String start(String[] words) throws Exception {
        var settings = Configuration.fromMap(Map.of("restart-strategy.type", "none"));
        var flink = new StreamExecutionEnvironment(settings).setParallelism(1);
        // Only the command takes checkpoints. The pause is also the least delay of the first one.
        flink.enableCheckpointing(DAY_MS);
        flink.getCheckpointConfig().setMinPauseBetweenCheckpoints(DAY_MS);
        var columns = InternalTypeInfo.ofFields(new BigIntType(), new DoubleType());
        var rows = flink.addSource(new Ids(), columns).uid("ids");
        var properties = Map.of("uri", words[1], "warehouse", "lake");
        var hadoop = new org.apache.hadoop.conf.Configuration();
        var catalog = CatalogLoader.rest("lake", hadoop, properties);
        var table = TableLoader.fromCatalog(catalog, TableIdentifier.parse(words[2]));
        switch (words[3]) {
            case "FlinkSink" -> FlinkSink.forRowData(rows).tableLoader(table).append();
            case "IcebergSink" -> IcebergSink.forRowData(rows).tableLoader(table).append();
            default -> throw new IllegalArgumentException("unknown sink " + words[3]);
        }
        graph = flink.getStreamGraph().getJobGraph();
        if (words.length > 4) {
            graph.setSavepointRestoreSettings(SavepointRestoreSettings.forPath(words[4]));
        }
        cluster.submitJob(graph).get();
        for (long waited = 0; !runs(); waited += POLL_MS) {
            if (waited > TIMEOUT_MS) {
                throw new IllegalStateException("the job has not started in time");
            }
            Thread.sleep(POLL_MS);
        }
        return graph.getJobID().toString();
    }

    /** Returns whether all tasks have restored their state. Throws if the job has failed. */
    private boolean runs() throws Exception {
        var state = cluster.getExecutionGraph(graph.getJobID()).get();
        if (state.getFailureInfo() != null) {
            throw new IllegalStateException(state.getFailureInfo().getExceptionAsString());
        }
        int running = 0;
        for (var task : state.getAllExecutionVertices()) {
            running += task.getExecutionState() == ExecutionState.RUNNING ? 1 : 0;
        }
        return running == graph.getNumberOfVertices();
    }

    private int write(int count) throws InterruptedException {
        COUNTS.put(count);
        // The source takes this one when it has sent the rows.
        COUNTS.put(0);
        return count;
    }

    private String checkpoint() throws Exception {
        try {
            return cluster.triggerCheckpoint(graph.getJobID()).get();
        } catch (ExecutionException error) {
            // A failed job knows the cause, and its checkpoint does not.
            cluster.requestJobResult(graph.getJobID()).get(TIMEOUT_MS, TimeUnit.MILLISECONDS);
            runs();
            throw error;
        }
    }

    /** A savepoint of a running job writes the files of its rows, and commits nothing. */
    private String pause(String folder) throws Exception {
        var id = graph.getJobID();
        var path = cluster.triggerSavepoint(id, folder, false, SavepointFormatType.CANONICAL).get();
        cluster.cancelJob(id).get();
        cluster.requestJobResult(id).get();
        return path;
    }

    /** Its state is the last id, so it never sends a row of a savepoint again. */
    private static class Ids implements SourceFunction<RowData>, CheckpointedFunction {
        private transient ListState<Long> state;
        private volatile boolean isCancelled;
        private long last;

        @Override
        public void run(SourceContext<RowData> context) throws InterruptedException {
            while (!isCancelled) {
                for (int left = COUNTS.take(); left > 0; left--) {
                    synchronized (context.getCheckpointLock()) {
                        last++;
                        context.collect(GenericRowData.of(last, 10.0 * last));
                    }
                }
            }
        }

        @Override
        public void cancel() {
            isCancelled = true;
        }

        @Override
        public void initializeState(FunctionInitializationContext context) throws Exception {
            var descriptor = new ListStateDescriptor<>("last", Long.class);
            state = context.getOperatorStateStore().getListState(descriptor);
            state.get().forEach(stored -> last = stored);
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) throws Exception {
            state.update(List.of(last));
        }
    }
}
