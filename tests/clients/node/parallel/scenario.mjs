// Tests that pass only if no other file has used their cluster.
import { Cluster, Redis } from 'ioredis'
import { afterAll, expect, test } from 'vitest'

export function useClusterAlone(name) {
  const control = new Redis(process.env.REDIS_CONTROL_URL)
  const cluster = new Cluster([process.env.REDIS_URL])
  afterAll(() => [control, cluster].forEach((client) => client.disconnect()))

  test('the cluster is empty', async () => {
    expect(await cluster.set('c', name, 'NX')).toBe('OK') // on the second node
  })

  test('a value outlives its primary', { timeout: 60_000 }, async () => {
    const ports = process.env.REDIS_NODES.split(',').map((node) => node.split(':')[1])
    await control.call('FAULT', 'FAILOVER', ports[4])
    await control.call('FAULT', 'WAIT')
    await control.call('FAULT', 'NODE', ports[1], 'KILL')
    expect(await cluster.get('c')).toBe(name)
  })
}
