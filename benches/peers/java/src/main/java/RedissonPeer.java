import java.net.URI;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.Lock;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;
import org.redisson.config.SentinelServersConfig;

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
        if (url.startsWith("redis-sentinel://")) {
            useSentinels(config, URI.create(url));
        } else {
            config.useSingleServer().setAddress(url);
        }
        this.client = Redisson.create(config);
        this.fair = fair;
        this.lease = lease;
    }

    /** Takes the addresses and the logins from a URL in leasehold's syntax. All other settings keep their defaults. */
    private static void useSentinels(Config config, URI url) {
        Map<String, String> options = new HashMap<>();
        for (String option : url.getQuery().split("&")) {
            String[] nameAndValue = option.split("=");
            options.put(nameAndValue[0], nameAndValue[1]);
        }
        String[] loginAndHosts = url.getAuthority().split("@");
        String[] login = loginAndHosts[0].split(":");
        config.setUsername(login[0]).setPassword(login[1]);
        SentinelServersConfig sentinels = config.useSentinelServers()
                .setMasterName(options.get("sentinelServiceName"))
                .setSentinelUsername(options.get("sentinelUsername"))
                .setSentinelPassword(options.get("sentinelPassword"));
        for (String host : loginAndHosts[1].split(",")) {
            sentinels.addSentinelAddress("redis://" + host);
        }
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
