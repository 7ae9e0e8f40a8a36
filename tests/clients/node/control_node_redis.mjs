// Kills and starts a server through the control address, with the default settings of node-redis.
import { createClient } from 'redis'

const control = await createClient({ url: process.env.REDIS_CONTROL_URL }).connect()
const [{ address }] = await control.sendCommand(['FAULT', 'NODES'])
for (const action of ['KILL', 'START']) {
  await control.sendCommand(['FAULT', 'NODE', address, action])
  const [{ running }] = await control.sendCommand(['FAULT', 'NODES'])
  console.log(`${action} ${running}`)
}
await control.close()
