// Runs a consumer group with ioredis, by instructions from stdin: node consumers_ioredis.mjs STREAM
// HOST:PORT... ../README.md describes the instructions.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "ioredis";

const GROUP = "workers";
const [stream, ...addresses] = process.argv.slice(2);
const nodes = addresses.map((word) => ({ host: word.split(":")[0], port: Number(word.split(":")[1]) }));

function connect() {
  return new Cluster(nodes, { redisOptions: { commandTimeout: 3000, socketTimeout: 1000 } }).on("error", () => {});
}

/** A producer that adds numbers to the stream, and consumers that process them, until `stop`. */
class Work {
  added = [];
  processed = new Set();
  acknowledged = new Map();
  refused = 0;
  streak = 0;
  ending = false;

  async begin() {
    const client = connect();
    if (!(await client.exists(stream))) await client.xgroup("CREATE", stream, GROUP, "0", "MKSTREAM");
    client.disconnect();
    this.producer = this.produce().then(() => { this.hasEnded = true; });
    this.consumers = ["anna", "bert"].map((name) => this.consume(name));
    return "writing";
  }

  async refuse() {
    this.refused++;
    this.streak = 0;
    await sleep(20);
  }

  async produce() {
    const client = connect();
    for (let number = 0; !this.ending; number++) {
      try {
        await client.xadd(stream, "*", "number", number);
        this.added.push(number);
      } catch {
        await this.refuse();
      }
      await sleep(2);
    }
    client.disconnect();
  }

  /**
   * Processes entries until the producer has ended and none are left. After an error, begins with the entries
   * that this consumer got but did not acknowledge. Ends with those, too: ioredis silently repeats a read whose
   * reply is late, and the entries of the first reply stay pending.
   */
  async consume(name) {
    const client = connect();
    for (let after = "0", isDrained = false; ;) {
      const isLast = this.hasEnded;
      let entries;
      try {
        const found = await client.xreadgroup("GROUP", GROUP, name, "COUNT", 10, "BLOCK", 50, "STREAMS", stream, after);
        entries = found ? found[0][1] : [];
        for (const [id, fields] of entries) {
          this.processed.add(Number(fields[1]));
          const count = await client.xack(stream, GROUP, id);
          this.acknowledged.set(id, (this.acknowledged.get(id) ?? 0) + count);
          this.streak++;
        }
      } catch {
        await this.refuse();
        after = "0";
        continue;
      }
      if (!entries.length) {
        if (isDrained) break;
        isDrained = after === ">" && isLast;
        after = isDrained ? "0" : ">";
      }
    }
    client.disconnect();
  }

  progress() {
    return `${this.acknowledged.size} ${this.refused} ${this.streak}`;
  }

  /**
   * Ends the producer and waits until all entries are processed. Returns the numbers of added entries,
   * errors, lost entries and repeated acknowledgements.
   */
  async stop() {
    this.ending = true;
    await Promise.all([this.producer, ...this.consumers]);
    const lost = this.added.filter((number) => !this.processed.has(number)).length;
    const again = [...this.acknowledged.values()].reduce((sum, count) => sum + Math.max(count - 1, 0), 0);
    return `${this.added.length} ${this.refused} ${lost} ${again}`;
  }
}

console.log("ioredis");
let work;
for await (const line of createInterface({ input: process.stdin })) {
  if (line === "write") work = new Work();
  const answer = await (line === "write" ? work.begin() : Promise.resolve(work[line]())).catch((error) => `! ${error.name}: ${error.message}`);
  console.log(String(answer).replaceAll("\n", " "));
}
process.exit(0);
