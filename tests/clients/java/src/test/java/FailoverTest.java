import static org.junit.jupiter.api.Assertions.*;

import java.net.URI;
import java.util.*;
import org.json.JSONObject;
import org.junit.jupiter.api.*;
import redis.clients.jedis.*;

class FailoverTest {
  static Process up;
  static Jedis control;
  static RedisClusterClient cluster;

  @BeforeAll static void start() throws Exception {
    up = new ProcessBuilder("pyredis-cluster", "up", "--port", "auto", "--json", "--end-with-parent",
        "--enable-fault-command", "local", "--cluster-node-timeout", "1000")
        .redirectError(ProcessBuilder.Redirect.INHERIT).start();
    var servers = new JSONObject(Objects.requireNonNull(up.inputReader().readLine(), "pyredis-cluster has not started"));
    control = new Jedis(URI.create(servers.getString("control_url")), 90_000);
    var node = HostAndPort.from(servers.getJSONArray("startup_nodes").getString(0));
    cluster = RedisClusterClient.builder().nodes(Set.of(node)).build();
  }

  @AfterAll static void stop() throws Exception {
    cluster.close();
    control.close();
    up.getOutputStream().close();
    up.waitFor();
  }

  static Object fault(String... words) { return control.sendCommand(() -> "FAULT".getBytes(), words); }

  @BeforeEach void reset() { fault("RESET"); }

  @RepeatedTest(2) void valueOutlivesItsPrimary() {
    assertNull(cluster.get("cart"));
    cluster.set("cart", "3 apples");
    fault("WAIT"); // until the replica has the key

    var shard = (List<?>) fault("NODES", "KEY", "cart");
    var primary = BuilderFactory.ENCODED_OBJECT_MAP.build(shard.get(0));
    fault("NODE", (String) primary.get("address"), "KILL");
    fault("WAIT"); // until the replica has taken over
    assertEquals("3 apples", cluster.get("cart"));
  }
}
