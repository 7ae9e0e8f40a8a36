import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'

export async function up(t, ...options) {
  const child = spawn('pyredis-cluster', ['up', '--port', 'auto', '--json', '--end-with-parent', '--enable-fault-command', 'local', ...options], { stdio: ['pipe', 'pipe', 'inherit'] })
  t.after(() => child.stdin.end())
  for await (const line of createInterface(child.stdout)) return JSON.parse(line)
}
