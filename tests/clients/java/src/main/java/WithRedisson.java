import java.time.Duration;
import java.util.Map;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.redisson.Redisson;
import org.redisson.api.RBucket;
import org.redisson.api.RateType;
import org.redisson.api.RedissonClient;
import org.redisson.config.Config;

/**
 * Tests ordinary use of Redisson with its default settings, with which it reads from replicas:
 * WithRedisson CLUSTER STANDALONE (each host:port).
 */
public final class WithRedisson {
  private static final int MOST_STALE_READS = Checks.KEY_COUNT / 20;

  private static void readsAfterWrites(RedissonClient client) {
    int stale = 0;
    for (int number = 0; number < Checks.KEY_COUNT; number++) {
      RBucket<Integer> bucket = client.getBucket("key:" + number);
      bucket.set(number);
      if (bucket.get() == null) {
        stale++;
      }
    }
    Checks.check(stale <= MOST_STALE_READS, "stale reads:", stale);
  }

  private static void objects(RedissonClient client) throws Exception {
    client.getMap("map").putAll(Map.of("f1", "v1", "f2", "v2"));
    Checks.until(() -> client.getMap("map").readAllMap().equals(Map.of("f1", "v1", "f2", "v2")), "the map");

    var lock = client.getLock("lock");
    Checks.check(lock.tryLock(), "a free lock");
    Checks.check(!lock.tryLockAsync(-1).get(), "a lock of another thread");
    lock.unlock();

    var limiter = client.getRateLimiter("limiter");
    limiter.trySetRate(RateType.OVERALL, 1, Duration.ofHours(1));
    Checks.check(limiter.tryAcquire() && !limiter.tryAcquire(), "one permit");

    var popped = client.getBlockingQueue("queue").takeAsync();
    client.getBlockingQueue("queue").add("job");
    Checks.equal("job", popped.get(5, TimeUnit.SECONDS));

    BlockingQueue<String> seen = new LinkedBlockingQueue<>();
    client.getTopic("news").addListener(String.class, (channel, text) -> seen.add(text));
    client.getTopic("news").publish("hello");
    Checks.equal("hello", seen.poll(5, TimeUnit.SECONDS));
  }

  private static void test(Config config) throws Exception {
    RedissonClient client = Redisson.create(config);
    try {
      readsAfterWrites(client);
      objects(client);
      client.getKeys().flushall();
    } finally {
      client.shutdown(0, 1, TimeUnit.SECONDS);
    }
  }

  public static void main(String[] arguments) throws Exception {
    Config cluster = new Config();
    cluster.useClusterServers().addNodeAddress("redis://" + arguments[0]);
    test(cluster);
    Config standalone = new Config();
    standalone.useSingleServer().setAddress("redis://" + arguments[1]);
    test(standalone);
    System.out.println("Redisson: ok");
  }
}
