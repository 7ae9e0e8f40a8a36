import static org.junit.jupiter.api.Assertions.*;

import java.net.URI;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.*;
import redis.clients.jedis.*;

/** A suite for `pyredis-cluster run -- mvn test`. Both tests share one client, as in an application. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class FailoverTest {
  static final List<HostAndPort> NODES = Stream.of(System.getenv("REDIS_NODES").split(",")).map(HostAndPort::from).toList();
  static final Jedis CONTROL = new Jedis(URI.create(System.getenv("REDIS_URL")), 60_000);
  static void fault(String... words) { CONTROL.sendCommand(() -> "FAULT".getBytes(), words); }
  @BeforeEach void reset() { fault("RESET"); }
  @Test @Order(1) void valueOutlivesItsPrimary() {
    cluster.set("c", "kept"); // on the second node
    fault("NODE", "" + NODES.get(1).getPort(), "KILL");
    fault("WAIT");
    assertEquals("kept", cluster.get("c"));
  }

  @Test @Order(2) void nextTestHasACleanCluster() {
    assertNull(cluster.get("c"));
    try (var second = new Jedis(NODES.get(1))) {
      assertEquals("master", second.role().get(0));
    }
  }

  static final RedisClusterClient cluster = RedisClusterClient.builder().nodes(Set.copyOf(NODES)).build();
}
