import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.Lock;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/**
 * Redisson's RLock, or its fair lock. Its watchdog renews only locks that are taken without a lease, with a lease that
 * belongs to the client; 30 seconds is its default. It tells nobody of a loss.
 *
 * <p>The prefix of a name selects an RPermitExpirableSemaphore, or one side of an RReadWriteLock, instead.
 */
final class RedissonPeer implements Driver.Peer {
    private final RedissonClient client;
    private final boolean fair;
    private final long lease;
    /** Creating a semaphore sends a command, which later rounds on the same name must not count. */
    private final Map<String, Lock> semaphores = new ConcurrentHashMap<>();

    RedissonPeer(String url, long lease, boolean fair) {
        Config config = new Config().setLockWatchdogTimeout(lease);
        config.useSingleServer().setAddress(url);
        this.client = Redisson.create(config);
        this.fair = fair;
        this.lease = lease;
    }

    @Override
    public Lock lock(String name) {
        int start = name.indexOf(':') + 1;
        String rest = name.substring(start);
        return switch (name.substring(0, start)) {
            case "semaphore:" -> semaphores.computeIfAbsent(rest, this::semaphore);
            case "reader:" -> client.getReadWriteLock(rest).readLock();
            case "writer:" -> client.getReadWriteLock(rest).writeLock();
            default -> fair ? client.getFairLock(name) : client.getLock(name);
        };
    }

    private Lock semaphore(String nameAndOption) {
        String[] parts = nameAndOption.split("\\?permits=");
        int permits = parts.length > 1 ? Integer.parseInt(parts[1]) : 1;
        return new RedissonPermit(client.getPermitExpirableSemaphore(parts[0]), permits, lease);
    }

    @Override
    public String version() {
        return Redisson.class.getPackage().getImplementationVersion();
    }
}
