import io.lettuce.core.RedisClient;
import io.lettuce.core.dynamic.Commands;
import io.lettuce.core.dynamic.RedisCommandFactory;
import io.lettuce.core.dynamic.annotation.Command;
import java.util.List;
import java.util.stream.IntStream;

/** Kills and starts a server through the control address, with the default settings of Lettuce. */
public final class ControlLettuce {
  public interface Fault extends Commands {
    @Command("FAULT NODES")
    List<Object> nodes();

    @Command("FAULT NODE")
    String node(String address, String action);
  }

  public static void main(String[] words) {
    try (var client = RedisClient.create(System.getenv("REDIS_CONTROL_URL")); var connection = client.connect()) {
      var fault = new RedisCommandFactory(connection).getCommands(Fault.class);
      var address = new String((byte[]) ofFirstNode(fault, "address"));
      for (var action : List.of("KILL", "START")) {
        fault.node(address, action);
        System.out.println(action + " " + ofFirstNode(fault, "running"));
      }
    }
  }

  private static Object ofFirstNode(Fault fault, String field) {
    var node = (List<?>) fault.nodes().get(0);
    var names = IntStream.range(0, node.size() / 2).mapToObj(each -> new String((byte[]) node.get(2 * each))).toList();
    return node.get(2 * names.indexOf(field) + 1);
  }
}
