import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import org.redisson.api.RPermitExpirableSemaphore;

/** One permit of a semaphore, with the methods of a lock that the driver calls. Redisson does not renew a permit. */
final class RedissonPermit implements Lock {
    private final RPermitExpirableSemaphore semaphore;
    /** In milliseconds. */
    private final long lease;
    /** The ID of the permit that this thread holds. */
    private final ThreadLocal<String> permit = new ThreadLocal<>();

    RedissonPermit(RPermitExpirableSemaphore semaphore, int permits, long lease) {
        semaphore.trySetPermits(permits);
        this.semaphore = semaphore;
        this.lease = lease;
    }

    @Override
    public void lock() {
        try {
            lockInterruptibly();
        } catch (InterruptedException interrupted) {
            throw new IllegalStateException(interrupted);
        }
    }

    @Override
    public void lockInterruptibly() throws InterruptedException {
        permit.set(semaphore.acquire(lease, TimeUnit.MILLISECONDS));
    }

    @Override
    public boolean tryLock(long limit, TimeUnit unit) throws InterruptedException {
        permit.set(semaphore.tryAcquire(unit.toMillis(limit), lease, TimeUnit.MILLISECONDS));
        return permit.get() != null;
    }

    @Override
    public void unlock() {
        semaphore.release(permit.get());
    }

    @Override
    public boolean tryLock() {
        throw new UnsupportedOperationException("the driver always waits");
    }

    @Override
    public Condition newCondition() {
        throw new UnsupportedOperationException("a semaphore has no conditions");
    }
}
