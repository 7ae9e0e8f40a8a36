package shop;

import org.redisson.spring.starter.RedissonAutoConfigurationCustomizer;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;

@SpringBootApplication
public class Application {
  @Bean RedissonAutoConfigurationCustomizer scanOften() {
    return config -> {
      if (config.isClusterConfig()) {
        config.useClusterServers().setScanInterval(500);
      } else {
        config.useSentinelServers().setScanInterval(500);
      }
    };
  }
}
