// A suite for `node --test`, whose tests start their own servers.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Cluster, Redis } from 'ioredis'
import { up } from './up.mjs'

test('a rolling upgrade loses no write', async (t) => {
  const { url, control_url, nodes } = await up(t, '--redis-version', '7.2')
  const control = new Redis(control_url)
  const cluster = new Cluster([url]).on('error', () => {})
  t.after(() => [control, cluster].forEach((each) => each.disconnect()))

  const written = []
  let upgrading = true
  const writer = (async () => {
    for (let n = 0; upgrading; n++) await cluster.set(`order:${n}`, n).then(() => written.push(n), () => {})
  })()
  try {
    for (const replica of nodes.filter((node) => node.role === 'replica')) {
      await control.call('FAULT', 'NODE', replica.address, 'REBOOT', 'REDIS-VERSION', '8.6')
      await control.call('FAULT', 'WAIT')
      await control.call('FAULT', 'FAILOVER', replica.address)
      await control.call('FAULT', 'NODE', replica.primary, 'REBOOT', 'REDIS-VERSION', '8.6')
      await control.call('FAULT', 'WAIT')
    }
  } finally {
    upgrading = false
  }
  await writer

  assert.ok(written.length > 0)
  assert.deepEqual(await Promise.all(written.map((n) => cluster.get(`order:${n}`))), written.map(String))
})

test('the client recovers from an outage', async (t) => {
  const { url, control_url, nodes: [server] } = await up(t, '--standalone', '--appendonly', 'yes')
  const control = new Redis(control_url)
  const client = new Redis(url, { maxRetriesPerRequest: 1 }).on('error', () => {})
  t.after(() => [control, client].forEach((each) => each.disconnect()))
  await client.set('cart', '3 apples')

  await control.call('FAULT', 'NODE', server.address, 'KILL')
  await assert.rejects(client.get('cart'), /max retries/)

  await control.call('FAULT', 'NODE', server.address, 'START')
  await control.call('FAULT', 'WAIT')
  assert.equal(await client.get('cart'), '3 apples')
})

test('a full disk stops writes, but not reads', async (t) => {
  const { url, control_url, nodes: [server] } = await up(t, '--standalone', '--save', '60 1')
  const control = new Redis(control_url)
  const client = new Redis(url)
  t.after(() => [control, client].forEach((each) => each.disconnect()))
  await client.set('cart', '3 apples')

  await control.call('FAULT', 'NODE', server.address, 'DISKFULL')
  await control.call('FAULT', 'CLOCK', 'ADVANCE', 65_000) // past the next snapshot
  await assert.rejects(client.set('cart', '4 apples'), /MISCONF/)
  assert.equal(await client.get('cart'), '3 apples')

  await control.call('FAULT', 'HEAL')
  await client.save()
  assert.equal(await client.set('cart', '4 apples'), 'OK')
})

test('a server that is loading refuses reads', async (t) => {
  const { url, control_url, nodes: [server] } = await up(t, '--standalone')
  const control = new Redis(control_url)
  const client = new Redis(url, { enableReadyCheck: false }).on('error', () => {})
  t.after(() => [control, client].forEach((each) => each.disconnect()))
  await client.set('cart', '3 apples')

  await control.call('FAULT', 'NODE', server.address, 'REBOOT', 'LOADING', 60_000)
  await assert.rejects(client.get('cart'), /LOADING/)

  await control.call('FAULT', 'CLOCK', 'ADVANCE', 65_000)
  assert.equal(await client.get('cart'), '3 apples')
})
