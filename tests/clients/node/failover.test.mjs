// A suite for `pyredis-cluster run -- node --test`.
import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import { Cluster, Redis } from 'ioredis'

const control = new Redis(process.env.REDIS_CONTROL_URL)
beforeEach(() => control.call('FAULT', 'RESET'))
after(() => control.disconnect())

test('a value outlives its primary', async (t) => {
  const cluster = new Cluster([process.env.REDIS_URL]).on('error', () => {})
  t.after(() => cluster.disconnect())
  await cluster.set('cart', '3 apples')
  await control.call('FAULT', 'WAIT') // until the replica has the key

  const [[, primary]] = await control.call('FAULT', 'NODES', 'KEY', 'cart')
  await control.call('FAULT', 'NODE', primary, 'KILL')
  await control.call('FAULT', 'WAIT') // until the replica has taken over
  assert.equal(await cluster.get('cart'), '3 apples')
})

test('the next test has a clean cluster', async (t) => {
  const cluster = new Cluster([process.env.REDIS_URL])
  t.after(() => cluster.disconnect())
  assert.equal(await cluster.get('cart'), null)
  const primaries = new Set(cluster.slots.map(([primary]) => primary))
  assert.deepEqual([...primaries], process.env.REDIS_NODES.split(',').slice(0, 3))
})
