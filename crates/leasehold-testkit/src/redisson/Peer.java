import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RFencedLock;
import org.redisson.api.RLock;
import org.redisson.api.RScript;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.config.BaseConfig;
import org.redisson.config.Config;

/**
 * Runs Redisson calls for the tests, until standard input ends.
 *
 * <p>A request is a line of tab-separated fields: ID, thread, client, operation and arguments. Requests with the same
 * thread run in order on one Java thread, because a thread owns a Redisson lock. A reply has the ID, "ok" or "error",
 * and the result.
 */
final class Peer {
    /** Longer than any test, so that no waiter is woken by an expiry. */
    private static final long LEASE_MS = 600_000;

    private static final int TIMEOUT_MS = 60_000;
    private static final Map<String, RedissonClient> CLIENTS = new ConcurrentHashMap<>();

    public static void main(String[] arguments) throws Exception {
        Map<String, ExecutorService> threads = new HashMap<>();
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            List<String> fields = List.of(line.split("\t", -1));
            threads.computeIfAbsent(fields.get(1), name -> Executors.newSingleThreadExecutor())
                    .execute(() -> System.out.println(fields.get(0) + "\t" + reply(fields)));
        }
        Runtime.getRuntime().halt(0);
    }

    private static String reply(List<String> fields) {
        try {
            return "ok\t" + run(fields.get(2), fields.get(3), fields.subList(4, fields.size()));
        } catch (Throwable error) {
            return "error\t" + (error + ", caused by " + error.getCause()).replace('\n', ' ');
        }
    }

    private static Object run(String id, String operation, List<String> arguments) {
        RedissonClient client = CLIENTS.get(id);
        switch (operation) {
            case "connect":
                CLIENTS.put(id, connect(arguments.get(0).equals("cluster"), URI.create(arguments.get(1))));
                return Redisson.class.getPackage().getImplementationVersion();
            case "close":
                CLIENTS.remove(id).shutdown(0, 1, TimeUnit.SECONDS);
                return "";
            case "owner":
                return client.getId() + ":" + Thread.currentThread().threadId();
            case "evalsha":
                int end = 2 + Integer.parseInt(arguments.get(1));
                List<Object> keys = List.copyOf(arguments.subList(2, end));
                Object[] values = arguments.subList(end, arguments.size()).toArray();
                return client.getScript(StringCodec.INSTANCE)
                        .evalSha(RScript.Mode.READ_WRITE, arguments.get(0), RScript.ReturnType.VALUE, keys, values);
            default:
                return run(lock(client, arguments.get(0), arguments.get(1)), operation);
        }
    }

    private static Object run(RLock lock, String operation) {
        switch (operation) {
            case "lock":
                if (lock instanceof RFencedLock fenced) {
                    return fenced.lockAndGetToken();
                }
                lock.lock();
                return 0;
            case "tryLock":
                return lock.tryLock();
            case "unlock":
                lock.unlock();
                return "";
            case "relock":
                lock.unlock();
                return run(lock, "lock");
            case "forceUnlock":
                return lock.forceUnlock();
            default:
                throw new IllegalArgumentException(operation);
        }
    }

    private static RLock lock(RedissonClient client, String kind, String name) {
        return switch (kind) {
            case "Plain" -> client.getLock(name);
            case "Fair" -> client.getFairLock(name);
            case "Fenced" -> client.getFencedLock(name);
            case "Spin" -> client.getSpinLock(name);
            case "Read" -> client.getReadWriteLock(name).readLock();
            case "Write" -> client.getReadWriteLock(name).writeLock();
            default -> throw new IllegalArgumentException(kind);
        };
    }

    // Redisson 4 has moved the credentials to Config, where Redisson 3 lacks them.
    @SuppressWarnings("deprecation")
    private static RedissonClient connect(boolean cluster, URI url) {
        Config config = new Config().setLockWatchdogTimeout(LEASE_MS).setCodec(StringCodec.INSTANCE);
        config.setThreads(2).setNettyThreads(2);
        String address = "redis://" + url.getHost() + ":" + url.getPort();
        BaseConfig<?> server = cluster
                ? config.useClusterServers().addNodeAddress(address)
                        .setMasterConnectionMinimumIdleSize(1).setSlaveConnectionMinimumIdleSize(1)
                : config.useSingleServer().setAddress(address).setConnectionMinimumIdleSize(1);
        String[] login = url.getUserInfo().split(":", 2);
        server.setUsername(login[0]);
        server.setPassword(login[1]);
        server.setTimeout(TIMEOUT_MS);
        server.setConnectTimeout(TIMEOUT_MS);
        server.setSubscriptionTimeout(TIMEOUT_MS);
        return Redisson.create(config);
    }
}
