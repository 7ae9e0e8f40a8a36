package shop;

import static java.util.concurrent.TimeUnit.SECONDS;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assertions.*;

import java.time.Duration;
import org.junit.jupiter.api.*;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.dao.DataAccessException;
import org.springframework.data.redis.core.*;

@TestMethodOrder(MethodOrderer.Random.class)
class CartTest extends RedisTest {
  @Autowired StringRedisTemplate redis;
  BoundListOperations<String, String> cart;
  String primary, replica;

  @BeforeEach void fillCart() {
    cart = redis.boundListOps("cart");
    assertEquals(1, cart.rightPush("apple"));
    fault("WAIT"); // until the replica has the key
    primary = nodesOf("cart").get(0);
    replica = nodesOf("cart").get(1);
  }

  @Test void outlivesItsPrimary() {
    fault("NODE", primary, "KILL");
    fault("WAIT"); // until the replica has taken over
    assertCartWorks();
  }

  @Test void outlivesTwoPrimaries() {
    outlivesItsPrimary();
    fault("NODE", primary, "START");
    fault("WAIT"); // until it is a replica
    fault("NODE", replica, "KILL");
    fault("WAIT");
    assertCartWorks();
  }

  @Test void outlivesAPlannedFailover() {
    fault("FAILOVER", replica);
    assertCartWorks();
  }

  @Test void needsNoReplica() {
    fault("NODE", replica, "KILL");
    assertCartWorks();
  }

  @Test void reportsAFullServer() {
    fault("NODE", primary, "REPLY", "ERROR", "OOM command not allowed", "COMMAND", "rpush");
    assertThrows(DataAccessException.class, () -> cart.rightPush("pear"));
  }

  @Test void expires() {
    cart.expire(Duration.ofHours(1));
    fault("CLOCK", "ADVANCE", "3600001");
    assertEquals(0, cart.size());
  }

  void assertCartWorks() {
    // Reads fail until the client has noticed the failover.
    await().atMost(30, SECONDS).ignoreExceptions().until(() -> "apple".equals(cart.getFirst()));
    assertTrue(cart.rightPush("pear") > 1);
  }
}
