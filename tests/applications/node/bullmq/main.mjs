// BullMQ on a server (an address) or a cluster (several): 50 jobs with retries, delays, priorities, a rate limit, and flows.
import assert from 'node:assert/strict'
import { FlowProducer, Queue, QueueEvents, Worker } from 'bullmq'
import { Cluster, Redis } from 'ioredis'

const nodes = process.argv.slice(2).map((address) => {
  const [host, port] = address.split(':')
  return { host, port: Number(port) }
})
const redisOptions = { maxRetriesPerRequest: null }
const connections = []
const connection = () => {
  const made = nodes.length > 1 ? new Cluster(nodes, { redisOptions }) : new Redis({ ...nodes[0], ...redisOptions })
  connections.push(made)
  return made
}
const options = () => ({ connection: connection(), prefix: process.env.BULLMQ_PREFIX ?? '{bull}' })

const queue = new Queue('work', options())
const events = new QueueEvents('work', options())
const flows = new FlowProducer(options())
// Waiting for a job adds a listener to its queue, and Node warns if there are many.
queue.setMaxListeners(100)
await events.waitUntilReady()

// These jobs are added before there is a worker, so that their priorities determine the order.
const order = []
const ranked = await queue.addBulk([5, 1, 4, 2, 3].map((priority) => ({ name: 'ranked', data: { priority }, opts: { priority } })))
const plain = await queue.addBulk(Array.from({ length: 25 }, (_, number) => ({ name: 'double', data: { number } })))
const flaky = await queue.addBulk(
  Array.from({ length: 10 }, () => ({ name: 'flaky', data: {}, opts: { attempts: 3, backoff: { type: 'fixed', delay: 20 } } })),
)
const delayed = await queue.addBulk(
  Array.from({ length: 5 }, (_, index) => ({ name: 'delayed', data: {}, opts: { delay: 100 + 50 * index } })),
)

const worker = new Worker(
  'work',
  async (job) => {
    switch (job.name) {
      case 'double':
        await job.updateProgress(50)
        return job.data.number * 2
      case 'ranked':
        order.push(job.data.priority)
        return order.length
      case 'flaky':
        if (job.attemptsMade < 2) throw new Error('on purpose')
        return job.attemptsMade
      case 'delayed':
        return Date.now() - job.timestamp - job.opts.delay
      case 'sum':
        return Object.values(await job.getChildrenValues()).reduce((sum, value) => sum + value, 0)
      default:
        throw new Error(`what is ${job.name}?`)
    }
  },
  { ...options(), concurrency: 1 },
)

const results = (jobs) => Promise.all(jobs.map((job) => job.waitUntilFinished(events, 30_000)))

assert.deepEqual(await results(plain), plain.map((_, number) => number * 2))
await results(ranked)
assert.deepEqual(order, [1, 2, 3, 4, 5])
assert.deepEqual(await results(flaky), flaky.map(() => 2))
for (const late of await results(delayed)) assert.ok(late >= 0, `${late} ms after its time`)

const flow = await flows.add({
  name: 'sum',
  queueName: 'work',
  children: [1, 2, 3, 4].map((number) => ({ name: 'double', queueName: 'work', data: { number } })),
})
assert.equal(await flow.job.waitUntilFinished(events, 30_000), 20)

const failing = await queue.add('unknown', {})
await assert.rejects(failing.waitUntilFinished(events, 30_000), /what is unknown/)
assert.deepEqual(await queue.getJobCounts('completed', 'failed', 'delayed', 'waiting', 'active'), {
  completed: 50, failed: 1, delayed: 0, waiting: 0, active: 0,
})
await worker.close()

// A rate limit: ten jobs, of which at most three start in each 300 ms.
const limited = new Queue('limited', options())
const limitedEvents = new QueueEvents('limited', options())
await limitedEvents.waitUntilReady()
const started = []
const limitedWorker = new Worker('limited', async () => started.push(Date.now()), {
  ...options(), concurrency: 5, limiter: { max: 3, duration: 300 },
})
// The limit counts from when the server hands out a job. On a busy machine the first one starts much later.
const addedAt = Date.now()
const jobs = await limited.addBulk(Array.from({ length: 10 }, () => ({ name: 'limited', data: {} })))
await Promise.all(jobs.map((job) => job.waitUntilFinished(limitedEvents, 30_000)))
assert.ok(started.at(-1) - addedAt >= 850, `ten jobs in ${started.at(-1) - addedAt} ms`)

// Add and remove a repeated job, then delete the queue.
await queue.upsertJobScheduler('often', { every: 50 }, { name: 'double', data: { number: 1 } })
assert.equal(await queue.getJobSchedulersCount(), 1)
await queue.removeJobScheduler('often')
await queue.obliterate({ force: true })

for (const each of [limitedWorker, queue, limited, events, limitedEvents, flows]) await each.close()
for (const each of connections) each.disconnect()
console.log('50 jobs: priorities, progress, retries, delays, a flow; a failed one, a rate limit, a scheduler')
