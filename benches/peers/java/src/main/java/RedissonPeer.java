import java.net.URI;
import java.util.concurrent.Future;
import java.util.concurrent.locks.Lock;
import org.redisson.Redisson;
import org.redisson.api.RLock;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/**
 * Redisson's RLock, or its fair lock. Its watchdog renews only locks that are taken without a lease, with a lease that
 * belongs to the client; 30 seconds is its default. It tells nobody of a loss.
 */
final class RedissonPeer implements Driver.Peer {
    private final RedissonClient client;
    private final boolean fair;

    RedissonPeer(String url, long lease, boolean fair) {
        Config config = new Config().setLockWatchdogTimeout(lease);
        if (url.startsWith("redis-cluster://")) {
            URI seed = URI.create(url);
            String[] login = seed.getUserInfo().split(":", 2);
            config.useClusterServers()
                    .addNodeAddress("redis://" + seed.getHost() + ":" + seed.getPort())
                    .setUsername(login[0])
                    .setPassword(login[1]);
        } else {
            config.useSingleServer().setAddress(url);
        }
        this.client = Redisson.create(config);
        this.fair = fair;
    }

    @Override
    public Lock lock(String name) {
        return fair ? client.getFairLock(name) : client.getLock(name);
    }

    @Override
    public Future<?> unlockAsync(Lock lock) {
        return ((RLock) lock).unlockAsync();
    }

    @Override
    public String version() {
        return Redisson.class.getPackage().getImplementationVersion();
    }
}
