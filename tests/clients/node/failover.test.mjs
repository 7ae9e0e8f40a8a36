// A suite for `pyredis-cluster run -- node --test`.
import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import { Cluster, Redis } from 'ioredis'

function connect(t) {
  const cluster = new Cluster([process.env.REDIS_URL])
  t.after(() => cluster.disconnect())
  return cluster
}

const control = new Redis(process.env.REDIS_URL)
const ports = process.env.REDIS_NODES.split(',').map((node) => node.split(':')[1])
beforeEach(() => control.call('FAULT', 'RESET'))
test('a value outlives its primary', async (t) => {
  const cluster = connect(t)
  await cluster.set('c', 'kept') // on the second node
  await control.call('FAULT', 'NODE', ports[1], 'KILL')
  await control.call('FAULT', 'WAIT')
  assert.equal(await cluster.get('c'), 'kept')
})

test('the next test has a clean cluster', async (t) => {
  const cluster = connect(t)
  assert.equal(await cluster.get('c'), null)
  assert.equal(cluster.slots[7365][0], `${process.env.REDIS_HOST}:${ports[1]}`)
})

after(() => control.disconnect())
