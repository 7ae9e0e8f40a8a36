// A set-up file for vitest, which runs it before each test file.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { afterAll } from 'vitest'

const options = '--port auto --json --end-with-parent --enable-fault-command local'.split(' ')
const up = spawn('pyredis-cluster', ['up', ...options], { stdio: ['pipe', 'pipe', 'inherit'] })
const ended = once(up, 'close')
afterAll(() => { up.stdin.end(); return ended })

const { value: line } = await createInterface({ input: up.stdout })[Symbol.asyncIterator]().next()
if (!line) throw new Error(`pyredis-cluster has not started: exit code ${(await ended)[0]}`)
const { url, startup_nodes, control_url } = JSON.parse(line)
process.env.REDIS_URL = url
process.env.REDIS_NODES = startup_nodes.join(',')
process.env.REDIS_CONTROL_URL = control_url
