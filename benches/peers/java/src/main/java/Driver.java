import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;

/**
 * The driver of the peers in Java: {@code Driver PEER redis://ADDRESS} speaks the protocol of ../README.md.
 *
 * <p>A peer is a class here that implements {@link Peer}, and its line in {@link #connect}. Tasks are threads: the
 * locks are those of {@code java.util.concurrent}, which belong to one.
 */
public final class Driver {
    /** One client of the library, whose locks all have one lease. */
    interface Peer {
        Lock lock(String name);

        String version();
    }

    private static Peer connect(String peer, String url, long lease) {
        return switch (peer) {
            case "redisson" -> new RedissonPeer(url, lease, false);
            case "redisson-fair" -> new RedissonPeer(url, lease, true);
            default -> throw new IllegalArgumentException("no peer " + peer);
        };
    }

    public static void main(String[] words) throws IOException {
        String peer = words[0];
        String url = words[1];
        Peer client = connect(peer, url, 30_000);
        System.out.println("ready " + peer + " " + client.version());
        BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
        for (String line = commands.readLine(); line != null && !line.equals("quit"); line = commands.readLine()) {
            String[] said = line.split(" ");
            try {
                switch (said[0]) {
                    case "pairs" -> pairs(client, task -> said[1] + "-" + task, Integer.parseInt(said[2]),
                            Long.parseLong(said[3]));
                    case "shared" -> pairs(client, task -> said[1], Integer.parseInt(said[2]), Long.parseLong(said[3]));
                    case "turns" -> turns(client, said[1], Integer.parseInt(said[2]), Long.parseLong(said[3]),
                            Long.parseLong(said[4]));
                    case "rush" -> rush(client.lock(said[1]), Integer.parseInt(said[2]), Long.parseLong(said[3]),
                            Long.parseLong(said[4]), Long.parseLong(said[5]), Long.parseLong(said[6]));
                    case "hold" -> hold(connect(peer, url, Long.parseLong(said[2])).lock(said[1]), commands);
                    default -> throw new IllegalArgumentException("no command " + line);
                }
            } catch (Exception failure) {
                System.out.println("error " + failure.toString().replace('\n', ' '));
            }
        }
        // The library's threads would keep the process.
        System.exit(0);
    }

    private static void pairs(Peer client, IntFunction<String> name, int tasks, long count) throws Exception {
        List<Callable<Long>> work = new ArrayList<>();
        // The time excludes starting and stopping the threads.
        long[] began = new long[1];
        CyclicBarrier start = new CyclicBarrier(tasks, () -> began[0] = System.nanoTime());
        for (int task = 0; task < tasks; task++) {
            Lock lock = client.lock(name.apply(task));
            // These shares add up to `count`.
            long share = (count + task) / tasks;
            work.add(() -> {
                start.await();
                for (long left = share; left > 0; left--) {
                    lock.lock();
                    lock.unlock();
                }
                return System.nanoTime();
            });
        }
        long ended = Collections.max(together(work));
        System.out.println("pairs " + (ended - began[0]));
    }

    private static void turns(Peer client, String name, int tasks, long hold, long until) throws Exception {
        List<Callable<List<long[]>>> work = new ArrayList<>();
        for (int task = 0; task < tasks; task++) {
            Lock lock = client.lock(name);
            work.add(() -> {
                List<long[]> turns = new ArrayList<>();
                for (long asked = System.nanoTime(); asked < until; asked = System.nanoTime()) {
                    lock.lock();
                    long acquired = System.nanoTime();
                    if (acquired < until && hold > 0) {
                        sleepUntil(acquired + (long) (hold * 1_000 * (0.5 + Math.random())));
                    }
                    turns.add(new long[] {asked, acquired, System.nanoTime()});
                    lock.unlock();
                }
                return turns;
            });
        }
        StringBuilder said = new StringBuilder();
        for (List<long[]> turns : together(work)) {
            for (long[] turn : turns) {
                said.append("turn " + turn[0] + " " + turn[1] + " " + turn[2] + "\n");
            }
        }
        System.out.println(said + "done");
    }

    private static void rush(Lock lock, int tasks, long hold, long limit, long from, long until) throws Exception {
        LongAdder holds = new LongAdder();
        LongAdder busy = new LongAdder();
        LongAdder errors = new LongAdder();
        Callable<Void> caller = () -> {
            sleepUntil(System.nanoTime() + (long) (limit * 1_000 * Math.random()));
            while (System.nanoTime() < until) {
                try {
                    boolean held = lock.tryLock(limit, TimeUnit.MICROSECONDS);
                    long now = System.nanoTime();
                    if (from <= now && now < until) {
                        (held ? holds : busy).increment();
                    }
                    if (held) {
                        sleepUntil(now + hold * 1_000);
                        lock.unlock();
                    }
                } catch (RuntimeException failure) {
                    System.err.println(failure);
                    errors.increment();
                }
            }
            return null;
        };
        together(Collections.nCopies(tasks, caller));
        System.out.println("rush " + holds + " " + busy + " " + errors);
    }

    /** Thread.sleep would round up to whole milliseconds. */
    private static void sleepUntil(long end) {
        while (System.nanoTime() < end) {
            LockSupport.parkNanos(end - System.nanoTime());
        }
    }

    private static void hold(Lock lock, BufferedReader commands) throws IOException {
        lock.lock();
        System.out.println("held " + System.nanoTime());
        if (!"release".equals(commands.readLine())) {
            throw new IllegalStateException("a held lock knows only release");
        }
        lock.unlock();
        System.out.println("released " + System.nanoTime());
    }

    private static <T> List<T> together(List<Callable<T>> work) throws InterruptedException, ExecutionException {
        ExecutorService threads = Executors.newFixedThreadPool(work.size());
        try {
            List<T> done = new ArrayList<>();
            for (Future<T> one : threads.invokeAll(work)) {
                done.add(one.get());
            }
            return done;
        } finally {
            threads.shutdown();
        }
    }
}
