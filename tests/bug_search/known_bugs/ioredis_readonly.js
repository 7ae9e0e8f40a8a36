// redis/ioredis#144: after a failover behind an endpoint, the client stays on the old primary.
const Redis = require('ioredis'), assert = require('assert')
setTimeout(() => { console.log('no answer'); process.exit(1) }, 10000)
const options = process.env.FIXED ? { reconnectOnError: (e) => e.message.includes('READONLY') && 2 } : {}
const redis = new Redis(process.env.REDIS_URL, options).on('error', () => {})
;(async () => {
  await redis.set('k', 'first')
  await redis.set('k', 'second')
  assert.equal(await redis.get('k'), 'second')
  process.exit(0)
})()
