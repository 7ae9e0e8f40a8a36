package shop;

import com.jayway.jsonpath.*;
import io.lettuce.core.RedisClient;
import io.lettuce.core.api.sync.RedisCommands;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.output.NestedMultiOutput;
import io.lettuce.core.protocol.CommandArgs;
import java.io.*;
import java.util.*;
import org.junit.jupiter.api.BeforeEach;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.test.context.*;

@SpringBootTest
abstract class RedisTest {
  static final ReadContext servers = start(System.getProperty("servers", "--cluster-node-timeout 1000"));
  static final RedisCommands<String, String> control =
      RedisClient.create(servers.read("control_url") + "?timeout=90s").connect().sync();

  static ReadContext start(String options) {
    var command = "pyredis-cluster up --port auto --json --end-with-parent --enable-fault-command local " + options;
    try {
      var up = new ProcessBuilder(command.split(" ")).redirectError(ProcessBuilder.Redirect.INHERIT).start();
      return JsonPath.parse(Objects.requireNonNull(up.inputReader().readLine(), "pyredis-cluster has not started"));
    } catch (IOException error) {
      throw new UncheckedIOException(error);
    }
  }

  @DynamicPropertySource static void connect(DynamicPropertyRegistry properties) {
    List<String> nodes = servers.read("startup_nodes");
    List<String> sentinels = servers.read("$..sentinels[*].address");
    if (sentinels.isEmpty()) {
      properties.add("spring.data.redis.cluster.nodes", () -> String.join(",", nodes));
    } else {
      properties.add("spring.data.redis.sentinel.nodes", () -> String.join(",", sentinels));
      properties.add("spring.data.redis.sentinel.master", () -> servers.read("master_name"));
    }
  }

  @BeforeEach void reset() { fault("RESET"); }

  static List<Object> fault(String... words) {
    var arguments = new CommandArgs<>(StringCodec.UTF8).addValues(words);
    return control.dispatch("FAULT"::getBytes, new NestedMultiOutput<>(StringCodec.UTF8), arguments);
  }

  /** The addresses of the nodes that have this key, the primary first. */
  static List<String> nodesOf(String key) { return JsonPath.read(fault("NODES", "KEY", key), "[*][1]"); }
}
