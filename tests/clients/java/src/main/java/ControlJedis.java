import java.net.URI;
import java.util.List;
import java.util.Map;
import redis.clients.jedis.BuilderFactory;
import redis.clients.jedis.Jedis;

/** Kills and starts a server through the control address, with the default settings of Jedis. */
public final class ControlJedis {
  public static void main(String[] words) {
    try (var control = new Jedis(URI.create(System.getenv("REDIS_CONTROL_URL")))) {
      var address = (String) firstNode(control).get("address");
      for (var action : List.of("KILL", "START")) {
        fault(control, "NODE", address, action);
        System.out.println(action + " " + firstNode(control).get("running"));
      }
    }
  }

  private static Map<String, Object> firstNode(Jedis control) {
    return BuilderFactory.ENCODED_OBJECT_MAP.build(((List<?>) fault(control, "NODES")).get(0));
  }

  private static Object fault(Jedis control, String... words) {
    return control.sendCommand(() -> "FAULT".getBytes(), words);
  }
}
