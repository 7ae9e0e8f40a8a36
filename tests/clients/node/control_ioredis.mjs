// Kills and starts a server through the control address, with the default settings of ioredis.
import { Redis } from 'ioredis'

const control = new Redis(process.env.REDIS_CONTROL_URL)
const [[, address]] = await control.call('FAULT', 'NODES')
for (const action of ['KILL', 'START']) {
  await control.call('FAULT', 'NODE', address, action)
  const [node] = await control.call('FAULT', 'NODES')
  console.log(`${action} ${node[node.indexOf('running') + 1]}`)
}
await control.quit()
